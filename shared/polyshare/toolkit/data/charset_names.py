"""Looks up a character set by Python's name for it, as pandas does.

The names of browsers are not used: browsers know fewer character sets, and read latin-1 as cp1252.
"""

from __future__ import annotations

import codecs

import webencodings

_OTHER_CODECS = ("idna", "punycode", "unicode-escape", "raw-unicode-escape", "utf-7")  # for names and escapes


def is_charset(name: str) -> bool:
    try:
        "a".encode(name)  # refuses the codecs of bytes, such as zlib
    except (LookupError, ValueError):
        return False
    return codecs.lookup(name).name not in _OTHER_CODECS


def encoding_of(charset: str | None) -> webencodings.Encoding:
    """The character set as webencodings takes it. The default is UTF-8."""
    codec = codecs.lookup(charset or "utf-8")
    return webencodings.Encoding(codec.name, codec)
