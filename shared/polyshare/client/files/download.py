"""Download an asset's files in parallel. Each part is verified as it streams; complete files move into place.

Incomplete files are in `<folder>/.polyshare-partial/`. A resumed download hashes the parts there and keeps valid ones.
"""

from __future__ import annotations

import hashlib
import json
import os
import shutil
import tempfile
import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from functools import partial
from itertools import groupby
from pathlib import Path
from typing import BinaryIO

import msgspec

from polyshare.api import AskDownloadUrls, AssetDocument, DownloadUrl, DownloadUrls
from polyshare.client.endpoint import Endpoint, segment
from polyshare.client.files.transfers import STREAMS, Transfers, batches
from polyshare.domain import decoding
from polyshare.domain.hashing import part_range
from polyshare.domain.listing import Contents, Listed, Listing, write
from polyshare.domain.manifest import LIST, Entry, pack_path
from polyshare.errors import Conflict, Erased, Invalid, Mismatch, Unavailable
from polyshare.transport.hashing import sha256_files
from polyshare.transport.packs import runs
from polyshare.transport.progress import Progress, with_progress
from polyshare.transport.transfer import Expired, expected_parts, get_part
from polyshare.verify.document import DOCUMENT, PARTIAL, check_listing, content_of, files_of, manifest_of, only

_MAX_URLS = 500
_MAX_BYTES = 256 * 1024 * 1024
_AT_ONCE = 8 * 1024 * 1024  # bytes of packs for one request for URLs
_PATIENCE = 30.0
_OPEN = os.O_RDWR | os.O_CREAT | getattr(os, "O_NOFOLLOW", 0) | getattr(os, "O_BINARY", 0)  # Windows has the last only


@dataclass(frozen=True, slots=True)
class Fetched:
    """The files in the folder. `kept` of them existed before."""

    folder: Path
    files: int
    bytes: int
    kept: int
    revoked_sources: tuple[str, ...] = ()  # such as "dataset acme/digits@1"
    document: AssetDocument | None = field(default=None, compare=False, repr=False)  # as checked against the ledger


def fetch(
    endpoint: Endpoint,
    document: AssetDocument,
    folder: Path,
    paths: Sequence[str] = (),
    *,
    part: str,
    force: bool,
    progress: Progress,
) -> Fetched:
    """Download an asset's files, or those at `paths`, and save its document beside them.

    Raises Conflict before the download if it would overwrite other files, unless `force`.
    """
    if document.erased:
        raise Erased(f"the files of {document.id} were erased; for its record, run polyshare show {document.id}")
    if not files_of(document, part):
        raise Conflict(_nothing(document, part))
    listing = open_listing(endpoint, document, part)
    files = list(listing)
    if paths:
        chosen = choose(listing, paths)
        files = [file for file in files if file.path in chosen]
        if part == "main":
            document = _proving(document, listing, chosen, folder)
    folder.mkdir(parents=True, exist_ok=True)
    _check_owner(folder, document, force)
    kept = _kept(folder, files, force, progress)
    wanted = [file for file in files if file.path not in kept]
    size, free = sum(file.size for file in wanted), shutil.disk_usage(folder).free + _used(folder / PARTIAL)
    if size > free:
        raise Unavailable(f"{folder} needs {size:,} bytes but has {free:,} free: make room")
    _Fetch(endpoint, document.id, part, folder, progress).run(wanted)
    if part == "main":
        if any(file.path == LIST for file in files_of(document)):
            with (folder / LIST).open("wb") as target:
                write(listing, target)
        _write(folder / DOCUMENT, msgspec.json.format(msgspec.json.encode(document), indent=2) + b"\n")
    shutil.rmtree(folder / PARTIAL, ignore_errors=True)
    return Fetched(folder, len(files), sum(file.size for file in files), len(kept))


