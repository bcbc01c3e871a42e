"""Escapes file names that some systems forbid, such as `12:30:00.csv`, when no person is there to rename the files.

This happens, for example, when a device uploads them.
"""

from __future__ import annotations

import re
import unicodedata
from urllib.parse import quote

from polyshare.core.domain.manifest import is_device_name, is_own

_FORBIDDEN = re.compile(r'[<>:"|?*\\\x00-\x1f\x7f-\x9f\u2028\u2029]|[. ]\Z')


def portable_path(path: str) -> str:
    """The path with percent escapes, as Hive writes them, for whatever some system forbids: `12%3A30%3A00.csv`.

    A path that `check_path` accepts stays as it is. So do its empty parts, `.` and `..`.
    """
    names = [_portable_name(name) for name in unicodedata.normalize("NFC", path).split("/")]
    if is_own(names[0]):
        names[0] = _escape_first(names[0])
    return "/".join(names)


def _portable_name(name: str) -> str:
    if name in (".", ".."):
        return name
    escaped = _FORBIDDEN.sub(lambda found: _escape(found[0]), name)
    return _escape_first(escaped) if is_device_name(escaped) else escaped


def _escape_first(name: str) -> str:
    return _escape(name[0]) + name[1:]


def _escape(character: str) -> str:
    return f"%{ord(character):02X}" if character.isascii() else quote(character)
