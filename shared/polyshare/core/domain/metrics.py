"""Parses the numbers that a training reports in metrics.json, in its log or to MLflow."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterator, Mapping
from typing import Any

from polyshare.core.domain.metadata import MAX_NUMBER

NUMBER = r"[-+]?(?:(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][-+]?\d+)?|(?ai:nan|inf(?:inity)?))"
_LONGEST_PREFIX = 200  # characters; each member repeats the names of the objects around it


def flatten(document: Mapping[Any, object]) -> Iterator[tuple[str, int | float | None]]:
    """Yields the name and the number of each value in a nested object, the outermost first.

    For example, {"test": {"f1": "0.9"}} gives ("test_f1", 0.9). A value that is not a number gives None.
    """
    waiting = deque([("", document)])
    while waiting:
        prefix, members = waiting.popleft()
        for name, value in members.items():
            if isinstance(value, dict):
                waiting.append((f"{prefix}{name}_"[:_LONGEST_PREFIX], value))
            else:
                yield f"{prefix}{name}", _number(value)


def as_field(number: float) -> float | str:
    """A metric as metadata: text if canonical JSON has no such number, as for nan, inf and 3.2e+17."""
    return number if abs(number) < MAX_NUMBER else repr(number)


def _number(value: object) -> int | float | None:
    if isinstance(value, str):
        return float(value.strip()) if re.fullmatch(NUMBER, value.strip()) else None
    return value if isinstance(value, int | float) and not isinstance(value, bool) else None
