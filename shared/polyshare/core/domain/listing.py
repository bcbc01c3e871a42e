"""Writes, reads and checks the list of an asset's files as a stream, because the list can be larger than memory.

Small files of large datasets travel together in packs, which are ordinary tar files. The manifest of such an asset has
the packs, the larger files, and the list `polyshare.files.gz`: one JSON line for each file, sorted by path, with its
pack and its position there. The content root is that of the listed files, so it does not depend on the packs.

The digest of a pack is that of its files' leaves and positions, not of its bytes. So a new version of a dataset reuses
the packs of unchanged files without reading them.
"""

from __future__ import annotations

import gzip
import hashlib
import zlib
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import IO, Annotated, TypeVar

import msgspec

from polyshare.core.domain import decoding
from polyshare.core.domain.hashing import LARGEST_FILE, Digest, part_count
from polyshare.core.domain.manifest import LARGEST_PACK, LIST, Entry, Manifest, Together, check_path, leaf, pack_path
from polyshare.core.domain.tree import root
from polyshare.errors import Invalid, Mismatch, TooLarge

LARGEST_LIST = 4 * 1024**3  # bytes before compression: 20 million files
_LONGEST_LINE = 16 * 1024
_CHUNK = 1024 * 1024
_Sha256 = Annotated[str, msgspec.Meta(pattern=r"^[0-9a-f]{64}\Z")]
T = TypeVar("T")


class ListedFile(msgspec.Struct, frozen=True, gc=False, omit_defaults=True):
    """A file. If it is in a pack, `offset` is where its bytes begin there."""

    path: str
    size: Annotated[int, msgspec.Meta(ge=0, le=LARGEST_FILE)]
    sha256: _Sha256
    parts_root: _Sha256 = ""
    pack: Annotated[int, msgspec.Meta(ge=0, le=999_999)] | None = None
    offset: Annotated[int, msgspec.Meta(ge=0, le=2**40)] = 0

    @classmethod
    def of(cls, entry: Entry) -> ListedFile:
        return cls(entry.path, entry.size, entry.digest.sha256.hex(), entry.digest.parts_root.hex())

    @property
    def digest(self) -> Digest:
        return Digest(self.size, bytes.fromhex(self.sha256), bytes.fromhex(self.parts_root))

    @property
    def entry(self) -> Entry:
        return Entry(self.path, self.digest)

    @property
    def leaf(self) -> bytes:
        """Its leaf in the content tree."""
        return leaf(self.path, self.size, self.sha256, self.parts_root)


class Dropped(msgspec.Struct, frozen=True, gc=False, omit_defaults=True):
    """A file in the inbox, with the store's name for its version, and its digest if that was announced."""

    path: str
    size: Annotated[int, msgspec.Meta(ge=0, le=LARGEST_FILE)]
    etag: str
    digest: str = ""
    is_unchanged: bool = False  # since the version of the dataset that the new version builds on
    renamed: str = ""  # its path in the dataset, if that differs

    @property
    def registered_path(self) -> str:
        return self.renamed or self.path


class FileList:
    """The files of an asset, sorted by path. It can be iterated many times, and is checked each time."""

    def __init__(self, files: Callable[[], Iterator[ListedFile]]) -> None:
        self._files = files

    @classmethod
    def of(cls, manifest: Manifest) -> FileList:
        """The files of a manifest without packs."""
        return cls(lambda: map(ListedFile.of, manifest.entries))

    @classmethod
    def read(cls, file: IO[bytes]) -> FileList:
        """Wraps a list that `write` has written. The file must stay open."""

        def files() -> Iterator[ListedFile]:
            file.seek(0)
            return _read(file)

        return cls(files)

    def __iter__(self) -> Iterator[ListedFile]:
        return self._files()

    @property
    def content_root(self) -> bytes:
        return root(file.leaf for file in self)


def write(files: Iterable[ListedFile | Dropped], target: IO[bytes]) -> None:
    """Write a list of files. The same files give the same bytes."""
    encode = msgspec.json.Encoder().encode_lines
    with gzip.GzipFile("", "wb", 1, target, mtime=0) as text:
        batch: list[ListedFile | Dropped] = []
        for file in files:
            batch.append(file)
            if len(batch) == 1000:
                text.write(encode(batch))
                batch = []
        text.write(encode(batch))


