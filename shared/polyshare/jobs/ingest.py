"""Copy a dataset from the inbox to the registry's own bucket. Many small files are put into packs on the way.

Memory use does not depend on the number or size of the files, but for their names.
"""

from __future__ import annotations

import hashlib
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from io import BytesIO
from pathlib import Path
from typing import Any

from polyshare.disk import packs, tar
from polyshare.disk.hashing import hash_file
from polyshare.domain.hashing import Hashed, digest_bytes, part_count
from polyshare.domain.listing import Dropped, ListedFile, read, write
from polyshare.domain.manifest import LIST, Entry
from polyshare.errors import Mismatch, Unavailable
from polyshare.jobs.files import FilePart, each, input_urls, part_batches, publish
from polyshare.jobs.outputs import output_of
from polyshare.jobs.remote import JobUrl, Remote

CHANNEL = "inbox"


def ingest(remote: Remote, listed: Mapping[str, Any], work: Path, say: Callable[[str], None]) -> list[Entry]:
    """Copy the listed files of the inbox to the outputs. Returns the manifest's entries.

    `listed` has the size and digest of the list; `say` gets a line about the progress. Raises Mismatch if a file does
    not have its announced digest, Conflict if an object changed.
    """

    def read_list() -> bytes:
        (signed,) = remote.inputs([(CHANNEL, LIST)])
        data = remote.read(signed, 0, listed["size"], listed["size"], LIST)
        if str(digest_bytes(data)) != listed["digest"]:
            raise Unavailable("the store sent wrong bytes for the list of files")
        return data

    files = read(BytesIO(remote.retry(read_list)), Dropped)
    copy = _Copy(remote, sorted(files, key=lambda file: file.path), say)
    if copy.packer is None:
        deque(copy.files(), maxlen=0)
        return copy.entries
    with (work / LIST).open("wb") as target:
        write(copy.files(), target)
    hashed = hash_file(work / LIST)
    entry = Entry(LIST, hashed.digest, hashed.parts)
    publish(remote, work, [output_of(work, LIST)], [entry])
    return [*copy.entries, entry]


class _Copy:
    def __init__(self, remote: Remote, files: list[Dropped], say: Callable[[str], None]) -> None:
        self._remote, self._files, self._say = remote, files, say
        small = [file.size for file in files if file.size <= packs.LARGEST_FILE]
        self.packer = packs.Packer(sum(size + tar.BLOCK for size in small)) if len(small) >= packs.FEWEST else None
        self.entries: list[Entry] = []  # packs and larger files
        self._names = [(CHANNEL, file.path, file.etag) for file in files]
        self._sent, self._pack = 0, bytearray()  # packs

    def files(self) -> Iterator[ListedFile]:
        """Copy the files and yield them in order."""
        whole, digests = hashlib.sha256(), list[bytes]()
        total, done = sum(file.size for file in self._files), 0
        for batch in part_batches(file.size for file in self._files):
            for part, data in zip(batch, self._remote.retry(partial(self._move, batch)), strict=True):
                file = self._files[part.file]
                whole.update(data)
                digests.append(hashlib.sha256(data).digest())
                if part.number < part_count(file.size):
                    continue
                hashed, whole, digests = Hashed.of(file.size, whole.digest(), digests), hashlib.sha256(), []
                if file.digest not in ("", str(hashed.digest)):
                    raise Mismatch(f"{file.path} has {hashed.digest}, but {file.digest} was announced")
                if self._is_packed(part):
                    yield self._add(file.path, data, hashed.digest.sha256)
                else:
                    self.entries.append(Entry(file.path, hashed.digest, hashed.parts))
                    yield ListedFile.of(self.entries[-1])
            done += sum(part.length for part in batch)
            self._say(f"copied {batch[-1].file + 1:,} of {len(self._files):,} files, {done:,} of {total:,} bytes\n")
        if self.packer is not None:
            self.packer.close()
        self._send_pack()

    def _is_packed(self, part: FilePart) -> bool:
        return self.packer is not None and self._files[part.file].size <= packs.LARGEST_FILE

    def _move(self, batch: list[FilePart]) -> list[bytes]:
        """Read parts, and store those that don't belong in a pack."""

        def get(part: FilePart, signed: JobUrl) -> bytes:
            file = self._files[part.file]
            return self._remote.read(signed, part.start, part.length, file.size, file.path)

        data = each(get, batch, input_urls(self._remote, batch, self._names))
        wanted, pieces = [], []
        for part, piece in zip(batch, data, strict=True):
            if not self._is_packed(part):
                file, digest = self._files[part.file], hashlib.sha256(piece).hexdigest()
                wanted.append({"path": file.path, "size": file.size, "part": part.number, "sha256": digest})
                pieces.append(piece)
        self._put(wanted, pieces)
        return data

    def _add(self, path: str, data: bytes, sha256: bytes) -> ListedFile:
        assert self.packer is not None
        file = self.packer.add(path, len(data), sha256)
        if file.pack != self._sent:
            self._send_pack()
        self._pack += tar.header(path, len(data)) + data + bytes(-len(data) % tar.BLOCK)
        if len(self.packer.packs) > self._sent:
            self._send_pack()
        return file

    def _send_pack(self) -> None:
        if self.packer is None or not self._pack:
            return
        entry = self.packer.packs[self._sent].entry
        data = bytes(self._pack + tar.END)
        wanted = {"path": entry.path, "size": entry.size, "part": 1, "sha256": hashlib.sha256(data).hexdigest()}
        wanted["files"] = entry.digest.sha256.hex()
        self._remote.retry(partial(self._put, [wanted], [data]))
        self.entries.append(entry)
        self._sent, self._pack = self._sent + 1, bytearray()

    def _put(self, wanted: list[dict[str, Any]], pieces: list[bytes]) -> None:
        def put(one: dict[str, Any], data: bytes, signed: JobUrl | None) -> None:
            if signed is not None:
                self._remote.write(signed, data, one["path"])

        if wanted:
            each(put, wanted, pieces, self._remote.outputs(wanted))
