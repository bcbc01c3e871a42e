"""Tells the watchers of the frameworks which objects the program saves, and where."""

from __future__ import annotations

import functools
import io
import os
import weakref
from collections.abc import Callable
from pathlib import Path
from types import ModuleType
from typing import Any, Generic, TypeVar

from polyshare.observer.notes import Place, stamp
from polyshare.observer.watch import hooks
from polyshare.pickles.nested import walk

T = TypeVar("T")
Listener = Callable[[Any, Callable[[], Place]], None]  # gets each saved object, and a function for its place

listeners: list[Listener] = []
_written: weakref.WeakSet[Any] = weakref.WeakSet()  # open files


class ByIdentity(Generic[T]):
    """A value for each of some objects. It neither changes them nor keeps them alive."""

    def __init__(self) -> None:
        self._entries: dict[int, tuple[weakref.ref[Any], T]] = {}

    def __setitem__(self, owner: object, value: T) -> None:
        remove = functools.partial(self._entries.pop, id(owner))
        self._entries[id(owner)] = weakref.ref(owner, remove), value

    def get(self, owner: object) -> T | None:
        entry = self._entries.get(id(owner))
        return entry[1] if entry else None

    def items(self) -> list[tuple[Any, T]]:
        return [(reference(), value) for reference, value in list(self._entries.values())]


def watch_dump(library: ModuleType) -> None:
    hooks.after(library, "dump", saved)


def saved(_: object, /, *args: Any, **kwargs: Any) -> None:
    """A hook for a function that takes an object, and then a path or an open file."""
    if not listeners:
        return
    arguments = [*args, *kwargs.values()]
    file = next(one for one in arguments if isinstance(one, str | os.PathLike | io.IOBase))
    content = next(one for one in arguments if one is not file)
    if isinstance(file, io.IOBase):
        if file in _written:  # a translator loads only the first object of a file
            return
        _written.add(file)
    for key, part in walk(content):
        for listener in listeners:
            listener(part, functools.partial(_place, file, key))


def _place(file: Any, key: tuple[str | int, ...]) -> Place:
    path = Path(file if isinstance(file, str | os.PathLike) else file.name).resolve()
    if isinstance(file, io.BufferedWriter | io.BufferedRandom):
        file.flush()
    elif isinstance(file, io.IOBase):  # flushing a compressed file would change its bytes
        return Place(path, b"", key)
    return Place(path, stamp(path), key)
