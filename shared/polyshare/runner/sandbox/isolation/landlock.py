"""Confines the files of a process without namespaces or privileges. See the kernel's userspace-api/landlock.rst."""

from __future__ import annotations

import ctypes
import os
import struct
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

SCOPES_SIGNALS = 6  # the version that also confines signals and abstract sockets
_OLDEST = 2  # version 1 forbids moving a file to another folder, which ordinary programs do
_CREATE_RULESET, _ADD_RULE = 444, 445  # on all architectures
_GET_VERSION, _PATH_BENEATH = 1, 1
_EXECUTE, _WRITE_FILE, _READ_FILE, _READ_FOLDER, _TRUNCATE = 1, 2, 4, 8, 1 << 14
_OF_VERSION_2 = _TRUNCATE - 1
_OF_FILES = _EXECUTE | _WRITE_FILE | _READ_FILE | _TRUNCATE
_SOCKETS_AND_SIGNALS = 0b11


def version() -> int:
    """The kernel's version of Landlock; 0 if it has none that we can use."""
    try:
        found = _call(_CREATE_RULESET, None, 0, _GET_VERSION)
    except OSError:
        return 0
    return found if found >= _OLDEST else 0


@contextmanager
def ruleset(readable: Iterable[Path], writable: Iterable[Path]) -> Iterator[int]:
    """A descriptor with which a process confines itself to these files and folders. Missing ones are skipped."""
    everything = _OF_VERSION_2 if version() == 2 else _OF_VERSION_2 | _TRUNCATE
    scopes = _SOCKETS_AND_SIGNALS if version() >= SCOPES_SIGNALS else 0
    attributes = struct.pack("QQQ", everything, 0, scopes)
    rules = _call(_CREATE_RULESET, attributes, len(attributes), 0)
    try:
        for path in filter(os.path.exists, readable):
            _allow(rules, path, _EXECUTE | _READ_FILE | _READ_FOLDER)
        for path in filter(os.path.exists, writable):
            _allow(rules, path, everything)
        yield rules
    finally:
        os.close(rules)


def _allow(rules: int, path: Path, rights: int) -> None:
    fd = os.open(path, os.O_PATH)
    try:
        rule = struct.pack("=Qi", rights if path.is_dir() else rights & _OF_FILES, fd)
        _call(_ADD_RULE, rules, _PATH_BENEATH, rule, 0)
    finally:
        os.close(fd)


def _call(*arguments: int | bytes | None) -> int:
    words = [ctypes.c_long(one) if isinstance(one, int) else one for one in arguments]
    result = int(ctypes.CDLL(None, use_errno=True).syscall(*words))
    if result < 0:
        raise OSError(ctypes.get_errno(), f"Landlock: {os.strerror(ctypes.get_errno())}")
    return result
