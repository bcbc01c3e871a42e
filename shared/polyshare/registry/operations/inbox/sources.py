"""The layout of the inbox. A source of a dataset is a folder `<org>/<name>/` or a single file `<org>/<file>`.

A folder is complete when it has a *marker*: dataset.json, or Spark's _SUCCESS. A *drop* is one upload of a marker, with
the files that the source had then.
"""

from __future__ import annotations

import math
import re
import unicodedata
from collections.abc import Iterable, Iterator
from hashlib import sha256
from tempfile import SpooledTemporaryFile
from typing import Any, Generic, NamedTuple, TypeVar

import msgspec

from polyshare.core.api import Request
from polyshare.core.disk.packs import LARGEST_FILE
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Visibility
from polyshare.core.domain.listing import Dropped
from polyshare.core.domain.portable_paths import portable_path
from polyshare.core.domain.selection import is_half_written, is_left_out
from polyshare.registry.operations.registration.reserve import looks_like_an_id
from polyshare.registry.ports import Inbox, StoredObject

MARKER = "dataset.json"
SUCCESS = "_SUCCESS"
STATUS = "polyshare.status.json"
QUIET_STATUS = f"_{STATUS}"  # loaders of Parquet and ORC folders skip this name, but fail on STATUS
SINCE = "_polyshare/since"  # written at the first scan; older single files and _SUCCESS don't count
LARGEST_DOCUMENT = 256 * 1024  # bytes of dataset.json, and of a status file
_BOOKKEEPING = re.compile(  # of Spark, Hadoop, EMR and Databricks
    r"(^|/)(_temporary|__magic[^/]*|\.spark-staging-[^/]*|\.hive-staging[^/]*|\.emrfs_staging[^/]*)/"
    r"|(^|/)(_SUCCESS|\.[^/]*\.crc|_(started|committed)_[^/]*)$|(_\$folder\$|\._COPYING_)$"
)
_TEMPORARY = re.compile(r"^[._~]|\.(part|temp)$", re.IGNORECASE)  # for single files only
_COLUMNAR = (".parquet", ".orc")
_EXTENSION = re.compile(r"(\.(snappy|zstd|gzip))?(\.[a-z][a-z0-9]{0,9}|\.7z)?(\.(gz|bz2|xz|zst|lz4|zip))?$")
T = TypeVar("T")


class Drop(Request):
    """The body of dataset.json."""

    metadata: dict[str, Any] = {}
    visibility: Visibility | None = None


class MarkerVersion(NamedTuple):
    """One upload of a marker, as the column `etag` of `inbox_drops` stores it."""

    etag: str
    uploaded: float

    def __str__(self) -> str:
        return f"{self.etag}@{self.uploaded}"

    @classmethod
    def parse(cls, stored: str) -> MarkerVersion:
        etag, _, uploaded = stored.rpartition("@")
        return cls(etag, float(uploaded))


