"""Reads users' .tar.gz archives, such as SageMaker's, as a stream and within limits."""

from __future__ import annotations

import gzip
import io
import tarfile
import tempfile
import unicodedata
import zlib
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import IO, Any, cast

from polyshare.core.domain.manifest import check_path
from polyshare.core.domain.sizes import show_bytes
from polyshare.errors import Invalid, TooLarge

_PIECE = 1024 * 1024
_MAX_ENTRIES = 100_000  # including folders and hidden files
_MAX_HEADER_BYTES = 64 * 1024  # of one entry: tarfile holds them in memory
_MAX_GLOBAL_CHARACTERS = 4096  # of all global headers, which tarfile copies to each entry; git writes 47
_MAX_PATH_BYTES = 16 * 1024 * 1024  # of all selected files together
_MAX_END_BYTES = 1024 * 1024  # of padding after the last entry
_MAX_EXPANSION = 200  # weights shrink by less than 2, and text by about 10
_SMALL_BYTES = 64 * 1024 * 1024  # an archive that unpacks to no more than this may expand by any factor
_ADVICE = "unpack it yourself, and register the folder with the polyshare command"


@dataclass(frozen=True, slots=True)
class ArchiveLimits:
    files: int
    size: int  # unpacked bytes


def is_archive(name: str) -> bool:
    return name.lower().endswith((".tar.gz", ".tgz"))


def files_in(
    name: str,
    pieces: Iterator[bytes],
    limits: ArchiveLimits,
    takes: Callable[[str], bool],
    *,
    is_compressed: bool = True,
) -> Iterator[tuple[str, Iterator[bytes]]]:
    """The path and the content of each file that `takes` selects. Raises Invalid or TooLarge.

    Read each content before the next file, and read all files: only the end shows that the archive is intact.
    """
    stream = _Decompressed(name, pieces, is_compressed=is_compressed)
    paths = _Paths(name, limits)
    with _reading(name), tarfile.open(fileobj=cast(IO[bytes], stream), mode="r|", bufsize=tarfile.BLOCKSIZE) as archive:
        for member in _members(name, archive, stream, limits):
            path = unicodedata.normalize("NFC", member.name).removeprefix("./")
            if member.isdir() or not takes(path):
                continue
            _check_file(name, member, check_path(path))
            paths.add(path)
            yield path, _content(name, archive, member)
        stream.check_end()
    if not paths.files:
        raise Invalid(f"{name} has no files, or only hidden ones")


@contextmanager
def unpacked(file: Path, takes: Callable[[str], bool]) -> Iterator[Path]:
    """A temporary folder with the selected files of an archive. Raises Invalid or TooLarge."""
    if not file.is_file():
        raise Invalid(f"{file} is no file: only a .tar.gz archive can be unpacked")
    limits = ArchiveLimits(files=_MAX_ENTRIES, size=1024**4)
    with tempfile.TemporaryDirectory(prefix="polyshare-") as folder, file.open("rb") as packed:
        for path, content in files_in(file.name, iter(partial(packed.read, _PIECE), b""), limits, takes):
            target = Path(folder, path)
            try:
                target.parent.mkdir(parents=True, exist_ok=True)
                with target.open("xb") as written:
                    written.writelines(content)
            except (FileExistsError, NotADirectoryError) as error:
                raise Invalid(f"{path!r} collides with another path in {file.name}: rename one") from error
        yield Path(folder)


def _members(
    name: str, archive: tarfile.TarFile, stream: _Decompressed, limits: ArchiveLimits
) -> Iterator[tarfile.TarInfo]:
    for count, member in enumerate(iter(archive.next, None), 1):
        archive.members.clear()  # type: ignore[attr-defined]  # from Python 3.13 on, stream=True does this
        if sum(len(key) + len(value) for key, value in archive.pax_headers.items()) > _MAX_GLOBAL_CHARACTERS:
            raise TooLarge(f"{name} has global headers of more than {_MAX_GLOBAL_CHARACTERS:,} characters: {_ADVICE}")
        if count > _MAX_ENTRIES:
            raise TooLarge(f"{name} has more than {_MAX_ENTRIES:,} entries: {_ADVICE}")
        if member.size < 0:
            raise tarfile.ReadError("an entry has a negative size")
        end = member.offset_data + member.size
        if end > limits.size:
            raise TooLarge(f"{name} unpacks to more than {show_bytes(limits.size)}: {_ADVICE}")
        stream.allowed = archive.offset + _MAX_HEADER_BYTES  # the offset is that of the next header
        yield member