def _used(partial: Path) -> int:
    """The bytes on disk that an interrupted download occupies. Its files are sparse."""
    found = [file.stat() for file in partial.iterdir()] if partial.is_dir() else []
    return 512 * sum(getattr(status, "st_blocks", status.st_size // 512) for status in found)


def open_listing(endpoint: Endpoint, document: AssetDocument, part: str = "main") -> Listing:
    """The files of an asset, checked against its document. A long list is downloaded first. Raises Mismatch."""
    manifest = manifest_of(files_of(document, part))
    listed = next((entry for entry in manifest.entries if entry.path == LIST), None)
    if listed is None:
        return Listing.of(manifest)
    file = tempfile.TemporaryFile(prefix="polyshare-", buffering=0)  # noqa: SIM115 - the list reads it
    (signed,) = ask_urls(endpoint, document.id, [LIST], part)
    parts = expected_parts(listed.digest, [bytes.fromhex(one) for one in signed.parts])
    for number, sha256 in enumerate(parts, 1):
        get_part(endpoint.connections, signed.url, signed.headers, file, listed.size, number, sha256, LIST)
    listing = Listing.read(file)
    if part == "main":
        check_listing(document, listing)
    else:  # the root of a source covers the list itself
        Contents.of(manifest, listing)
    return listing


def ask_urls(endpoint: Endpoint, asset: str, paths: list[str], part: str = "main") -> list[DownloadUrl]:
    """Signed URLs of files or packs."""
    body = AskDownloadUrls(paths=paths, part=part)
    answer = endpoint.call("POST", "fetch_asset", segment(asset) + "/urls", DownloadUrls, body, patience=_PATIENCE)
    if len(answer.urls) != len(paths):
        raise Unavailable(f"fetch_asset answered {len(answer.urls)} URLs for {len(paths)} files")
    return answer.urls


def choose(listing: Listing, wanted: Sequence[str]) -> set[str]:
    """The paths of the wanted files, folders and patterns. Raises Invalid naming those that match no file."""

    def matches(path: str, one: str) -> bool:
        return path == one or path.startswith(one.rstrip("/") + "/") or fnmatchcase(path, one)

    chosen = {file.path for file in listing if any(matches(file.path, one) for one in wanted)}
    missing = [one for one in wanted if not any(matches(path, one) for path in chosen)]
    if missing:
        raise Invalid(f"no file matches {', '.join(map(repr, missing[:10]))}")
    return chosen


def _proving(document: AssetDocument, listing: Listing, chosen: set[str], folder: Path) -> AssetDocument:
    """A document that proves only the chosen files, and those that the folder's document proves already."""
    try:
        before = decoding.decode((folder / DOCUMENT).read_bytes(), AssetDocument)
    except (OSError, msgspec.MsgspecError, UnicodeError, RecursionError):
        before = None
    content = content_of(before) if before is not None and before.id == document.id else None
    if content is not None and content.total is None:
        return document
    proven = {file.path for file in content.files} if content is not None else set()
    return only(document, listing, (chosen | proven).__contains__)


class _Fetch:
    def __init__(self, endpoint: Endpoint, asset: str, part: str, folder: Path, progress: Progress) -> None:
        self.endpoint, self.asset, self.part, self.folder, self.progress = endpoint, asset, part, folder, progress
        self.partial = folder / PARTIAL
        self.unpacking = threading.Semaphore(3)  # more threads would only wait for each other

    def run(self, wanted: Sequence[Listed]) -> None:
        self.progress.begin("fetching", sum(file.size for file in wanted))
        if wanted:
            self.partial.mkdir(exist_ok=True)
        for folder in dict.fromkeys(file.path.rpartition("/")[0] for file in wanted):
            _make_folder(self.folder, self.folder / folder)
        alone = [file.entry for file in wanted if file.pack is None]
        by_pack = groupby((file for file in wanted if file.pack is not None), lambda file: file.pack or 0)
        packs = ((pack_path(number), list(files)) for number, files in by_pack)
        with Transfers(self.endpoint.connections) as transfers:
            for some in batches(packs, _weigh, max_items=_MAX_URLS, max_weight=_AT_ONCE):
                transfers.submit(partial(self.unpack, some))
                transfers.drain(2 * STREAMS)
            for batch in batches(alone, lambda entry: entry.size, max_items=_MAX_URLS, max_weight=_MAX_BYTES):
                for entry, signed in zip(batch, self.ask([entry.path for entry in batch]), strict=True):
                    file = _File(self, entry, self.folder / entry.path, signed)
                    for part in range(1, entry.digest.parts + 1):
                        transfers.submit(file.download(part))
                transfers.drain(2 * STREAMS)
        self.progress.end()

    def unpack(self, packs: Sequence[tuple[str, list[Listed]]]) -> None:
        """Download some or all files of each pack."""
        temporary = f"{self.partial}/pack-{threading.get_ident()}"
        with open(f"{temporary}.tar", "w+b", buffering=0) as target:
            for (pack, files), signed in zip(packs, self.ask([pack for pack, _ in packs]), strict=True):
                for start, length, run in runs((file.offset, file.size, file) for file in files):
                    if length:  # HTTP has no empty ranges
                        self.receive(target, pack, signed, start, length)
                    with self.unpacking:
                        for position, file in run:
                            target.seek(position)
                            data = target.read(file.size)
                            if hashlib.sha256(data).hexdigest() != file.sha256:
                                raise Mismatch(f"the store sent wrong bytes for {file.path}")
                            _write_small(temporary, data)
                            os.replace(temporary, f"{self.folder}/{file.path}")
                            self.progress.advance(file.size)

    def receive(self, target: BinaryIO, pack: str, signed: DownloadUrl, start: int, length: int) -> None:
        """Download a range of a pack to the beginning of `target`."""
        for attempt in range(3):
            try:
                connections, headers = self.endpoint.connections, signed.headers
                get_part(connections, signed.url, headers, target, length, 1, None, pack, offset=start)
                return
            except Expired:
                if attempt == 2:
                    raise
                (signed,) = self.ask([pack])

    def ask(self, paths: list[str]) -> list[DownloadUrl]:
        return ask_urls(self.endpoint, self.asset, paths, self.part)


def _weigh(pack: tuple[str, list[Listed]]) -> int:
    return sum(file.size for file in pack[1])


class _File:
    """A file being downloaded. Parts arrive in any order; the last one moves the file into place."""

    def __init__(self, fetch: _Fetch, entry: Entry, target: Path, signed: DownloadUrl) -> None:
        self.fetch, self.entry, self.target, self.signed = fetch, entry, target, signed
        self.expected = expected_parts(entry.digest, [bytes.fromhex(part) for part in signed.parts])
        name = hashlib.sha256(f"{entry.digest}/{entry.size}/{entry.path}".encode()).hexdigest()[:32]
        self.partial = fetch.partial / name
        self.begun = self.partial.exists()
        self.lock = threading.Lock()
        self.there: set[int] = set()  # parts on disk
        self.whole, self.hashed, self.hashing = hashlib.sha256(), 0, False  # the first `hashed` parts

    def download(self, number: int) -> Callable[[], None]:
        def download() -> None:
            sha256 = self.expected[number - 1]
            with open(os.open(self.partial, _OPEN, 0o666), "r+b", buffering=0) as file:
                if self.begun and _is_valid(file, self.entry.size, number, sha256):
                    self.fetch.progress.advance(part_range(self.entry.size, number)[1])
                else:
                    self.receive(file, number, sha256)
            if self.add(number):
                if self.entry.digest.parts > 1 and self.whole.digest() != self.entry.digest.sha256:
                    self.partial.unlink()
                    raise Mismatch(f"{self.entry.path} does not have its registered SHA-256: tell its owner")
                os.truncate(self.partial, self.entry.size)
                self.partial.replace(self.target)

        return download

    def add(self, number: int) -> bool:
        """Note that a part is on disk, and hash the parts in order; returns whether that was the last one."""
        with self.lock:
            self.there.add(number)
            if self.hashing:
                return False
            self.hashing = True
        while True:
            with self.lock:
                if self.hashed + 1 not in self.there:
                    self.hashing = False
                    return self.hashed == self.entry.digest.parts
            if self.entry.digest.parts > 1:
                with self.partial.open("rb", buffering=0) as file:
                    hash_part(file, self.entry.size, self.hashed + 1, self.whole)
            self.hashed += 1

    def receive(self, file: BinaryIO, number: int, sha256: bytes) -> None:
        for attempt in range(3):
            try:
                get_part(
                    self.fetch.endpoint.connections,
                    self.signed.url,
                    self.signed.headers,
                    file,
                    self.entry.size,
                    number,
                    sha256,
                    self.entry.path,
                    self.fetch.progress.advance,
                )
                return
            except Expired:
                if attempt == 2:
                    raise
                self.signed = self.fetch.ask([self.entry.path])[0]


def _is_valid(file: BinaryIO, size: int, number: int, sha256: bytes) -> bool:
    """Check a part that was left by an earlier download."""
    state = hashlib.sha256()
    hash_part(file, size, number, state)
    return state.digest() == sha256


def hash_part(file: BinaryIO, size: int, number: int, state: hashlib._Hash) -> None:
    """Add a part of a file to a hash."""
    start, length = part_range(size, number)
    file.seek(start)
    while length and (block := file.read(min(length, 1024 * 1024))):
        state.update(block)
        length -= len(block)


def _kept(folder: Path, files: Sequence[Listed], force: bool, progress: Progress) -> set[str]:
    """Paths of files that exist and are valid. Raises Conflict if others would be overwritten, unless `force`."""
    there = [file for file in files if os.path.lexists(folder / file.path)] if any(folder.iterdir()) else []
    regular = [one for one in there if (folder / one.path).is_file() and not (folder / one.path).is_symlink()]
    candidates = [file for file in regular if (folder / file.path).stat().st_size == file.size]
    paths, sizes = (str(folder / file.path) for file in candidates), (file.size for file in candidates)
    hashed = with_progress(sha256_files, paths, sizes, progress, "checking existing files")
    same = {file.path for file, sha256 in zip(candidates, hashed, strict=True) if file.sha256 == sha256.hex()}
    other = [file.path for file in there if file.path not in same]
    if other and not force:
        shown = ", ".join(other[:3]) + (", …" if len(other) > 3 else "")
        raise Conflict(
            f"{folder} has different files at {shown}: choose another folder (-o), or overwrite them (--force)"
        )
    return same


def _check_owner(folder: Path, document: AssetDocument, force: bool) -> None:
    try:
        other = json.loads((folder / DOCUMENT).read_bytes())["id"]
    except (OSError, ValueError, KeyError, TypeError):
        return
    if other != document.id and not force:
        raise Conflict(f"{folder} contains asset {other}: choose another folder (-o), or overwrite it (--force)")


def _make_folder(root: Path, folder: Path) -> None:
    """Create a folder below root. Raises Conflict if a symbolic link leads out of root."""
    if not folder.resolve().is_relative_to(root.resolve()):
        raise Conflict(f"{folder} is outside {root} because of a symbolic link: choose another folder (-o)")
    folder.mkdir(parents=True, exist_ok=True)


def _nothing(document: AssetDocument, part: str) -> str:
    if part != "main":
        return f"{document.id} has no {part} files"
    if document.state == "failed":
        report = f"; its report: polyshare fetch {document.id} --part report" if document.report else ""
        return f"{document.id} has no files because its job failed: {document.reason}{report}"
    return f"{document.id} has no files yet, it is {document.state}: polyshare status {document.id} --follow"


def _write_small(path: str, data: bytes) -> None:
    """Like Path.write_bytes, in half the time: there can be millions of files."""
    file = os.open(path, _OPEN | os.O_TRUNC, 0o666)
    try:
        while data:
            data = data[os.write(file, data) :]
    finally:
        os.close(file)


def _write(path: Path, data: bytes) -> None:
    temporary = path.with_name(f".{path.name}.{os.getpid()}")
    temporary.write_bytes(data)
    temporary.replace(path)
