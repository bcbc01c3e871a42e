"""Parses the values that people type as text: metadata and parameters. Double quotes keep any value as text."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from decimal import Decimal

from polyshare.core.domain.metadata import MAX_NUMBER, Scalar, check_fields
from polyshare.errors import Invalid

_MAX_PARAMETERS = 200
_NUMBER = re.compile(r"[-+]?((0|[1-9][0-9]{0,15})(\.[0-9]*)?|\.[0-9]+)([eE][-+]?[0-9]{1,3})?")
_JSON_WORDS = {"true": True, "false": False, "null": None}
_PYTHON_WORDS = {"True": True, "False": False, "None": None}


def read_metadata(text: str) -> Scalar:
    """A JSON value or trimmed text. 1.10, 007 and 1234e56 stay text, because a number would change them."""
    text = text.strip()
    number = _number(text)
    if number is not None and text in (repr(number), f"{Decimal(repr(number)):f}"):
        return number
    if text.startswith('"'):
        with suppress(ValueError):
            return str(json.loads(text))
    return _JSON_WORDS.get(text, text)


def read_parameter(text: str) -> Scalar:
    """Reads a training's parameter.

    Programs compute with parameters, so unlike in `read_metadata`, 1e-3, 0.10, .5, None and False are values, not text.

    Text keeps its spaces, which matter in a separator or a prompt.
    """
    word = text.strip()
    if (number := _number(word)) is not None:
        return number
    value = _PYTHON_WORDS.get(word, read_metadata(word))
    return text if value == word else value


def write_parameter(value: Scalar) -> str:
    """One line from which `read_parameter` reads this value."""
    if isinstance(value, str) and value.isprintable() and read_parameter(value.strip()) == value:
        return value
    return json.dumps(value)


def read_pairs(pairs: Iterable[str], read: Callable[[str], Scalar]) -> dict[str, Scalar]:
    """Read KEY=VALUE or KEY = VALUE. Raises Invalid."""
    found: dict[str, Scalar] = {}
    for pair in pairs:
        before, equals, text = pair.partition("=")
        key = before.strip()
        if not equals or not key:
            raise Invalid(f"{pair[:100]!r} is not KEY=VALUE")
        if key in found:
            raise Invalid(f"{key[:100]!r} is given twice")
        found[key] = read(text.strip() if before[-1].isspace() else text)
    return found


def flat_parameters(parameters: Mapping[str, object]) -> dict[str, object]:
    """Parameters with each list of plain values as JSON text, which is its form in hyperparameters.json."""
    return {
        name: json.dumps(value)
        if isinstance(value, list | tuple) and all(isinstance(item, Scalar) for item in value)
        else value
        for name, value in parameters.items()
    }


def checked_parameters(parameters: Mapping[str, object]) -> dict[str, Scalar]:
    """A training's parameters, unchanged, if its request can record them. Raises Invalid."""
    if len(parameters) > _MAX_PARAMETERS:
        raise Invalid(f"a training has at most {_MAX_PARAMETERS} parameters, not {len(parameters)}")
    try:
        return check_fields(parameters)
    except Invalid as error:
        raise Invalid(error.message.replace("metadata field", "parameter")) from error


def _number(text: str) -> int | float | None:
    """The number, unless it has leading zeros or is beyond the range of metadata."""
    if not _NUMBER.fullmatch(text):
        return None
    number = int(text) if text.lstrip("+-").isdigit() else float(text)
    return number if abs(number) < MAX_NUMBER and bool(number) == bool(Decimal(text)) else None
