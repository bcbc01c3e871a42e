"""Download a job's inputs and upload its outputs in verified parts, with bounded memory.

URLs are requested for one batch at a time, directly before use. A failed batch is retried with new URLs.
"""

from __future__ import annotations

import hashlib
import os
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import groupby, islice
from pathlib import Path
from typing import Any, TypeVar

from polyshare.core.domain.channels import channel_files, shadowed
from polyshare.core.domain.hashing import part_count, part_range
from polyshare.core.domain.listing import FileList, ListedFile
from polyshare.core.domain.manifest import LIST, Entry, Manifest, pack_path
from polyshare.core.transport.pool import Transfers, batches
from polyshare.errors import Mismatch
from polyshare.runner.jobs import outputs, results
from polyshare.runner.jobs.folders import JobFolders
from polyshare.runner.jobs.remote import MOST_URLS, RESULTS_PATIENCE, JobUrl, Remote

_AT_ONCE = 4  # transfers
_BATCH_BYTES = 64 * 1024 * 1024  # in memory
_BATCH_PARTS = 256

R = TypeVar("R")


@dataclass(frozen=True, slots=True)
class FilePart:
    file: int  # index
    number: int
    start: int
    length: int


def fetch(remote: Remote, files: Sequence[tuple[str, Entry, Path]]) -> None:
    """Download each (channel, entry) to its path. Raises Mismatch if a digest is wrong."""

    def get(part: FilePart, signed: JobUrl) -> bytes:
        channel, entry, path = files[part.file]
        data = remote.read(signed, part.start, part.length, entry.size, entry.path)
        if hashlib.sha256(data).digest() != entry.parts[part.number - 1]:
            what = f"{channel}/{entry.path}"
            raise Mismatch(f"input {what} does not match its registered digest (part {part.number})")
        _write(path, data, part.start)
        return data

    names = [(channel, entry.path) for channel, entry, _ in files]

    def download(batch: list[FilePart]) -> list[bytes]:
        return each(get, batch, input_urls(remote, batch, names))

    whole = {index: hashlib.sha256() for index, (_, entry, _) in enumerate(files) if entry.digest.parts > 1}
    for batch in part_batches(entry.size for _, entry, _ in files):
        for part, data in zip(batch, remote.retry(partial(download, batch)), strict=True):
            if part.file in whole:
                whole[part.file].update(data)
    for index, state in whole.items():
        channel, entry, _ = files[index]
        if state.digest() != entry.digest.sha256:
            raise Mismatch(f"input {channel}/{entry.path} does not match its registered digest")


def fetch_packed(
    remote: Remote, role: str, roles: Collection[str], manifest: Manifest, layout: JobFolders
) -> list[str]:
    """Download an input whose small files are in packs, see `domain.listing`. Returns its channels.

    `roles` are those of all the job's inputs. Raises Mismatch if a digest is wrong.
    """
    work, folder = layout.work, layout.channel
    entries = {entry.path: entry for entry in manifest.entries}
    fetch(remote, [(role, entries[LIST], work / LIST)])
    alone: list[tuple[str, Entry, Path]] = []
    channels: dict[str, None] = {}

    def packed(listing: FileList) -> Iterator[tuple[str, Path, ListedFile]]:
        # Only this role merges the top folder with train/. So train/a.csv hides, or *shadows*, a.csv from the job.
        if role == "dataset":
            results.note_shadowed(layout, shadowed(listing, lambda file: file.path))
        for channel, path, file in channel_files(role, listing, lambda file: file.path, roles):
            channels[channel] = None
            if file.pack is None:
                alone.append((role, entries[file.path], folder(channel) / path))
            else:
                yield pack_path(file.pack), folder(channel) / path, file

    def unpack(pack: str, files: Sequence[tuple[str, Path, ListedFile]], signed: JobUrl) -> None:
        size = entries[pack].size
        data = remote.read(signed, 0, size, size, pack)
        for _, path, file in files:
            content = data[file.offset : file.offset + file.size]
            if hashlib.sha256(content).hexdigest() != file.sha256:
                raise Mismatch(f"input {role}/{file.path} does not match its registered digest")
            _write(path, content, 0)

    def download(batch: Mapping[str, Sequence[tuple[str, Path, ListedFile]]]) -> None:
        each(unpack, batch.keys(), batch.values(), remote.inputs([(role, pack) for pack in batch]))

    with (work / LIST).open("rb") as text:
        packs = groupby(packed(FileList.read(text)), lambda item: item[0])
        while batch := {pack: list(files) for pack, files in islice(packs, _AT_ONCE)}:
            remote.retry(partial(download, batch))
    fetch(remote, alone)
    (work / LIST).unlink()
    return list(channels)


