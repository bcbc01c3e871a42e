"""Pairs the registered files with the repeated ones, and says how each pair differs."""

from __future__ import annotations

import enum
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

from polyshare.runner.jobs.launcher import pairing
from polyshare.runner.jobs.launcher.file_kinds import is_named_as_log
from polyshare.runner.local.repetition.stamps import Stamps
from polyshare.toolkit.model_files import content
from polyshare.toolkit.model_files.formats import format_of

_EVENTS = re.compile(rb".{21}\x1a\rbrain\.Event:2", re.DOTALL)  # the first record of TensorBoard's files


class FileDifference(enum.StrEnum):
    MOVED = "the same bytes under another path"
    STAMPS = "differs only in times and random ids"
    LOG = "a log of TensorBoard, which was not compared"
    TRANSLATED = "other bytes with the same translation"
    PART = "other bytes; the part that was translated is the same, and the rest was not compared"
    BYTES = "other bytes"
    ONLY_REGISTERED = "not in the repetition"
    ONLY_REPEATED = "only in the repetition"


@dataclass(frozen=True, slots=True)
class Folder:
    """A model's files on this machine."""

    root: Path
    digests: Mapping[str, str]  # by path


@dataclass(slots=True)
class Pair:
    """A path is empty if that side lacks the file."""

    registered: str
    repeated: str
    difference: FileDifference | None  # None for the same bytes under the same path

    @property
    def path(self) -> str:
        return self.registered or self.repeated

    @property
    def is_unexplained(self) -> bool:
        return self.difference in (FileDifference.BYTES, FileDifference.ONLY_REGISTERED, FileDifference.ONLY_REPEATED)

    @property
    def is_unpaired(self) -> bool:
        return not (self.registered and self.repeated)

    @property
    def is_in_doubt(self) -> bool:
        return self.is_unexplained or self.difference is FileDifference.PART


def compare(registered: Folder, repeated: Folder, stamps: Stamps) -> list[Pair]:
    """Pair and compare all files of both folders. A difference counts as harmless only by content, never by name."""
    pairs = []
    for theirs, ours in _paired(registered, repeated):
        difference: FileDifference | None
        if not ours:
            difference = FileDifference.ONLY_REGISTERED
        elif not theirs:
            difference = FileDifference.ONLY_REPEATED
        elif registered.digests[theirs] == repeated.digests[ours]:
            difference = None if theirs == ours else FileDifference.MOVED
        elif stamps.are_only_difference(registered.root / theirs, repeated.root / ours):
            difference = FileDifference.STAMPS
        elif all(_EVENTS.match(content.head(path)) for path in (registered.root / theirs, repeated.root / ours)):
            difference = FileDifference.LOG
        else:
            difference = FileDifference.BYTES
        pairs.append(Pair(theirs, ours, difference))
    return sorted(pairs, key=lambda pair: pair.path)


def may_be_log(repeated: Folder, pair: Pair) -> bool:
    """Whether a file is named like a log, and has no model's format.

    A log can contain times that two runs in a row share. So such a name prevents the outcome MISMATCH, but it doesn't
    confirm a match.
    """
    if format_of(repeated.root / pair.repeated):
        return False
    return is_named_as_log(PurePosixPath(pair.repeated))


def _paired(registered: Folder, repeated: Folder) -> Iterator[tuple[str, str]]:
    theirs = pairing.Side(registered.digests, registered.digests.get)
    ours = pairing.Side(repeated.digests, repeated.digests.get)
    pairs = pairing.paired(theirs, ours, lambda path: bool(format_of(repeated.root / path)))
    yield from pairs.items()
    yield from ((path, "") for path in registered.digests.keys() - pairs.keys())
    yield from (("", path) for path in repeated.digests.keys() - pairs.values())
