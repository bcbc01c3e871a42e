"""Tells the watchers of the frameworks which objects a user's training program saves, and where."""

from __future__ import annotations

import functools
import io
import os
import weakref
from collections.abc import Callable
from pathlib import Path
from types import ModuleType
from typing import Any, Generic, TypeVar

from polyshare.toolkit.observer.notes import Key, SavedModel, SaveLocation, stamp
from polyshare.toolkit.observer.watch import hooks
from polyshare.toolkit.pickles.nested import walk

T = TypeVar("T")
Listener = Callable[[Any, Callable[[], SaveLocation]], None]  # gets each saved object, and a function for its place

_MAX_MODELS, _MAX_SAMPLED_MODELS = 200, 16  # the checkpoints of one model share their sample

listeners: list[Listener] = []
inherited_by_copies: list[ByIdentity[Any]] = []
_written: weakref.WeakSet[Any] = weakref.WeakSet()  # open files


class ByIdentity(Generic[T]):
    """A weak dictionary whose keys are compared by identity. It neither changes its keys nor keeps them alive."""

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


class SavedModels(dict[tuple[Path, Key], SavedModel]):
    """The latest model at each path and key. Beyond a limit, the oldest are dropped, those named "best" last."""

    def add(self, model: SavedModel) -> None:
        self[model.place.path, model.place.key] = model
        if len(self) > _MAX_MODELS or len({id(one.received) for one in self.values()}) > _MAX_SAMPLED_MODELS:
            del self[min(self, key=lambda place: (self[place].is_named_best, self[place].order))]


def watch_dump(library: ModuleType) -> None:
    hooks.after(library, "dump", saved)


def watch_copies(library: ModuleType) -> None:
    hooks.after(library, "deepcopy", _copied)


def _copied(copy: object, x: object, *__: object, **___: object) -> None:
    for notes in inherited_by_copies:
        for (_, original), (_, copied) in zip(walk(x), walk(copy), strict=False):
            if (noted := notes.get(original)) is not None:
                notes[copied] = noted


def saved(_: object, /, *args: Any, **kwargs: Any) -> None:
    """A hook for a function that takes an object, and then a path or an open file."""
    if not listeners:
        return
    arguments = [*args, *kwargs.values()]
    file = next(one for one in arguments if isinstance(one, str | os.PathLike | io.IOBase))
    content = next(one for one in arguments if one is not file)
    if isinstance(file, io.BytesIO):
        return
    if isinstance(file, io.IOBase):
        if file in _written:  # a translator loads only the first object of a file
            return
        _written.add(file)
    for key, part in walk(content):
        for listener in listeners:
            listener(part, functools.partial(_place, file, key))


def _place(file: Any, key: tuple[str | int, ...]) -> SaveLocation:
    path = Path(file if isinstance(file, str | os.PathLike) else file.name).resolve()
    if isinstance(file, io.BufferedWriter | io.BufferedRandom):
        file.flush()
    elif isinstance(file, io.IOBase):  # flushing a compressed file would change its bytes
        return SaveLocation(path, b"", key)
    return SaveLocation(path, stamp(path), key)
