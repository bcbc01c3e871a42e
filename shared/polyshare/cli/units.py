"""Parses the durations, times and sizes in the options of commands."""

from __future__ import annotations

import re
import time
from datetime import datetime

import click

from polyshare.core.domain.limits import MIN_BYTES
from polyshare.core.domain.limits import read_seconds as read_seconds
from polyshare.core.domain.sizes import read_bytes


def duration(limit: str | None) -> int | None:
    """Parse the value of --time, and return it in seconds."""
    if limit is None:
        return None
    if (found := read_seconds(limit)) is None:
        raise click.BadParameter(f"{limit!r} is not a duration such as 90s, 30min, 1.5h or 2d", param_hint="--time")
    return found


def read_age(_context: click.Context, _option: click.Parameter, text: str | None) -> int | None:
    if text is None:
        return None
    if not (found := read_seconds(text)):
        raise click.BadParameter(f"{text!r} is not a duration such as 30s, 10min or 2d")
    return found


max_age_option = click.option(
    "--max-age",
    metavar="DURATION",
    callback=read_age,
    help="Refuse an older proof, which may hide a revocation or a move of the alias; for example 10min.",
)


def size(text: str | None, option: str = "--memory") -> int | None:
    """Parse a size such as 512M, and return it in bytes."""
    if text is None:
        return None
    if (found := read_bytes(text)) is None:
        raise click.BadParameter(f"{text!r} is not a size such as 512M, 1.5GB or 2Gi", param_hint=option)
    if found < MIN_BYTES:
        raise click.BadParameter(f"{text!r} is too small: the smallest limit is 64M", param_hint=option)
    return found


def moment(text: str | None, option: str = "--until", *, direction: int = 1) -> float | None:
    """Parse a date, or a duration from now, into a Unix time. A duration counts backwards if `direction` is -1."""
    if text is None:
        return None
    is_ambiguous = re.fullmatch(r"[\d.:\s]+[mM]?", text.strip())  # a year, a time of day, or months
    if not is_ambiguous and (seconds := read_seconds(text)) is not None:
        return time.time() + direction * seconds
    try:
        return datetime.fromisoformat(text).timestamp()
    except ValueError as error:
        raise click.BadParameter(
            f"{text!r} is not a duration (30min, 12h, 30d, 2w) or a date (2027-01-31)", param_hint=option
        ) from error
