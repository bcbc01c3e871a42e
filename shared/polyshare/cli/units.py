"""Durations and sizes in options."""

from __future__ import annotations

import re

import click

from polyshare.domain.sizes import read_bytes

_AMOUNT = r"(\d{1,18}(?:\.\d+)?|\.\d+)\s*"
_SECONDS = {
    **dict.fromkeys(("s", "sec", "secs", "second", "seconds"), 1),
    **dict.fromkeys(("m", "min", "mins", "minute", "minutes"), 60),
    **dict.fromkeys(("h", "hr", "hrs", "hour", "hours"), 3600),
    **dict.fromkeys(("d", "day", "days"), 86_400),
    **dict.fromkeys(("w", "week", "weeks"), 604_800),
}


def duration(limit: str | None) -> int | None:
    """Parse --time, in seconds."""
    if limit is None:
        return None
    if (found := read_seconds(limit)) is None:
        raise click.BadParameter(f"{limit!r} is not a duration such as 90s, 30min, 1.5h or 2d", param_hint="--time")
    return found


def _max_age(_context: click.Context, _option: click.Parameter, text: str | None) -> int | None:
    if text is None:
        return None
    if not (found := read_seconds(text)):
        raise click.BadParameter(f"{text!r} is not a duration such as 30s, 10min or 2d")
    return found


max_age_option = click.option(
    "--max-age",
    metavar="DURATION",
    callback=_max_age,
    help="Refuse an older proof, which may hide a revocation or a move of the alias; for example 10min.",
)


def size(text: str | None, option: str = "--memory") -> int | None:
    """Parse an option in bytes."""
    if text is None:
        return None
    if (found := read_bytes(text)) is None:
        raise click.BadParameter(f"{text!r} is not a size such as 512M, 1.5GB or 2Gi", param_hint=option)
    if found < 64 * 2**20:
        raise click.BadParameter(f"{text!r} is too small: the smallest limit is 64M", param_hint=option)
    return found


def read_seconds(text: str) -> int | None:
    """Read 90, 30min, 1h30m or 01:30:00. None if it is no duration."""
    text = re.sub(r"^(\d+):([0-5]\d):([0-5]\d)$", r"\1h\2m\3s", text.strip().lower())
    if re.fullmatch(_AMOUNT, text):
        return int(float(text))
    part = rf"{_AMOUNT}({'|'.join(_SECONDS)})(?![a-z])\s*"
    if not re.fullmatch(f"(?:{part})+", text):
        return None
    return int(sum(float(amount) * _SECONDS[unit] for amount, unit in re.findall(part, text)))