class SourceObjects:
    """The files that a source had when its marker was written. They can be more than fit in memory."""

    def __init__(self, source: str) -> None:
        self.source, self.count, self.size, self.large = source, 0, 0, 0
        self.folder = source[: source.rfind("/") + 1]  # paths are relative to it
        self.newest: StoredObject | None = None
        self.statuses: list[StoredObject] = []
        self.document: StoredObject | None = None  # dataset.json
        self.skipped = 0  # bookkeeping files
        self.commits: list[str] = []  # keys of Databricks' _started_ and _committed_ files
        self.left_out: _Spool[Dropped] = _Spool(Dropped)  # hidden and half-written files
        self.later: _Spool[Dropped] = _Spool(Dropped)  # files that were uploaded after the marker
        self._has_columnar_file = False
        self._listing = sha256()
        self._files = _Spool(Dropped)

    @property
    def is_single(self) -> bool:
        return self.source != self.folder

    @property
    def is_reserved(self) -> bool:
        """Whether it is a folder with the id of a reserved dataset as its name."""
        return not self.is_single and looks_like_an_id(self.folder.split("/")[1])

    @property
    def status_keys(self) -> list[str]:
        """The keys of the source's status: the existing ones, or else one that disturbs no loader of the folder."""
        if self.statuses:
            return [status.key for status in self.statuses]
        is_table = self._has_columnar_file and not self.is_single and self.document is None
        return [self.folder + QUIET_STATUS if is_table else status_key(self.source)]

    def add(self, item: StoredObject) -> None:
        file = dropped(self.folder, item)
        self._listing.update(msgspec.json.encode(file) + b"\n")
        if self._is_left_out(file):
            self.left_out.append(file)
            return
        self._files.append(file)
        self.count, self.size = self.count + 1, self.size + item.size
        self.large += item.size > LARGEST_FILE
        self._has_columnar_file |= item.key.endswith(_COLUMNAR)
        if self.newest is None or item.modified > self.newest.modified:
            self.newest = item

    def add_later(self, item: StoredObject) -> None:
        file = dropped(self.folder, item)
        if not self._is_left_out(file):
            self.later.append(file)
            self._has_columnar_file |= item.key.endswith(_COLUMNAR)

    def __iter__(self) -> Iterator[Dropped]:
        """The files of its dataset."""
        for file in self._files:
            path = portable_path(file.path)
            yield file if path == file.path else msgspec.structs.replace(file, renamed=path)

    def identity(self, marker: StoredObject) -> dict[str, str]:
        """The columns that identify a drop: its source, this version of its marker, and a digest of its listing."""
        listing = self._digest(marker.key, marker.etag)
        version = MarkerVersion(marker.etag, marker.modified)
        return {"prefix": self.source, "etag": str(version), "listing": listing}

    def are_files_of(self, etag: str, listing: str) -> bool:
        """Whether the drop with these columns of `identity` had the same files, whatever its marker was."""
        markers = [self.source] if self.is_single else [self.folder + MARKER, self.folder + SUCCESS]
        return any(self._digest(key, MarkerVersion.parse(etag).etag) == listing for key in markers)

    def _is_left_out(self, file: Dropped) -> bool:
        """Whether a hidden or half-written file is skipped.

        A reserved dataset keeps it, because its announced size counts all files.
        """
        return is_left_out(file.path) and not self.is_single and not self.is_reserved

    def _digest(self, marker_key: str, marker_etag: str) -> str:
        return sha256(f"{marker_key} {marker_etag} {self._listing.hexdigest()}".encode()).hexdigest()


def sources(inbox: Inbox, only: str = "") -> Iterator[tuple[StoredObject | None, SourceObjects]]:
    """Each source, or only one, with its marker if it has one. A single file is its own marker.

    A status file whose single file is gone is a source without files.
    """
    singles: dict[str, StoredObject] = {}
    folder = _Folder("")
    is_single = only and not only.endswith("/")
    if is_single:
        items: Iterable[StoredObject] = filter(None, map(inbox.find, (only, status_key(only))))
    else:
        items = inbox.list(only)
    for item in items:
        parts = item.key.split("/")
        if item.key == SINCE or (not item.size and item.key.endswith("/")):  # S3 consoles create those for folders
            continue
        if len(parts) < 3:
            if parts[-1] and not item.key.endswith("_$folder$"):
                singles[item.key] = item
            continue
        here = f"{parts[0]}/{parts[1]}/"
        if here != folder.prefix:
            yield from folder.close()
            folder = _Folder(here)
        folder.add(item)
    yield from folder.close()
    statuses = {key: singles.pop(key) for key in list(singles) if key.endswith(f".{STATUS}")}
    for key, item in singles.items():
        objects = SourceObjects(key)
        objects.add(item)
        if status := statuses.pop(status_key(key), None):
            objects.statuses.append(status)
        yield item, objects
    for key, item in statuses.items():
        objects = SourceObjects(key.removesuffix(f".{STATUS}"))
        objects.statuses.append(item)
        yield None, objects


def dropped(folder: str, item: StoredObject) -> Dropped:
    """An object as a file of its folder."""
    return Dropped(item.key.removeprefix(folder), item.size, item.etag)