def publish(
    remote: Remote, folder: Path, found: Sequence[outputs.OutputFile], entries: Sequence[Entry], prefix: str = ""
) -> None:
    """Upload collected and hashed outputs. Equal files of one part share a blob, so only one of them is sent."""
    by_path = {output.path: output for output in found}
    distinct = {entry.digest: entry for entry in entries if entry.digest.parts == 1}
    entries = [*distinct.values(), *(entry for entry in entries if entry.digest.parts > 1)]

    def put(part: FilePart, signed: JobUrl | None) -> None:
        entry = entries[part.file]
        if signed is not None:
            with outputs.opened(folder, by_path[entry.path]) as fd:
                data = _read(fd, part)
            remote.write(signed, data, entry.path)

    def upload(batch: list[FilePart]) -> None:
        files = [(entries[part.file], part) for part in batch]
        wanted = [
            _to_request(prefix + entry.path, entry.size, part.number, entry.parts[part.number - 1])
            for entry, part in files
        ]
        each(put, batch, remote.outputs(wanted))

    for batch in part_batches(entry.size for entry in entries):
        remote.retry(partial(upload, batch), RESULTS_PATIENCE)


def _write(path: Path, data: bytes, start: int) -> None:
    flags = os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC | os.O_NOFOLLOW
    try:
        fd = os.open(path, flags, 0o644)
    except FileNotFoundError:
        path.parent.mkdir(parents=True, exist_ok=True)
        fd = os.open(path, flags, 0o644)
    try:
        written = 0
        while written < len(data):
            written += os.pwrite(fd, memoryview(data)[written:], start + written)
    finally:
        os.close(fd)


def part_batches(sizes: Iterable[int]) -> Iterator[list[FilePart]]:
    """The parts of files of these sizes, in batches that fit in memory."""
    parts = (
        FilePart(index, number, *part_range(size, number))
        for index, size in enumerate(sizes)
        for number in range(1, part_count(size) + 1)
    )
    return batches(parts, lambda part: part.length, max_items=_BATCH_PARTS, max_weight=_BATCH_BYTES)


def each(transfer: Callable[..., R], *arguments: Iterable[Any]) -> list[R]:
    """Run the transfers of one batch, and return their results in order."""
    with Transfers(streams=_AT_ONCE) as transfers:
        return transfers.map(transfer, *arguments)


def input_urls(remote: Remote, batch: list[FilePart], names: Sequence[tuple[str, ...]]) -> list[JobUrl]:
    """The URL of each part's file. Each file is requested once."""
    wanted = sorted({part.file for part in batch})
    assert len(wanted) <= MOST_URLS
    found = dict(zip(wanted, remote.inputs([names[index] for index in wanted]), strict=True))
    return [found[part.file] for part in batch]


def _to_request(path: str, size: int, number: int, digest: bytes) -> dict[str, Any]:
    return {"path": path, "size": size, "part": number, "sha256": digest.hex()}


def _read(fd: int, part: FilePart) -> bytes:
    data = bytearray()
    while len(data) < part.length:
        piece = os.pread(fd, part.length - len(data), part.start + len(data))
        if not piece:
            raise Mismatch("an output changed during the upload")
        data += piece
    return bytes(data)
