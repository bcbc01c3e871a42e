"""Copies a dataset's new and changed files from the inbox, a bucket for uploads, to the registry's own bucket.

Many small files are combined into *packs*, which are tar archives. Only the names and digests of all files are kept in
memory.
"""

from __future__ import annotations

import hashlib
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from io import BytesIO
from pathlib import Path
from typing import Any, NamedTuple

from polyshare.core.disk import packs, tar
from polyshare.core.disk.hashing import hash_file
from polyshare.core.domain.channels import EARLIER, INBOX
from polyshare.core.domain.hashing import Hashed, digest_bytes, part_count
from polyshare.core.domain.listing import Dropped, ListedFile, read, write
from polyshare.core.domain.manifest import LIST, Entry
from polyshare.errors import Mismatch, Unavailable
from polyshare.runner.jobs.files import FilePart, each, input_urls, part_batches, publish
from polyshare.runner.jobs.ingest.earlier import EarlierFiles
from polyshare.runner.jobs.outputs import output_of
from polyshare.runner.jobs.remote import JobUrl, Remote


def ingest(
    remote: Remote, channels: Mapping[str, Sequence[Mapping[str, Any]]], work: Path, say: Callable[[str], None]
) -> list[Entry]:
    """Copy the listed files of the inbox to the outputs. Returns the manifest's entries.

    `say` gets a line about the progress. Raises Mismatch if a file does not have its announced digest, Conflict if an
    object changed.
    """
    (listed,) = channels[INBOX]

    def read_list() -> bytes:
        (signed,) = remote.inputs([(INBOX, LIST)])
        data = remote.read(signed, 0, listed["size"], listed["size"], LIST)
        if str(digest_bytes(data)) != listed["digest"]:
            raise Unavailable("the store sent wrong bytes for the list of files")
        return data

    files = sorted(read(BytesIO(remote.retry(read_list)), Dropped), key=lambda file: file.registered_path)
    copy = _Copy(remote, files, EarlierFiles(remote, channels.get(EARLIER, ()), work), say)
    if copy.packer is None:
        deque(copy.files(), maxlen=0)
        return copy.entries
    with (work / LIST).open("wb") as target:
        write(copy.files(), target)
    hashed = hash_file(work / LIST)
    entry = Entry(LIST, hashed.digest, hashed.parts)
    publish(remote, work, [output_of(work, LIST)], [entry])
    return [*copy.entries, entry]


class _Member(NamedTuple):
    """A file of the pack that is being made. `content` is its bytes, or its entry in the earlier version."""

    file: Dropped
    content: bytes | ListedFile


