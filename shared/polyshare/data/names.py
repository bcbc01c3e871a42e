"""The names of columns. The functions import this module, so it needs no other package."""

from __future__ import annotations

import re
import unicodedata


def key(name: str) -> str:
    """A column's name in a normal form, which is the same for all its spellings."""
    name = name or "Unnamed: 0"  # format 2 stored a saved index, # and ' as parts of names
    return re.sub(r"^# |^'|'$|[\s_\ufeff\u200b]+|[.-](?=[^\W\d])", "", unicodedata.normalize("NFKC", name).casefold())
