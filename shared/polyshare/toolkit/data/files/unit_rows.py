"""The rows between a logger's header and its data. They state units, or how each value was aggregated."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Mapping, Sequence

from polyshare.toolkit.data.decisions import by_key
from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import Unreadable

UnitRow = Mapping[str, str]  # the texts by column
_FORMAT = re.compile(r"\d+[sndSND]|[AIFE]\d+(\.\d+)?|%[-+]?\d*(\.\d+)?[sdifeg]")
_DECORATION = re.compile(r"[][()\s_^°]|deg(rees?)?", re.IGNORECASE)
_MILLI_OR_MEGA = re.compile(r"[mM](?i:w|wh|pa|hz|j|ohm)")
_SPELLINGS = (
    "c celsius", "f fahrenheit", "k kelvin", "% percent pct %rh", "rpm 1/min r/min", "s sec seconds", "hpa mbar",
    "v volts", "m/s meters/second", "km/h kph",
    "avg smp min max tot std",  # a TOA5 file says so how each value was aggregated
)  # fmt: skip
_SYNONYMS = {word: words for words in _SPELLINGS for word in words.split()}


def are_formats(row: Sequence[str], later: Sequence[Sequence[str]]) -> bool:
    """Whether a row has the format of each column, unlike the `later` rows: 5s and 12n as in RDB, F8.2, or %6.1f."""
    has_only_formats = len(row) > 1 and all(map(_FORMAT.fullmatch, row))
    return has_only_formats and bool(later) and not any(_FORMAT.fullmatch(cell) for other in later for cell in other)


def is_known(row: UnitRow, trained: Sequence[UnitRow]) -> bool:
    """Whether the training data had one of these texts below the header."""
    own = by_key(row).items()
    return any(own & by_key(other).items() for other in trained)


def compare(file: str, rows: Sequence[UnitRow], trained: Sequence[UnitRow], options: Options) -> None:
    """Raises Unreadable if a column has another unit than in the training, unless the user says that it doesn't."""
    for row, earlier in zip(rows, () if options.same_units else trained, strict=False):
        similar = by_key(earlier)  # the exact name comes first: MM can be the month, and mm the minute
        for name, text in row.items():
            expected = earlier.get(name) or similar.get(key(name), text)
            if _unit(text) != _unit(expected) and not _FORMAT.fullmatch(text):
                raise Unreadable(
                    f"{file} states the unit {text[:80]!r} for column {name[:80]!r}, but the training data had "
                    f"{expected[:80]!r}. Convert the values, or use --param same_units=true if both mean the same"
                )


def _unit(text: str) -> str:
    """What the spellings of a unit have in common. The case of a first m matters: mW is not MW."""
    bare = _DECORATION.sub("", unicodedata.normalize("NFKC", text.replace("º", "°")))
    if _MILLI_OR_MEGA.fullmatch(bare):
        return bare[0] + bare[1:].lower()
    return _SYNONYMS.get(bare.lower(), bare.lower())
