"""Keeps the checkpoints and work files that a training's lost attempts have saved, so that the next one can resume.

Each list of files is an object beside these files, and is deleted with the attempt's upload.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import PurePath
from typing import Any, NamedTuple

import msgspec

from polyshare.core.domain import decoding
from polyshare.core.domain.manifest import Entry
from polyshare.errors import NotFound
from polyshare.registry.context import Ports
from polyshare.registry.operations.uploads.blobs import Stored, prefix
from polyshare.registry.ports import Bucket
from polyshare.runner.jobs import is_log_or_table


class SavedWork(NamedTuple):
    """The files for a report, such as checkpoints, and those of the working folder."""

    checkpoints: list[Stored]
    work: list[Stored]

    def progress(self) -> set[Entry]:
        """The files that can carry a training forward."""
        work = [item for item in self.work if not is_log_or_table(PurePath(item.entry.path))]
        return {item.entry for item in (*self.checkpoints, *work)}


def write(ports: Ports, organisation: str, upload: str, saved: SavedWork) -> None:
    """Note the stored files of an attempt."""
    for name, stored in saved._asdict().items():
        if stored:
            listed = [(item.entry.to_json(), item.key) for item in stored]
            ports.store().put(Bucket.BLOBS, _key(organisation, upload, name), msgspec.json.encode(listed))
    ports.store().flush(Bucket.BLOBS)


def newest(ports: Ports, organisation: str, uploads: Sequence[str]) -> SavedWork:
    """The files of the last of these attempts that has any."""
    each = (_read(ports, organisation, upload) for upload in reversed(uploads))
    return next(filter(any, each), SavedWork([], []))


def count_advances(ports: Ports, organisation: str, uploads: Sequence[str]) -> int:
    """How many of these attempts have saved something new."""
    known: set[Entry] = set()
    count = 0
    for upload in uploads:
        progress = _read(ports, organisation, upload).progress()
        if progress - known:
            count += 1
        known |= progress
    return count


def _read(ports: Ports, organisation: str, upload: str) -> SavedWork:
    return SavedWork(*(_read_list(ports, _key(organisation, upload, name)) for name in SavedWork._fields))


def _read_list(ports: Ports, key: str) -> list[Stored]:
    try:
        data = ports.store().get(Bucket.BLOBS, key)
    except NotFound:
        return []
    listed = decoding.decode(data, list[tuple[dict[str, Any], str]])
    return [Stored(Entry.from_json(entry), blob) for entry, blob in listed]


def _key(organisation: str, upload: str, name: str) -> str:
    return f"{prefix(organisation, upload)}{name}.json"
