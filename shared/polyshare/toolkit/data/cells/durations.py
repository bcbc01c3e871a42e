"""Cells that are durations, as pandas, Polars, Python and ISO 8601 write them."""

from __future__ import annotations

import math
import re

import numpy as np

from polyshare.toolkit.data.cells import words
from polyshare.toolkit.data.table import Cells

_DAYS = r"(?P<days>-?\d{1,9})"
_SECONDS = r"(?P<seconds>\d{1,15}(?:\.\d{1,9})?)"
_CLOCK = rf"(?P<hours>\d{{1,9}}):(?P<minutes>[0-5]\d):{_SECONDS}"
_ISO_TIME = rf"T(?=\d)(?:(?P<hours>\d{{1,9}})H)?(?:(?P<minutes>\d{{1,9}})M)?(?:{_SECONDS}S)?"
_WITH_DAYS = re.compile(rf"{_DAYS} days?(?:,? \+?{_CLOCK})?")  # -1 days +23:59:00
_ISO = re.compile(rf"(?P<sign>-)?P(?=.)(?:{_DAYS}D)?(?:{_ISO_TIME})?")  # P1DT2H30M
_ONLY_CLOCK = re.compile(rf"(?P<sign>-)?{_CLOCK}")
_SECONDS_IN = {"days": 86_400, "hours": 3600, "minutes": 60, "seconds": 1}


def is_evident(text: str) -> bool:
    """Whether a text can only be a duration. `1:30:00` can be a time of day, and `2 days` is a number with a unit."""
    return bool(_ISO.fullmatch(text) or (":" in text and _WITH_DAYS.fullmatch(text)))


def seconds(cells: Cells) -> np.ndarray:
    """The seconds of each cell; NaN for a cell that is no duration."""
    texts, codes = words.read(cells)
    return np.array(list(map(_seconds, texts)), np.float64).take(codes)


def _seconds(text: str) -> float:
    match = _WITH_DAYS.fullmatch(text) or _ISO.fullmatch(text) or _ONLY_CLOCK.fullmatch(text)
    if match is None:
        return math.nan
    parts = match.groupdict()
    total = sum(float(parts.get(name) or 0) * length for name, length in _SECONDS_IN.items())
    return -total if parts.get("sign") else total