def _check_file(name: str, member: tarfile.TarInfo, path: str) -> None:
    if member.issym() or member.islnk():
        raise Invalid(f"{path!r} in {name} is a link: pack its content, with tar --dereference --hard-dereference")
    if not member.isfile() or member.issparse():
        raise Invalid(f"{path!r} in {name} is a device, a pipe or a sparse file: pack only plain files")


def _content(name: str, archive: tarfile.TarFile, member: tarfile.TarInfo) -> Iterator[bytes]:
    file = archive.extractfile(member)
    assert file is not None
    with _reading(name):
        yield from iter(partial(file.read, _PIECE), b"")


@contextmanager
def _reading(name: str) -> Iterator[None]:
    try:
        yield
    except (tarfile.TarError, gzip.BadGzipFile, zlib.error, EOFError, ValueError, RecursionError) as error:
        raise Invalid(f"{name} is not an intact .tar.gz archive: {error}") from error


class _Paths:
    """Checks the paths of the selected files against the limits. Nothing else is kept from one entry to the next."""

    def __init__(self, name: str, limits: ArchiveLimits) -> None:
        self._name = name
        self._limits = limits
        self._size = 0
        self._folders: set[int] = set()  # hashes, because one path can imply 500 folders
        self.files: set[bytes] = set()

    def add(self, path: str) -> None:
        """Raises Invalid for a repeated path, and TooLarge past a limit."""
        encoded = path.encode()
        if encoded in self.files:
            raise Invalid(f"{self._name} contains {path!r} twice: make the archive again")
        self.files.add(encoded)
        self._size += len(encoded)
        folder = path
        while folder := folder.rpartition("/")[0]:
            self._folders.add(hash(folder))
        if len(self.files) > self._limits.files:
            raise TooLarge(f"{self._name} has more than {self._limits.files:,} files: {_ADVICE}")
        if len(self._folders) > _MAX_ENTRIES:
            raise TooLarge(f"{self._name} has more than {_MAX_ENTRIES:,} folders: {_ADVICE}")
        if self._size > _MAX_PATH_BYTES:
            raise TooLarge(f"{self._name} has paths of more than {show_bytes(_MAX_PATH_BYTES)} in total: {_ADVICE}")


class _Compressed(io.RawIOBase):
    """Presents an iterator of byte strings as a file, and counts the bytes that were read."""

    def __init__(self, pieces: Iterator[bytes]) -> None:
        self._pieces = filter(None, pieces)
        self._rest = memoryview(b"")
        self.count = 0

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        self._rest = self._rest or memoryview(next(self._pieces, b""))
        size = min(len(buffer), len(self._rest))
        buffer[:size] = self._rest[:size]
        self._rest = self._rest[size:]
        self.count += size
        return size


class _Decompressed:
    """The tar file inside a gzip stream. It can be read up to the position `allowed`."""

    def __init__(self, name: str, pieces: Iterator[bytes], *, is_compressed: bool) -> None:
        self._name = name
        self._compressed = _Compressed(pieces)
        self._file: io.BufferedIOBase = (
            gzip.GzipFile(fileobj=self._compressed, mode="rb") if is_compressed else io.BufferedReader(self._compressed)
        )
        self._position = 0
        self._last = b""
        self.allowed = _MAX_HEADER_BYTES

    def read(self, size: int) -> bytes:
        self._last = self._file.read(size)
        if not self._last:  # some versions of tarfile would continue to skip a missing content
            raise tarfile.ReadError("it has no proper end")
        self._position += len(self._last)
        if self._position > self.allowed:
            raise TooLarge(f"{self._name} has a header of more than {show_bytes(_MAX_HEADER_BYTES)}")
        if self._position > max(_SMALL_BYTES, _MAX_EXPANSION * self._compressed.count):
            raise TooLarge(f"{self._name} expands to more than {_MAX_EXPANSION} times its size: {_ADVICE}")
        return self._last

    def check_end(self) -> None:
        """Raises tarfile.ReadError unless the rest of the stream is only padding.

        tarfile stops silently at a damaged header, and gzip checks its CRC only at the end.
        """
        rest = self._last + self._file.read(_MAX_END_BYTES)
        if any(rest) or self._file.read(1):
            raise tarfile.ReadError("it has a damaged header, or no proper end")
