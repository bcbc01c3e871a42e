"""Loads and checks a *signature*: a model's description, as in signature.json, that a translation's request has."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path, PurePosixPath
from typing import Any

import rfc8785

from polyshare.core.domain import decoding
from polyshare.core.domain.documents import json_problem, utf8
from polyshare.errors import Invalid
from polyshare.runner.translation import description, excerpts, translators

_NAME = "signature.json"
_MAX_BYTES = 512 * 1024  # the translation's document contains its request
_MAX_FILE_BYTES = 16 * _MAX_BYTES  # with indentation, and in any character set
_MAX_DEPTH = 20


def load_signature(path: Path) -> dict[str, Any]:
    """Read a signature from a JSON file, which need not be in UTF-8. Raises Invalid."""
    try:
        with path.open("rb") as file:
            data = file.read(_MAX_FILE_BYTES + 1)
    except OSError as error:
        raise Invalid(f"the signature {path} can't be read: {error.strerror}") from error
    if len(data) > _MAX_FILE_BYTES:
        raise Invalid(f"the signature {path} is over {_MAX_BYTES} bytes")
    try:
        data = utf8(data)
        return decoding.decode(data, dict[str, Any])
    except (ValueError, RecursionError) as error:
        raise Invalid(f"the signature {path} can't be read: {json_problem(error, data)}") from error


def check_signature(signature: Mapping[str, Any], file: str | None, *, own_outputs: bool | None = None) -> None:
    """Raises Invalid unless a request with these options can contain the signature."""
    try:
        _check_storable(signature)
        parsed = description.parse(signature)
    except ValueError as error:  # the errors of msgspec and rfc8785 too
        raise Invalid(f"the signature is invalid: {str(error)[:300]}") from error
    if own_outputs and (steps := list(filter(signature.get, description.AFTER_THE_MODEL))):
        raise Invalid(f'the signature has "{steps[0]}", but --own-outputs applies no step: leave one out')
    if parsed.framework:
        translators.translator_named(parsed.framework)
    if file and parsed.model and PurePosixPath(file) != PurePosixPath(parsed.model):
        raise Invalid(f"the signature names the model {parsed.model[:200]!r}, but --file is {file!r}: leave one out")


def laid_over(
    signature: Mapping[str, Any], sizes: Mapping[str, int], read: excerpts.ReadExcerpt
) -> tuple[Mapping[str, int], excerpts.ReadExcerpt]:
    """Returns `sizes` and `read` for a model's files, with this signature in place of their own signature.json.

    They serve the search for the model's translator. So they stay unchanged if the signature doesn't affect that.
    """
    if not chooses_translator(signature):
        return sizes, read
    data = json.dumps(signature).encode()

    def read_either(path: str, offset: int, length: int) -> bytes:
        return data[offset : offset + length] if path == _NAME else read(path, offset, length)

    return {**sizes, _NAME: len(data)}, read_either


def chooses_translator(signature: Mapping[str, Any]) -> bool:
    return bool(signature.get("framework") or signature.get("model"))


def _check_storable(signature: Mapping[str, Any]) -> None:
    _check_depth(signature, _MAX_DEPTH)
    canonical = rfc8785.dumps(signature)
    if len(canonical) > _MAX_BYTES:
        raise ValueError(f"it is over {_MAX_BYTES} bytes")
    rfc8785.dumps(json.loads(canonical))  # 1e20 returns as an integer, which is too large to hash again


def _check_depth(value: object, levels_left: int) -> None:
    if levels_left < 0:
        raise ValueError(f"it nests more than {_MAX_DEPTH} deep")
    if isinstance(value, dict):
        value = list(value.values())
    if isinstance(value, list | tuple):
        for inner in value:
            _check_depth(inner, levels_left - 1)