def read(file: IO[bytes], kind: type[T]) -> Iterator[T]:
    """Read a list that `write` has written. Raises Invalid, or TooLarge above LARGEST_LIST."""
    decode, total, rest = decoding.decoder(kind).decode_lines, 0, b""
    try:
        for chunk in _unzipped(file):
            total += len(chunk)
            lines, _, rest = (rest + chunk).rpartition(b"\n")
            if total > LARGEST_LIST or len(rest) > _LONGEST_LINE:
                raise TooLarge(f"{LIST} has over {LARGEST_LIST} bytes, or a line of over {_LONGEST_LINE}")
            yield from decode(lines)
    except (OSError, EOFError, zlib.error, msgspec.MsgspecError, UnicodeError, RecursionError) as error:
        raise Invalid(f"{LIST} is not a list of files: {error}") from error
    if rest:
        raise Invalid(f"{LIST} ends within a line")


def _unzipped(file: IO[bytes]) -> Iterator[bytes]:
    """The text of one gzip member. GzipFile would also read what follows it, such as gigabytes of zeros."""
    member = zlib.decompressobj(wbits=31)
    while not member.eof:
        given = member.unconsumed_tail or file.read(_CHUNK)
        text = member.decompress(given, _CHUNK)
        if not given and not text:
            raise EOFError("it ends too early")
        yield text
    if member.unused_data or file.read(1):
        raise EOFError("it has more bytes than the list")


def _read(file: IO[bytes]) -> Iterator[ListedFile]:
    """Raises Invalid for anything but a sorted list of files with safe paths."""
    before = ""
    for listed in read(file, ListedFile):
        if listed.path <= before:
            raise Invalid(f"{LIST} is not sorted, or repeats a path: {listed.path[:200]!r}")
        before = check_path(listed.path)
        if bool(listed.parts_root) != (part_count(listed.size) > 1):
            raise Invalid(f"{LIST} has a wrong parts_root for {listed.path[:200]!r}")
        if listed.pack is not None and listed.offset + listed.size > LARGEST_PACK:
            raise TooLarge(f"{LIST} has {listed.path[:200]!r} in a pack of over {LARGEST_PACK:,} bytes")
        yield listed


def member(leaf: bytes, offset: int) -> bytes:
    """A file's line in the digest of its pack."""
    return b"%b@%d\n" % (leaf, offset)


@dataclass(frozen=True, slots=True)
class Contents:
    """The content root, number and total size of an asset's files."""

    root: bytes
    files: int
    size: int

    @classmethod
    def of(cls, manifest: Manifest, listing: FileList) -> Contents:
        """Raises Invalid or Mismatch unless the list has exactly the manifest's packs and other files."""
        together, count, size = Together(), 0, 0

        def leaves() -> Iterator[bytes]:
            nonlocal count, size
            for file, encoded in _checked(manifest, listing):
                together.add(file.path)
                count, size = count + 1, size + file.size
                yield encoded

        found = root(leaves())
        together.check(file.path for file in listing)
        return cls(found, count, size)


def _checked(manifest: Manifest, listing: FileList) -> Iterator[tuple[ListedFile, bytes]]:
    """The listed files and their leaves. Raises Mismatch at the end if they are not those of the manifest."""
    absent = {entry.path: entry.digest for entry in manifest.entries if entry.path != LIST}
    number, members = -1, hashlib.sha256()

    def take(path: str, digest: Digest | bytes) -> None:
        found = absent.pop(path, None)
        if found is None or digest not in (found, found.sha256):
            raise Mismatch(f"{LIST} does not fit the uploaded {path[:200]!r}")

    for file in listing:
        encoded = file.leaf
        if file.pack is None:
            take(file.path, file.digest)
        else:
            if file.pack == number + 1:
                if number >= 0:
                    take(pack_path(number), members.digest())
                number, members = file.pack, hashlib.sha256()
            elif file.pack != number:
                raise Invalid(f"{LIST} has {file.path[:200]!r} in pack {file.pack}, out of order")
            members.update(member(encoded, file.offset))
        yield file, encoded
    if number >= 0:
        take(pack_path(number), members.digest())
    if absent:
        raise Mismatch(f"{LIST} lacks the uploaded {min(absent)[:200]!r}")
