"""The layout of the inbox. A source of a dataset is a folder `<org>/<name>/` or a single file `<org>/<file>`."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable, Iterator
from hashlib import sha256
from tempfile import SpooledTemporaryFile
from typing import NamedTuple

import msgspec

from polyshare.disk.packs import LARGEST_FILE
from polyshare.domain import decoding
from polyshare.domain.listing import Dropped
from polyshare.operations.registration.reserve import looks_like_an_id
from polyshare.ports import Inbox, StoredObject

MARKER = "dataset.json"
SUCCESS = "_SUCCESS"
STATUS = "polyshare.status.json"
SINCE = "_polyshare/since"  # its time is the first look of a release that knows single files and _SUCCESS
_BOOKKEEPING = re.compile(  # of Spark, Hadoop, EMR and Databricks
    r"(^|/)(_temporary|__magic[^/]*|\.spark-staging-[^/]*|\.hive-staging[^/]*|\.emrfs_staging[^/]*)/"
    r"|(^|/)(_SUCCESS|\.[^/]*\.crc|_(started|committed)_[^/]*)$|(_\$folder\$|\._COPYING_)$"
)
_TEMPORARY = re.compile(r"^[._~]|(\.(_copying_|partial|part|filepart|crdownload|tmp|temp|swp)|_\.gstmp|~)$", re.I)
_EXTENSION = re.compile(r"(\.(snappy|zstd|gzip))?(\.[a-z][a-z0-9]{0,9}|\.7z)?(\.(gz|bz2|xz|zst|lz4|zip))?$")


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


class Objects:
    """The files of a source, without its marker. They can be more than fit in memory."""

    def __init__(self, source: str) -> None:
        self.source, self.count, self.size, self.large = source, 0, 0, 0
        self.folder = source[: source.rfind("/") + 1]  # paths are relative to it
        self.newest: StoredObject | None = None
        self.status: StoredObject | None = None
        self.document: StoredObject | None = None  # dataset.json
        self.skipped = 0  # bookkeeping files
        self.commits: list[str] = []  # keys of Databricks' _started_ and _committed_ files
        self._listing = sha256()
        self._lines = SpooledTemporaryFile(max_size=1024 * 1024)  # noqa: SIM115 - deleted with this object

    @property
    def is_single(self) -> bool:
        return self.source != self.folder

    @property
    def is_reserved(self) -> bool:
        """Whether it is a folder with the id of a reserved dataset as its name."""
        return not self.is_single and looks_like_an_id(self.folder.split("/")[1])

    def add(self, item: StoredObject) -> None:
        line = msgspec.json.encode(Dropped(item.key.removeprefix(self.folder), item.size, item.etag)) + b"\n"
        self._lines.write(line)
        self._listing.update(line)
        self.count, self.size = self.count + 1, self.size + item.size
        self.large += item.size > LARGEST_FILE
        if self.newest is None or item.modified > self.newest.modified:
            self.newest = item

    def __iter__(self) -> Iterator[Dropped]:
        self._lines.seek(0)
        return map(decoding.decoder(Dropped).decode, self._lines)

    def identity(self, marker: StoredObject) -> dict[str, str]:
        """The columns that identify a drop: its source, this version of its marker, and a digest of its listing."""
        listing = self._digest(marker.key, marker.etag)
        version = MarkerVersion(marker.etag, marker.modified)
        return {"prefix": self.source, "etag": str(version), "listing": listing}

    def are_files_of(self, etag: str, listing: str) -> bool:
        """Whether the drop with these columns of `identity` had the same files, whatever its marker was."""
        markers = [self.source] if self.is_single else [self.folder + MARKER, self.folder + SUCCESS]
        return any(self._digest(key, MarkerVersion.parse(etag).etag) == listing for key in markers)

    def _digest(self, marker_key: str, marker_etag: str) -> str:
        return sha256(f"{marker_key} {marker_etag} {self._listing.hexdigest()}".encode()).hexdigest()


def sources(inbox: Inbox, only: str = "") -> Iterator[tuple[StoredObject | None, Objects]]:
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
        objects = Objects(key)
        objects.add(item)
        objects.status = statuses.pop(status_key(key), None)
        yield item, objects
    for key, item in statuses.items():
        objects = Objects(key.removesuffix(f".{STATUS}"))
        objects.status = item
        yield None, objects


def completed_by(key: str) -> str | None:
    """The source that an object may complete. Other objects need no look: a folder can have millions."""
    parts = key.split("/", 2)
    if len(parts) < 2 or not all(parts) or not key.isprintable() or key.endswith(STATUS) or key == SINCE:
        return None
    if len(parts) == 2:
        return None if is_temporary(parts[1]) else key
    return f"{parts[0]}/{parts[1]}/" if parts[2] in (MARKER, SUCCESS) or looks_like_an_id(parts[1]) else None


def status_key(source: str) -> str:
    if source.endswith("/"):
        return source + STATUS
    if len(source.encode()) > 230:  # SeaweedFS allows names of 255 bytes
        source = f"{source.encode()[:200].decode(errors='ignore')}-{sha256(source.encode()).hexdigest()[:8]}"
    return f"{source}.{STATUS}"


def is_temporary(file: str) -> bool:
    """Whether a file is hidden, or has the name that a copy tool uses until it is done."""
    return _TEMPORARY.search(file) is not None


def name_of(file: str) -> str:
    """The dataset of a single file: `my-data-1` for `My Data (1).csv.gz`. It may be no valid name."""
    stem = _EXTENSION.sub("", unicodedata.normalize("NFKD", file).casefold(), count=1)
    plain = "".join(letter for letter in stem if not unicodedata.combining(letter))
    return re.sub(r"-*[^\w.-][^\w.]*", "-", plain).strip("._-")


class _Folder:
    """Collects a folder in both ways, because its marker can be listed last."""

    def __init__(self, prefix: str) -> None:
        self.prefix, self._all, self._data = prefix, Objects(prefix), Objects(prefix)
        self._success: StoredObject | None = None

    def add(self, item: StoredObject) -> None:
        path = item.key.removeprefix(self.prefix)
        if path == STATUS:
            self._all.status = self._data.status = item
        elif path == MARKER:
            self._all.document = self._data.document = item
        else:
            self._all.add(item)
            if path == SUCCESS:
                self._success = item
            elif _BOOKKEEPING.search(path):
                self._data.skipped += 1
                if path.rpartition("/")[2].startswith(("_started_", "_committed_")):
                    self._data.commits.append(item.key)
            else:
                self._data.add(item)

    def close(self) -> Iterator[tuple[StoredObject | None, Objects]]:
        """The newer marker counts. With _SUCCESS, bookkeeping files are left out."""
        document, success = self._all.document, self._success
        is_reserved = self.prefix and looks_like_an_id(self.prefix.split("/")[1])  # its announced size counts all files
        if success and not is_reserved and (document is None or success.modified > document.modified):
            yield success, self._data
        elif self.prefix:
            yield document, self._all
