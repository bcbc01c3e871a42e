"""Rewrites the timestamps of file names, cameras and loggers in the usual form, such as 2025-01-31 17:30:00."""

from __future__ import annotations

import re
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

_IS_USUAL = r"^\d{4}-\d\d-\d\d(?:[Tt ]\d\d:|$)|^\D*$"
_DATE = r"^\s*(\d{1,4}[-/.]\w{1,3}[-/.]\d{2,4}|\d\d[A-Za-z]{3}\d{4})"
_HOUR, _SIXTY = r"([01]\d|2[0-4])", r"([0-5]\d)"
_REST = r"(\D.*)?$"  # such as a fraction or a zone
_OFFSET = r"([-+]\d\d:?\d\d)\s*$"
# Patterns and their replacements, in this order. They work in both Python and Arrow.
_REWRITES = (
    (r"^\s*(\d\d?:\d\d(?::[\d.]+)?(?: ?[AaPp][Mm])?),? +(.*\d\d)\s*$", r"\2 \1"),  # the time before the date
    (r"^\s*(\d{8,14})\.0\s*$", r"\1"),  # pandas saves whole numbers like this if some are missing
    (r"^\s*((?:19|20)\d\d)(\d\d)(\d\d)(\d\d|\d{4}|\d{6})\s*$", r"\1-\2-\3 \4"),  # 20250131173000
    (r"^\s*((?:19|20)\d\d)(\d\d)(\d\d)([-_Tt ]\d)", r"\1-\2-\3\4"),  # 20250131_173000
    (r"^\s*(\d{4})[_:](\d\d)[_:](\d\d)", r"\1-\2-\3"),  # 2025:01:31
    (rf"{_DATE}[_:](\d\d:\d\d)", r"\1 \2"),  # 31/Jan/2025:17:30:00
    (rf"{_DATE}[Tt]{_HOUR}{_SIXTY}{_OFFSET}", r"\1 \2:\3\4"),  # T1730-0500
    (rf"{_DATE}[Tt]{_HOUR}{_OFFSET}", r"\1 \2:00\3"),  # T17+01:00
    (rf"{_DATE}[-_Tt ]{_HOUR}[-_.]?{_SIXTY}[-_.]?{_SIXTY}{_REST}", r"\1 \2:\3:\4\5"),  # 17-30-00
    (rf"{_DATE}[-_Tt ]{_HOUR}[-_.h]?{_SIXTY}([Zz+ ].*)?$", r"\1 \2:\3\4"),  # 17h30
    (rf"{_DATE}[-_Tt ]{_HOUR}([Zz]?)\s*$", r"\1 \2:00\3"),  # only the hour
)


def usual(texts: Any) -> Any:
    """An Arrow array of texts with these timestamps rewritten. Other texts stay."""
    if pc.all(pc.match_substring_regex(texts, _IS_USUAL)).as_py():
        return texts
    for pattern, replacement in _REWRITES:
        texts = pc.replace_substring_regex(texts, pattern, replacement)
    return texts


def seconds(texts: Any) -> np.ndarray | None:
    """The seconds since 1970, if all texts are empty or have exactly the usual form. Arrow reads that far faster."""
    lengths = pc.binary_length(texts).to_numpy()
    if not lengths.any() or not np.isin(lengths, (0, len("2025-01-31 17:30:00"))).all():
        return None
    try:
        texts[int(lengths.argmax())].cast(pa.timestamp("s"))  # so that another form fails at once
        found = pc.if_else(lengths > 0, texts, None).cast(pa.timestamp("s"))
    except pa.ArrowInvalid:
        return None
    return np.asarray(found.cast(pa.int64()).cast(pa.float64()).to_numpy())


def usual_text(text: str) -> str:
    """Like `usual`, for one text."""
    for pattern, replacement in _REWRITES:
        text = re.sub(pattern, replacement, text)
    return text