class _Copy:
    def __init__(self, remote: Remote, files: list[Dropped], earlier: EarlierFiles, say: Callable[[str], None]) -> None:
        self._remote, self._files, self._earlier, self._say = remote, files, earlier, say
        small = [file.size for file in files if file.size <= packs.LARGEST_FILE]
        self.packer = packs.Packer(sum(size + tar.BLOCK for size in small)) if len(small) >= packs.FEWEST else None
        self.entries: list[Entry] = []  # packs and larger files
        self._new = [file for file in files if self._known(file) is None]
        self._names = [(INBOX, file.path, file.etag) for file in self._new]
        self._members: list[_Member] = []
        self._finished_packs = 0

    def files(self) -> Iterator[ListedFile]:
        """Copy the files and yield them in order."""
        copied = self._copy_new_files()
        for file in self._files:
            known = self._known(file)
            if known is None:
                yield self._add_new(file, *next(copied))
            elif self._is_packed(file):
                yield self._add_member(_Member(file, known), bytes.fromhex(known.sha256))
            else:
                self.entries.append(self._earlier.entries[known.path])
                yield known
        deque(copied, maxlen=0)
        if self.packer is not None:
            self.packer.close()
            self._finish_pack()

    def _known(self, file: Dropped) -> ListedFile | None:
        """Returns the entry of an unchanged file in the earlier version, or None if the file must be copied.

        A file from a pack must also be copied if the new version has no packs.
        """
        known = self._earlier.files.get(file.registered_path) if file.is_unchanged else None
        if known is not None and known.pack is not None and self.packer is None:
            return None
        return known

    def _is_packed(self, file: Dropped) -> bool:
        return self.packer is not None and file.size <= packs.LARGEST_FILE

    def _copy_new_files(self) -> Iterator[tuple[Hashed, bytes]]:
        """Copy the new files. Yields the digests of each, with its last part, which is the whole of a small file."""
        whole, digests = hashlib.sha256(), list[bytes]()
        total, done = sum(file.size for file in self._new), 0
        for batch in part_batches(file.size for file in self._new):
            for part, data in zip(batch, self._remote.retry(partial(self._move, batch)), strict=True):
                size = self._new[part.file].size
                whole.update(data)
                digests.append(hashlib.sha256(data).digest())
                if part.number == part_count(size):
                    yield Hashed.of(size, whole.digest(), digests), data
                    whole, digests = hashlib.sha256(), []
            done += sum(part.length for part in batch)
            self._say(f"copied {batch[-1].file + 1:,} of {len(self._new):,} files, {done:,} of {total:,} bytes\n")

    def _move(self, batch: list[FilePart]) -> list[bytes]:
        """Read parts, and store those that don't belong in a pack."""

        def get(part: FilePart, signed: JobUrl) -> bytes:
            file = self._new[part.file]
            return self._remote.read(signed, part.start, part.length, file.size, file.path)

        data = each(get, batch, input_urls(self._remote, batch, self._names))
        wanted, pieces = [], []
        for part, piece in zip(batch, data, strict=True):
            file = self._new[part.file]
            if not self._is_packed(file):
                digest = hashlib.sha256(piece).hexdigest()
                wanted.append({"path": file.registered_path, "size": file.size, "part": part.number, "sha256": digest})
                pieces.append(piece)
        self._put(wanted, pieces)
        return data

    def _add_new(self, file: Dropped, hashed: Hashed, last_part: bytes) -> ListedFile:
        if file.digest not in ("", str(hashed.digest)):
            raise Mismatch(f"{file.path} has {hashed.digest}, but {file.digest} was announced")
        if self._is_packed(file):
            return self._add_member(_Member(file, last_part), hashed.digest.sha256)
        self.entries.append(Entry(file.registered_path, hashed.digest, hashed.parts))
        return ListedFile.of(self.entries[-1])

    def _add_member(self, member: _Member, sha256: bytes) -> ListedFile:
        assert self.packer is not None
        listed = self.packer.add(member.file.registered_path, member.file.size, sha256)
        if listed.pack != self._finished_packs:  # it didn't fit
            self._finish_pack()
        self._members.append(member)
        if len(self.packer.packs) > self._finished_packs:  # it ends its pack
            self._finish_pack()
        return listed

    def _finish_pack(self) -> None:
        assert self.packer is not None
        if not self._members:
            return
        entry = self.packer.packs[self._finished_packs].entry
        if not self._earlier.has_pack(entry):
            self._send_pack(entry)
        self.entries.append(entry)
        self._finished_packs += 1
        self._members = []

    def _send_pack(self, entry: Entry) -> None:
        files = ((one.file.registered_path, one.file.size, iter([self._bytes_of(one)])) for one in self._members)
        data = b"".join(tar.pieces(files))
        wanted = {"path": entry.path, "size": entry.size, "part": 1, "sha256": hashlib.sha256(data).hexdigest()}
        wanted["files"] = entry.digest.sha256.hex()
        self._remote.retry(partial(self._put, [wanted], [data]))

    def _bytes_of(self, member: _Member) -> bytes:
        if isinstance(member.content, bytes):
            return member.content
        data = self._earlier.read(member.content)
        if data is None:
            data = self._remote.retry(partial(self._read_again, member.file))
            if hashlib.sha256(data).hexdigest() != member.content.sha256:
                raise Mismatch(f"{member.file.path} has changed, but the store still gives it the same ETag")
        return data

    def _read_again(self, file: Dropped) -> bytes:
        (signed,) = self._remote.inputs([(INBOX, file.path, file.etag)])
        return self._remote.read(signed, 0, file.size, file.size, file.path)

    def _put(self, wanted: list[dict[str, Any]], pieces: list[bytes]) -> None:
        def put(one: dict[str, Any], data: bytes, signed: JobUrl | None) -> None:
            if signed is not None:
                self._remote.write(signed, data, one["path"])

        if wanted:
            each(put, wanted, pieces, self._remote.outputs(wanted))
