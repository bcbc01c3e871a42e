"""Normalises the names of columns. The registry's services import this module, so it needs no other package."""

from __future__ import annotations

import re
import unicodedata

_IGNORED = re.compile(r"^# |^'|'$|[\s_\ufeff\u200b]+|[.-](?=[^\W\d])")
_BETWEEN_DIGITS = re.compile(r"(?<=\d)[\s_]+(?=\d)")  # pm1_0 is pm1.0, and not pm10
_PLACEHOLDER = re.compile(r"|Unnamed: \d+(\.\d+)?|__index_level_\d+__|\.\.\.1")


def key(name: str) -> str:
    """A column's name in a normal form, which is the same for all its spellings."""
    # In a stored certificate, an empty name means a saved index, and a name can still have its # or '.
    name = name or "Unnamed: 0"
    folded = unicodedata.normalize("NFKC", name).casefold()
    return folded if folded.isalnum() else _IGNORED.sub("", _BETWEEN_DIGITS.sub(".", folded))


def is_placeholder(name: str) -> bool:
    """Whether this is empty, or a name that pandas, Arrow or R gives to a column without one."""
    return _PLACEHOLDER.fullmatch(name) is not None
