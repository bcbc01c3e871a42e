"""Pairs the files of a registered model with those of its repetition, whose paths can have other times and ids."""

from __future__ import annotations

import os
import re
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable
from dataclasses import dataclass

_CLOCK = rb"[T @_/-]\d\d[-:_]?\d\d(?:[-:_]?\d\d(?:[.,]\d{3,9})?)?"
_TIMES = (
    rb"20\d\d[-_/]?[01]\d[-_/]?[0-3]\d(?:" + _CLOCK + rb"|\d{6})?",
    rb"[A-Z][a-z]{2}[0-3]\d" + _CLOCK,  # as TensorBoard names its folders
    rb"[12]\d{9}(?:\d{3}|\.\d+)?",  # Unix seconds or milliseconds
)
_IDS = (
    rb"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}",
    rb"[0-9a-f]{32}(?![0-9a-f])",
    rb"0x[0-9a-f]{12}",  # an object's address
    rb"(?:9|1[0-4])\d{13}",  # the same, as id() returns it
)
STAMP = re.compile(rb"(?<!\d)(?<!\d\.)(?:(%b)|(%b))(?!\d)" % (b"|".join(_IDS), b"|".join(_TIMES)))  # an id, or a time


@dataclass(frozen=True)
class Side:
    """The files of one run."""

    paths: Iterable[str]
    digest: Callable[[str], Hashable]  # of the file at a path


def paired(registered: Side, repeated: Side, has_known_format: Callable[[str], bool]) -> dict[str, str]:
    """Maps each registered path to its counterpart in the repetition, if it has one.

    `has_known_format` gets a path of the repetition.
    """
    pairs = _Pairs(registered, repeated)
    pairs.by_path(str)
    pairs.by_bytes(_without_stamps)
    pairs.by_path(_without_stamps)
    pairs.by_path(_portable)
    pairs.by_bytes(_name_in_folder)
    pairs.by_path(_name_in_folder)
    pairs.by_bytes(lambda _: "any path", only=has_known_format)
    pairs.by_path(lambda path: re.sub(r"\d+", "0", _portable(path)))
    return pairs.found


def _without_stamps(path: str) -> bytes:
    return STAMP.sub(b"*", os.fsencode(path))


def _portable(path: str) -> str:
    """Returns a path without the special characters that a job may replace when it publishes: see jobs.outputs."""
    return re.sub(r"[^\w/]", "_", path)


def _name_in_folder(path: str) -> bytes | None:
    """Returns a file's name without times, ids and its folder, whose name can be random. None for a top-level file."""
    return _without_stamps(path.rpartition("/")[2]) if "/" in path else None


_Key = Callable[[str], Hashable]  # of a path; None pairs nothing


class _Pairs:
    """Each step pairs some of the files that the earlier steps have left."""

    def __init__(self, registered: Side, repeated: Side) -> None:
        self.found: dict[str, str] = {}
        self._their_digest = registered.digest
        self._our_digest = repeated.digest
        self._theirs = set(registered.paths)
        self._ours = set(repeated.paths)

    def by_path(self, key: _Key) -> None:
        """Pair the files that have the same key, if both sides have equally many. Otherwise any choice is a guess."""
        ours = _grouped(self._ours, key)
        for value, theirs in _grouped(self._theirs, key).items():
            if len(theirs) == len(ours[value]):
                self._add(theirs, ours[value])

    def by_bytes(self, key: _Key, only: Callable[[str], bool] = bool) -> None:
        ours = _grouped(self._ours, key)
        for value, theirs in _grouped(self._theirs, key).items():
            ours_by_digest = _grouped(filter(only, ours[value]), self._our_digest)
            for digest, equal in _grouped(theirs, self._their_digest).items():
                self._add(equal, ours_by_digest[digest])

    def _add(self, theirs: list[str], ours: list[str]) -> None:
        for their, our in zip(theirs, ours, strict=False):
            self.found[their] = our
            self._theirs.remove(their)
            self._ours.remove(our)


def _grouped(paths: Iterable[str], key: _Key) -> defaultdict[Hashable, list[str]]:
    groups: defaultdict[Hashable, list[str]] = defaultdict(list)
    for path in sorted(paths):
        groups[key(path)].append(path)
    groups.pop(None, None)
    return groups
