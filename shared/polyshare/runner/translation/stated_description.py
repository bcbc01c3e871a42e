"""Reads the description that a model's folder or a request states."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from polyshare.core.domain import decoding
from polyshare.core.domain.documents import json_problem, utf8
from polyshare.errors import Invalid
from polyshare.runner.earlier.descriptions import whole_path
from polyshare.runner.translation import description, mlmodel
from polyshare.runner.translation.description import ParsedDescription
from polyshare.toolkit.model_files import content

_MAX_SIGNATURE = 16 * 1024 * 1024  # it describes each column of a table
_PATHS = ("model", "source", "parameters", "file")  # fields of a description


def read_signature(folder: Path) -> ParsedDescription:
    """The model's description: its signature.json, else its MLmodel file."""
    name = next((one for one in ("signature.json", mlmodel.NAME) if content.is_file(folder / one)), None)
    if name is None:
        return ParsedDescription()
    with (folder / name).open("rb") as file:
        data = file.read(_MAX_SIGNATURE + 1)
    try:
        if len(data) > _MAX_SIGNATURE:
            raise ValueError(f"it is over {_MAX_SIGNATURE} bytes")
        data = utf8(data)
        stated = mlmodel.read(data) if name == mlmodel.NAME else decoding.decode(data, dict[str, Any])
        return description.parse(stated, name)
    except (ValueError, RecursionError) as error:  # msgspec's errors are ValueErrors
        raise Invalid(f"the model's {name} can't be read: {json_problem(error, data)}") from error


def checked(stated: Mapping[str, Any], source: str) -> ParsedDescription:
    try:
        return description.parse(stated, source)
    except (ValueError, RecursionError) as error:
        raise Invalid(f"{source} can't be read: {error}") from error


def rooted(folder: Path, stated: Any) -> Any:
    """Returns a description, or one of its steps, with `whole_path` applied to each of its paths."""
    if not isinstance(stated, Mapping):
        return stated
    whole = {name: whole_path(folder, value) if name in _PATHS else value for name, value in stated.items()}
    if isinstance(whole.get("steps"), list):
        whole["steps"] = [rooted(folder, step) for step in whole["steps"]]
    return whole
