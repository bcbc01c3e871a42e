"""Lists the files of a folder and reads their bytes, also inside gzip and zip, with limits on the unpacked size."""

from __future__ import annotations

import gzip
import io
import itertools
import mmap
import re
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath
from typing import IO, Any, TypeAlias

from polyshare.toolkit.data.files import zips
from polyshare.toolkit.data.report import Refused, Unreadable

MAX_UNPACKED = 16 * 1024**3
# A file may unpack to MAX_RATIO times its size, and always to ANY_RATIO bytes.
MAX_RATIO, ANY_RATIO = 500, 128 * 1024**2
BEGINNING = 1024 * 1024  # bytes
_MAX_CONTAINER_DIRECTORY = 4 * 1024**2  # bytes; a workbook can itself come out of a much smaller archive
_CLUTTER = (".", "~$", "__MACOSX", "_SUCCESS", "Thumbs.db", "desktop.ini", "polyshare.json", "polyshare.files.gz")
# This log is hidden, but is listed: it shows that other files can be outdated.
_LOG_OF_HUDI = re.compile(r"(^|/)\.hoodie/\w[^/]*$")

Bytes: TypeAlias = bytes | bytearray | mmap.mmap


@dataclass(frozen=True)
class Source:
    """A file, or a member of an archive. `name` is its path for the user, such as data.zip/train.csv."""

    name: str
    path: Path
    member: tuple[zipfile.ZipFile, zipfile.ZipInfo] | None = None
    content: bytes | None = field(default=None, compare=False, repr=False)  # of a file in memory, which has no path
    format: str = ""  # the suffix, if the name has none

    @classmethod
    def in_memory(cls, name: str, content: bytes, suffix: str = "") -> Source:
        return cls(name, Path(), content=content, format=suffix)

    @property
    def is_on_disk(self) -> bool:
        """Whether `path` is this very file."""
        return self.member is None and self.content is None

    @property
    def suffix(self) -> str:
        """In lower case and without .gz."""
        return self.format or PurePosixPath(self.name.lower().removesuffix(".gz")).suffix

    @property
    def stem(self) -> str:
        """The name without folders and suffixes, in lower case."""
        return PurePosixPath(self.name.lower().removesuffix(".gz")).stem

    @property
    def folders(self) -> tuple[str, ...]:
        return tuple(part.removesuffix(".zip") for part in self.name.split("/")[:-1])

    def open(self) -> IO[bytes]:
        """The bytes as they are stored."""
        if self.member:
            archive, member = self.member
            if member.compress_type != zipfile.ZIP_DEFLATED:  # reading in pieces is enough to bound Deflate
                zips.check_member(archive, member)
            return archive.open(member)
        return self.path.open("rb") if self.content is None else io.BytesIO(self.content)

    @contextmanager
    def unpacked(self) -> Iterator[Any]:
        """The file, open for reading its unpacked bytes."""
        with naming(self.name), self.open() as file:
            yield gzip.GzipFile(fileobj=file) if _is_gzip(file) else file

    def chunks(self) -> Iterator[bytes]:
        """The unpacked bytes, in pieces of the size BEGINNING."""
        with naming(self.name), self.open() as file:
            unpacked = gzip.GzipFile(fileobj=file) if _is_gzip(file) else file
            size = 0
            while chunk := unpacked.read(BEGINNING):
                size += len(chunk)
                if unpacked is not file or not self.is_on_disk:
                    check_unpacked(self.name, size, file.tell())
                yield chunk

    def read(self, *, partial: bool = False) -> Bytes:
        """The unpacked bytes. A `partial` file can end early, and only its beginning is unpacked."""
        if self.is_on_disk:
            with naming(self.name), self.open() as file:
                if not _is_gzip(file) and file.read(1):
                    return mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ)
        data = bytearray()
        for chunk in itertools.islice(self.chunks(), 1 if partial else None):
            data += chunk
        return data


def find_sources(path: Path, name: str = "") -> list[Source]:
    """A file, or the files below a folder, sorted. Their names start with `name`. Archives count as folders."""
    if not path.is_dir():
        return _members(Source(name or path.name, path))
    files = [file for file in path.rglob("*") if file.is_file() and not file.is_symlink()]
    files.sort(key=lambda file: file.parts)  # Windows compares paths without their case
    inside = {one.relative_to(path).as_posix(): one for one in files}
    kept = (Source(f"{name}/{at}" if name else at, one) for at, one in inside.items() if not is_clutter(at))
    return [member for source in kept for member in _members(source)]


def of_bytes(name: str, content: bytes) -> list[Source]:
    """Like `find_sources`, for a file in memory."""
    return _members(Source.in_memory(name, content))


def is_clutter(name: str) -> bool:
    """Whether this is a hidden file or a program's bookkeeping, such as Thumbs.db or _SUCCESS."""
    name = _LOG_OF_HUDI.sub("", name) if ".hoodie/" in name else name
    return any(part.startswith(_CLUTTER) and part not in (".", "..") for part in name.split("/"))


def check_unpacked(name: str, size: int, packed: int) -> None:
    if size > min(MAX_UNPACKED, max(ANY_RATIO, MAX_RATIO * packed)):
        limit = f"{MAX_UNPACKED >> 30} GiB" if size > MAX_UNPACKED else f"{MAX_RATIO} times its size"
        raise Unreadable(f"{name} unpacks to more than {limit}, which is the limit: register the data unpacked")


def check_container(name: str, file: IO[bytes], packed: int) -> None:
    """Check an xlsx or npz file before its library opens it. `packed` is the size that limits its expansion."""
    zips.check_directory(file, _MAX_CONTAINER_DIRECTORY)
    with zipfile.ZipFile(file) as archive:
        check_unpacked(name, sum(member.file_size for member in archive.infolist()), packed)
        for member in archive.infolist():
            zips.check_member(archive, member)


@contextmanager
def naming(name: str) -> Iterator[None]:
    """Turn the errors of libraries about a damaged file into an Unreadable that has the file's name."""
    try:
        yield
    except Refused:
        raise
    except (
        OSError,
        ValueError,
        KeyError,
        EOFError,
        RuntimeError,
        SyntaxError,
        zipfile.BadZipFile,
        zlib.error,
    ) as error:
        raise Unreadable(f"{name} can't be read: {str(error)[:300]}") from error


def _is_gzip(file: IO[bytes]) -> bool:
    start = file.read(2)
    file.seek(0)
    return start == b"\x1f\x8b"


def _members(source: Source) -> list[Source]:
    if not source.name.lower().endswith(".zip"):
        return [source]
    with naming(source.name), source.open() as file:
        zips.check_directory(file)
        archive = zipfile.ZipFile(source.path if source.content is None else source.open())
    members = {one.filename.replace("\\", "/").removeprefix("./"): one for one in archive.infolist()}
    packed = source.path.stat().st_size if source.content is None else len(source.content)
    check_unpacked(source.name, sum(one.file_size for one in members.values()), packed)
    names = sorted(name for name in members if not name.endswith("/") and not is_clutter(name))
    return [Source(f"{source.name}/{name}", source.path, (archive, members[name])) for name in names]
