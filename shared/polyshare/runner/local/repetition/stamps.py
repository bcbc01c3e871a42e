"""Compares files apart from their stamps: the time of saving, and random ids. No file is loaded as a model.

A time counts only where the repetition has its own time, so that a changed date or number of the model is no stamp.
An id counts only in a framework's own field, because a class can be named like one. Ids must be replaced one for one,
because they can link the parts of a model. A duration counts only under a name that refers to the training.
"""

from __future__ import annotations

import hashlib
import re
import zipfile
import zlib
from datetime import UTC, datetime
from pathlib import Path
from typing import IO, Any

from polyshare.runner.jobs.launcher.pairing import STAMP
from polyshare.toolkit.model_files import content
from polyshare.toolkit.tables import check_directory, check_member

# The texts before an id in the files of Keras, skops, MLflow, CatBoost and TensorFlow, and in paths.
_BEFORE_ID = re.compile(rb"(?i)((__id__|object_id|(run|model|experiment)_?(uu|gu)?id)[\\\"' :=]{1,6}| at |/)(m-)?$")
_LONGEST_BEFORE_ID = 40  # bytes
_DURATION = re.compile(
    rb"(?i)(\b(?:elapsed|took|(?:train|training|fit|eval|epoch|wall)[_ ]"
    rb"(?:time|runtime|seconds|duration|(?:samples|steps)_per_second))[\"']?[ :=]{1,3})\d+\.\d+(?:e-\d+)?"
)
_CHECKSUM = "/.data/serialization_id"  # in PyTorch's archives, of the other members
_ZIP, _GZIP = b"PK\x03\x04", b"\x1f\x8b"
_MAX_BYTES = 64 * 1024**2  # of a file or a member in which stamps are searched
_HOUR, _DAY = 3600, 86_400

_Ids = set[tuple[bytes, bytes]]  # each registered id of a file, with the repeated one in its place


class Stamps:
    """The stamps of one repetition, which ran between two Unix times."""

    def __init__(self, started: float, ended: float) -> None:
        self._seconds = range(int(started), int(ended) + 1)
        hours = range(int(started) - _DAY, int(ended) + _DAY, _HOUR)  # the program can use any time zone
        days = {datetime.fromtimestamp(hour, UTC) for hour in hours}
        self._days = tuple({day.strftime(form).encode() for day in days for form in ("%Y%m%d", "%b%d")})

    def are_only_difference(self, registered: Path, repeated: Path) -> bool:
        """Whether two files are equal apart from stamps. Zip archives are compared member by member."""
        size = max(registered.stat().st_size, repeated.stat().st_size)
        is_text = b"\0" not in content.head(repeated)
        if size <= _MAX_BYTES and is_text:
            theirs, ours = (_DURATION.sub(rb"\1", path.read_bytes()) for path in (registered, repeated))
            if self._are_like(theirs, ours, set()):
                return True
        with registered.open("rb") as first, repeated.open("rb") as second:
            if first.peek().startswith(_ZIP) and second.peek().startswith(_ZIP):
                return self._are_like_archives(first, second)
            return self._are_like_streams(first, second, size, set())

    def _are_like_archives(self, registered: IO[bytes], repeated: IO[bytes]) -> bool:
        ids: _Ids = set()
        try:
            check_directory(registered)
            check_directory(repeated)
            with zipfile.ZipFile(registered) as theirs, zipfile.ZipFile(repeated) as ours:
                if theirs.infolist()[0].header_offset:  # another parser could use the bytes before the archive
                    return False
                for their, our in zip(theirs.infolist(), ours.infolist(), strict=True):
                    if not self._are_like(f"/{their.filename}".encode(), f"/{our.filename}".encode(), ids):
                        return False
                    if our.filename.endswith(_CHECKSUM):
                        continue
                    if their.file_size > max(our.file_size, _MAX_BYTES):
                        return False
                    check_member(theirs, their)
                    check_member(ours, our)
                    with theirs.open(their) as first, ours.open(our) as second:
                        if not self._are_like_streams(first, second, our.file_size, ids):
                            return False
        except (zipfile.BadZipFile, zlib.error, ValueError, IndexError, RuntimeError, EOFError, OSError):
            return False
        return True

    def _are_like_streams(self, theirs: IO[bytes], ours: IO[bytes], size: int, ids: _Ids) -> bool:
        if size > _MAX_BYTES:
            return _digest(theirs) == _digest(ours)
        return self._are_like(_without_gzip_time(theirs.read()), _without_gzip_time(ours.read()), ids)

    def _are_like(self, theirs: bytes, ours: bytes, ids: _Ids) -> bool:
        if theirs == ours:
            return True
        their_parts, our_parts = STAMP.split(theirs), STAMP.split(ours)  # a text, an id and a time, in turns
        if their_parts[::3] != our_parts[::3]:
            return False
        for their, our in zip(their_parts[2::3], our_parts[2::3], strict=True):
            if their != our and not (their and our and self._is_own_time(our)):
                return False
        pairs = list(zip(their_parts[1::3], our_parts[1::3], strict=True))
        for text, (their, our) in zip(our_parts[::3], pairs, strict=False):
            if our and (their == our or _BEFORE_ID.search(text[-_LONGEST_BEFORE_ID:])):
                ids.add((their, our))
        return ids.issuperset(pair for pair in pairs if all(pair)) and _are_random(ids)

    def _is_own_time(self, stamp: bytes) -> bool:
        if re.sub(rb"[-_/]", b"", stamp).startswith(self._days):
            return True
        seconds = stamp[:10]
        return seconds.isdigit() and int(seconds) in self._seconds


def _are_random(ids: _Ids) -> bool:
    """Whether the ids are replaced one for one, and none has only changed its place."""
    replaced = {their: our for their, our in ids if their != our}
    is_one_for_one = len(ids) == len({their for their, _ in ids}) == len({our for _, our in ids})
    return is_one_for_one and replaced.keys().isdisjoint(replaced.values())


def _without_gzip_time(data: bytes) -> bytes:
    return data[:4] + data[8:] if data.startswith(_GZIP) else data


def _digest(file: Any) -> bytes:
    return hashlib.file_digest(file, "sha256").digest()
