"""Bring a folder to a version of an asset: download what it lacks, and remove what only another version had."""

from __future__ import annotations

import os
import shutil
from collections.abc import Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from pathlib import Path

from polyshare.api import AssetDocument
from polyshare.client.endpoint import Endpoint
from polyshare.client.files import working_copy
from polyshare.client.files.cache import Cache
from polyshare.client.files.download import Download, open_listing
from polyshare.client.files.lock import locked
from polyshare.domain.listing import Listed, Listing, write
from polyshare.domain.selection import few
from polyshare.errors import Conflict, Erased, Invalid, Unavailable
from polyshare.transport.progress import Progress
from polyshare.verify.document import content_of, files_of, only


@dataclass(frozen=True, slots=True)
class Fetched:
    """The files in the folder. `kept` of them existed before, and `removed` others were of another version."""

    folder: Path
    files: int
    bytes: int
    kept: int
    revoked_sources: tuple[str, ...] = ()  # such as "dataset acme/digits@1"
    document: AssetDocument | None = field(default=None, compare=False, repr=False)  # as checked against the ledger
    removed: int = 0


def fetch(
    endpoint: Endpoint,
    document: AssetDocument,
    folder: Path,
    paths: Sequence[str] = (),
    *,
    part: str,
    force: bool,
    progress: Progress,
    cache: Cache | None = None,
) -> Fetched:
    """Download an asset's files, or those at `paths`, and save its document beside them.

    Raises Conflict before any change if it would overwrite the user's files, unless `force`.
    """
    if document.erased:
        raise Erased(f"the files of {document.id} were erased; for its record, run polyshare show {document.id}")
    if not files_of(document, part):
        raise Conflict(_nothing(document, part))
    listing = open_listing(endpoint, document, part, cache)
    chosen = choose(listing, paths) if paths else None
    with locked(folder, progress) as partial:
        before, earlier = working_copy.read(folder), list[Listed]()
        if part == "main" and before and working_copy.is_version(before, document):
            earlier = working_copy.earlier_files(folder, before, document, partial)
        elif not force:
            working_copy.check_owner(folder, document)
        if chosen is not None:  # a folder never mixes versions
            chosen |= {file.path for file in earlier if os.path.lexists(folder / file.path)}
        files = [file for file in listing if chosen is None or file.path in chosen]
        update = working_copy.Update.plan(folder, files, earlier, force, progress)
        size = sum(file.size for file in files if file.path not in update.kept)
        if size > (free := shutil.disk_usage(folder).free + _used(partial)):
            raise Unavailable(f"{folder} needs {size:,} bytes but has {free:,} free: make room")
        if earlier:
            with (partial / f"{working_copy.BEGUN}{document.id}").open("wb") as begun:
                write(files, begun)
        renamed = Cache(partial / "renamed")
        update.remove(files, renamed.folder)
        wanted = [file for file in files if file.path not in update.kept]
        _make_folders(folder, wanted)
        for copies in filter(None, (renamed, cache)):
            if copies.folder.is_dir():
                wanted = [file for file in wanted if not _copy(copies, file, folder, partial)]
        Download(endpoint, document.id, part, folder, partial, progress).run(wanted)
        if cache and cache.make_room(sum(file.size for file in wanted)):
            for file in wanted:
                with (folder / file.path).open("rb") as source:
                    cache.add(file.sha256, source)
        if part == "main":
            proving = document if chosen is None else _proving(document, listing, chosen, before)
            working_copy.save(folder, proving, listing, partial)
    if update.edited:
        progress.note(f"not in this version, but kept because you changed them: {few(update.edited)}")
    size = sum(file.size for file in files)
    return Fetched(folder, len(files), size, len(update.kept), removed=len(update.obsolete))


def choose(listing: Listing, wanted: Sequence[str]) -> set[str]:
    """The paths of the wanted files, folders and patterns. Raises Invalid naming those that match no file."""

    def matches(path: str, one: str) -> bool:
        return path == one or path.startswith(one.rstrip("/") + "/") or fnmatchcase(path, one)

    chosen = {file.path for file in listing if any(matches(file.path, one) for one in wanted)}
    missing = [one for one in wanted if not any(matches(path, one) for path in chosen)]
    if missing:
        raise Invalid(f"no file matches {', '.join(map(repr, missing[:10]))}")
    return chosen


def _proving(
    document: AssetDocument, listing: Listing, chosen: set[str], before: AssetDocument | None
) -> AssetDocument:
    """A document that proves only the chosen files, and those that the folder's document proves already."""
    content = content_of(before) if before is not None and before.id == document.id else None
    if content is not None and content.total is None:
        return document
    proven = {file.path for file in content.files} if content is not None else set()
    return only(document, listing, (chosen | proven).__contains__)


def _copy(copies: Cache, file: Listed, folder: Path, partial: Path) -> bool:
    """Take a file from local copies, if they have it."""
    if not copies.has(file.sha256):
        return False
    temporary = partial / f"copy-{os.urandom(4).hex()}"
    with temporary.open("wb") as target:
        is_copied = copies.copy(file.sha256, target)
    if is_copied:
        temporary.replace(folder / file.path)
    return is_copied


def _make_folders(root: Path, files: Sequence[Listed]) -> None:
    """Create the files' folders below root. Raises Conflict if a symbolic link leads out of it."""
    for name in dict.fromkeys(file.path.rpartition("/")[0] for file in files):
        if not (root / name).resolve().is_relative_to(root.resolve()):
            raise Conflict(f"{root / name} is outside {root} because of a symbolic link: choose another folder (-o)")
        (root / name).mkdir(parents=True, exist_ok=True)


def _used(partial: Path) -> int:
    """The bytes on disk that an interrupted download occupies. Its files are sparse."""
    found = [file.stat() for file in partial.iterdir()]
    return 512 * sum(getattr(status, "st_blocks", status.st_size // 512) for status in found)


def _nothing(document: AssetDocument, part: str) -> str:
    if part != "main":
        return f"{document.id} has no {part} files"
    if document.state == "failed":
        report = f"; its report: polyshare fetch {document.id} --part report" if document.report else ""
        return f"{document.id} has no files because its job failed: {document.reason}{report}"
    return f"{document.id} has no files yet, it is {document.state}: polyshare status {document.id} --follow"
