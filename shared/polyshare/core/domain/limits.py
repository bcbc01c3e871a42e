"""Parses a job's limits on time, memory and disk, which are numbers or texts such as 30min and 2G.

The library humanfriendly doesn't suit: it reads neither 1h30m nor 01:30:00.
"""

from __future__ import annotations

import re

from polyshare.core.domain.sizes import read_bytes
from polyshare.errors import Invalid

MAX_SECONDS = 604_800
MIN_BYTES = 64 * 1024**2
MAX_BYTES = 2**50
_AMOUNT = r"(\d{1,18}(?:\.\d+)?|\.\d+)\s*"
_SECONDS = {
    **dict.fromkeys(("s", "sec", "secs", "second", "seconds"), 1),
    **dict.fromkeys(("m", "min", "mins", "minute", "minutes"), 60),
    **dict.fromkeys(("h", "hr", "hrs", "hour", "hours"), 3600),
    **dict.fromkeys(("d", "day", "days"), 86_400),
    **dict.fromkeys(("w", "week", "weeks"), 604_800),
}


def time_limit(value: int | str | None) -> int | None:
    """A request's time limit in seconds. Raises Invalid."""
    if not isinstance(value, str):
        return value
    seconds = read_seconds(value)
    if seconds is None or not 1 <= seconds <= MAX_SECONDS:
        raise Invalid(f"seconds is {value[:100]!r}: write a duration from 1s to 7d, such as 90s, 30min or 1.5h")
    return seconds


def size_limit(field: str, value: int | str | None) -> int | None:
    """A request's limit of memory or disk in bytes. Raises Invalid."""
    if not isinstance(value, str):
        return value
    size = read_bytes(value)
    if size is None or not MIN_BYTES <= size <= MAX_BYTES:
        raise Invalid(f"{field} is {value[:100]!r}: write a size from 64M to 1024T, such as 512M, 1.5GB or 2Gi")
    return size


def show_seconds(seconds: float) -> str:
    """Write a time such as 30d, 2h, 90min or 45s."""
    for size, unit in (86400, "d"), (3600, "h"), (60, "min"):
        if seconds % size == 0:
            return f"{seconds // size:.0f}{unit}"
    return f"{seconds:g}s"


def read_seconds(text: str) -> int | None:
    """Read 90, 30min, 1h30m or 01:30:00. None if it is no duration."""
    text = re.sub(r"^(\d+):([0-5]\d):([0-5]\d)$", r"\1h\2m\3s", text.strip().lower())
    if re.fullmatch(_AMOUNT, text):
        return int(float(text))
    part = rf"{_AMOUNT}({'|'.join(_SECONDS)})(?![a-z])\s*"
    if not re.fullmatch(f"(?:{part})+", text):
        return None
    return int(sum(float(amount) * _SECONDS[unit] for amount, unit in re.findall(part, text)))