def completed_by(key: str) -> str | None:
    """The source that an object may complete, or None. Other objects need no scan, and a folder can have millions."""
    parts = key.split("/", 2)
    if len(parts) < 2 or not all(parts) or not key.isprintable() or key.endswith(STATUS) or key == SINCE:
        return None
    if len(parts) == 2:
        return None if is_temporary(parts[1]) else key
    return f"{parts[0]}/{parts[1]}/" if parts[2] in (MARKER, SUCCESS) or looks_like_an_id(parts[1]) else None


def status_key(source: str) -> str:
    """The usual key of a source's status."""
    if source.endswith("/"):
        return source + STATUS
    if len(source.encode()) > 230:  # SeaweedFS allows names of 255 bytes
        source = f"{source.encode()[:200].decode(errors='ignore')}-{sha256(source.encode()).hexdigest()[:8]}"
    return f"{source}.{STATUS}"


def status_keys(source: str) -> list[str]:
    """All keys that a source's status can have."""
    return [status_key(source), source + QUIET_STATUS] if source.endswith("/") else [status_key(source)]


def is_temporary(file: str) -> bool:
    """Whether a file is hidden, or has the name that a copy tool uses until it is done."""
    return _TEMPORARY.search(file) is not None or is_half_written(file)


def name_of(file: str) -> str:
    """The dataset of a single file: `my-data-1` for `My Data (1).csv.gz`. It may be no valid name."""
    stem = _EXTENSION.sub("", unicodedata.normalize("NFKD", file).casefold(), count=1)
    plain = "".join(letter for letter in stem if not unicodedata.combining(letter))
    return re.sub(r"-*[^\w.-][^\w.]*", "-", plain).strip("._-")


class _Folder:
    """Collects a folder's objects. Its marker decides which of them count, and can be listed last."""

    def __init__(self, prefix: str) -> None:
        self.prefix, self._objects, self._items = prefix, SourceObjects(prefix), _Spool(StoredObject)
        self._success: StoredObject | None = None

    def add(self, item: StoredObject) -> None:
        path = item.key.removeprefix(self.prefix)
        if path in (STATUS, QUIET_STATUS):
            self._objects.statuses.append(item)
        elif path == MARKER:
            self._objects.document = item
        else:
            self._items.append(item)
            if path == SUCCESS:
                self._success = item

    def close(self) -> Iterator[tuple[StoredObject | None, SourceObjects]]:
        """Yield the folder's marker and objects. If the marker is _SUCCESS, Spark's bookkeeping files are left out."""
        if not self.prefix:
            return
        marker, objects = self._marker(), self._objects
        written = math.inf if marker is None else marker.modified
        is_from_spark = marker is not None and marker is self._success
        for item in self._items:
            path = item.key.removeprefix(self.prefix)
            if is_from_spark and _BOOKKEEPING.search(path):
                objects.skipped += path != SUCCESS
                if path.rpartition("/")[2].startswith(("_started_", "_committed_")):
                    objects.commits.append(item.key)
            elif item.modified > written:
                objects.add_later(item)
            else:
                objects.add(item)
        yield marker, objects

    def _marker(self) -> StoredObject | None:
        """The newer of the two markers.

        In a reserved dataset, _SUCCESS is an ordinary file: the announced size counts it.
        """
        document, success = self._objects.document, self._success
        if success is None or self._objects.is_reserved:
            return document
        return success if document is None or success.modified > document.modified else document


class _Spool(Generic[T]):
    """A list that moves to the disk when it grows. Read it only after the last `append`."""

    def __init__(self, kind: type[T]) -> None:
        self._kind, self._count = kind, 0
        self._lines = SpooledTemporaryFile(max_size=1024 * 1024)  # noqa: SIM115 - deleted with this object

    def append(self, item: T) -> None:
        self._lines.write(msgspec.json.encode(item) + b"\n")
        self._count += 1

    def __len__(self) -> int:
        return self._count

    def __iter__(self) -> Iterator[T]:
        self._lines.seek(0)
        return map(decoding.decoder(self._kind).decode, self._lines)
