"""Converts MLflow's aliases and the Hugging Face Hub's tags to polyshare's aliases, and back.

A name that is not a valid alias, such as Champion or 1.0, is escaped.

Champion is `x--_champion`, 1.0 is `x--1.0`, and rc/1 is `x--rc_0471`: other bytes are three decimal digits.
"""

from __future__ import annotations

import re

from polyshare.core.domain.assets import check_alias
from polyshare.errors import Invalid

STAGE_PREFIX = "stage."  # of the aliases that hold MLflow's stages, if the plain alias has another use
_PREFIX = "x--"


def to_alias(name: str) -> str:
    """Returns the alias for a name.

    Different names get different aliases. Raises Invalid if the name is empty or too long.
    """
    for alias in (name, _escaped(name)):
        if is_alias(alias):
            return alias
    raise Invalid(f"{name[:100]!r} can't be an alias: use 1 to 64 lower-case letters and digits")


def from_alias(alias: str) -> str:
    """The name for which `to_alias` returns this alias."""
    name = re.sub(b"_([a-z]|[01][0-9][0-9]|2[0-4][0-9])", _unescape, alias.removeprefix(_PREFIX).encode())
    text = name.decode(errors="replace")
    return text if _escaped(text) == alias and not is_alias(text) else alias


def is_alias(name: str) -> bool:
    try:
        return bool(check_alias(name))
    except Invalid:
        return False


def _escaped(name: str) -> str:
    return _PREFIX + re.sub(rb"[^a-z0-9.-]|[.-]\Z", _escape, name.encode(errors="replace")).decode()


def _escape(found: re.Match[bytes]) -> bytes:
    return b"_" + found[0].lower() if found[0].isupper() else b"_%03d" % found[0][0]


def _unescape(found: re.Match[bytes]) -> bytes:
    return bytes([int(found[1])]) if found[1].isdigit() else found[1].upper()
