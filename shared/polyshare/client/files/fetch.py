"""Updates a folder to a version of an asset, without destroying any file that the registry can't supply again.

All changes are planned first. New files are downloaded beside the old ones, and move into place after a last check.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from polyshare.client.calls.cache import Cache
from polyshare.client.calls.endpoint import Endpoint
from polyshare.client.files import working_copy
from polyshare.client.files.download import Download, StoredPart, open_listing, staged
from polyshare.client.files.lock import locked
from polyshare.client.files.supply import Supply
from polyshare.client.files.survey import FoundFile, has, survey
from polyshare.client.files.update import Update
from polyshare.core.api import AssetDocument
from polyshare.core.disk.hashing import sha256_files
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.listing import FileList, ListedFile
from polyshare.core.domain.selection import few, is_chosen
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Conflict, Erased, Invalid, Mismatch, Unavailable
from polyshare.verify.document import DOCUMENT, PARTIAL, content_of, only


@dataclass(frozen=True, slots=True)
class Fetched:
    """The files in the folder. `kept` of them existed before, and `removed` others were of another version.

    `replaced` has the paths that `force` overwrote, and whose content the registry can't bring back.
    """

    folder: Path
    files: int
    bytes: int
    kept: int
    revoked_sources: tuple[str, ...] = ()  # such as "dataset acme/digits@1"
    document: AssetDocument | None = field(default=None, compare=False, repr=False)  # as checked against the ledger
    removed: int = 0
    replaced: tuple[str, ...] = ()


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
    trust_root: TrustRoot | None = None,
    renew_proof: bool = False,
    last_check: Callable[[], None] | None = None,
) -> Fetched:
    """Download an asset's files, or those at `paths`, and save its document beside them.

    Raises Conflict before any change if it would overwrite what the registry can't bring back, unless `force`. With
    `renew_proof`, it saves the document even if only the time of its proof is new. `last_check` runs after the
    download, and before any file moves into place.
    """
    if document.erased:
        raise Erased(f"the files of {document.id} were erased; for its record, run polyshare show {document.id}")
    listing = open_listing(endpoint, document, part, cache)
    if next(iter(listing), None) is None:
        raise Conflict(_nothing(document, part))
    chosen = choose_files(listing, paths) if paths else None
    job = _Fetch(endpoint, document, listing, folder, part, force, progress, cache, trust_root, renew_proof)
    if fetched := job.without_writing(chosen):
        return fetched
    with locked(folder, progress) as partial:
        return job.update(chosen, partial, last_check)


@dataclass(slots=True)
class _Fetch:
    endpoint: Endpoint
    document: AssetDocument
    listing: FileList
    folder: Path
    part: str
    force: bool
    progress: Progress
    cache: Cache | None
    trust_root: TrustRoot | None
    renew_proof: bool
    found: Mapping[str, FoundFile] = field(default_factory=dict)  # from the last scan, so that no file is read twice

    def without_writing(self, chosen: set[str] | None) -> Fetched | None:
        """The result if the folder is already up to date, or else None. It takes no lock, which would be a write."""
        is_writable = os.access(self.folder, os.W_OK)
        if not self.folder.is_dir() or (is_writable and os.path.lexists(self.folder / PARTIAL)):
            return None
        before = working_copy.read(self.folder)
        is_fetched = before.id == self.document.id if before else self.part != "main"
        if not is_fetched:
            return None
        has_news = self._document_to_save(chosen) is not None
        if has_news and is_writable:
            return None
        wanted = self._wanted(chosen)
        with suppress(FileNotFoundError, Mismatch):  # another fetch has begun
            self.found = survey(self.folder, wanted, self.progress)
        if not all(has(self.found, file) for file in wanted):
            return None
        if has_news:
            self.progress.note(f"the files are up to date, but {DOCUMENT} is not: {self.folder} is read-only")
        return Fetched(self.folder, len(wanted), sum(file.size for file in wanted), len(wanted))

    def update(self, chosen: set[str] | None, partial: Path, last_check: Callable[[], None] | None) -> Fetched:
        earlier = working_copy.earlier_files(self.folder, self.document, partial) if self.part == "main" else []
        old = [file for _, file in earlier]
        if chosen is not None:  # a folder never mixes versions
            chosen = chosen | {file.path for file in old if os.path.lexists(self.folder / file.path)}
        wanted, saved = self._wanted(chosen), self._document_to_save(chosen)
        self.found = survey(self.folder, [*wanted, *old], self.progress, self.found)
        supply = Supply(self.endpoint, earlier, self.found, wanted)

        self._check_documents(saved, supply)
        if claimed := supply.claimed():
            self._plan(self.found, wanted, claimed)  # raises the conflicts that need no transfer to find
            supply.read_back(StoredPart(self.endpoint, self.document.id), self.progress)
        planned = self._plan(self.found, wanted, supply.confirmed())
        self._stage(planned, partial)

        # The download can take hours, in which the user works on and owners revoke or erase versions.
        if last_check:
            last_check()
        expendable, replaced = supply.confirmed(), self._check_documents(saved, supply)
        changing = {*planned.removed, *(file.path for file in planned.written)}
        touched = [*planned.written, *(file for file in old if file.path in changing)]
        update = self._plan(survey(self.folder, touched, self.progress), planned.written, expendable)
        if earlier:
            working_copy.begin(partial, self.document, wanted)
        update.apply(lambda file: staged(partial, file))
        if saved is not None:
            working_copy.save(self.folder, saved, self.listing, partial)

        obsolete = {file.path for file in old} - {file.path for file in wanted}
        self._note_leftovers(obsolete.difference(update.removed), supply.claimed().keys() - expendable.keys())
        size, kept = sum(file.size for file in wanted), len(wanted) - len(update.written)
        replaced += update.replaced
        return Fetched(self.folder, len(wanted), size, kept, removed=len(update.removed), replaced=tuple(replaced))

    def _wanted(self, chosen: set[str] | None) -> list[ListedFile]:
        return [file for file in self.listing if chosen is None or file.path in chosen]

    def _plan(
        self, found: Mapping[str, FoundFile], wanted: Sequence[ListedFile], expendable: Mapping[str, str]
    ) -> Update:
        return Update.plan(self.folder, found, wanted, expendable, self.force)

    def _document_to_save(self, chosen: set[str] | None) -> AssetDocument | None:
        """The document to save in the folder. Returns None if this fetch needs none, or the folder already has it."""
        if self.part != "main":
            return None
        document = self.document.to_pass_on()
        if chosen is not None:
            document = _proving(document, self.listing, chosen, working_copy.read(self.folder))
        if self.renew_proof:
            return document
        return None if working_copy.is_saved(self.folder, document, self.listing, self.trust_root) else document

    def _check_documents(self, saved: AssetDocument | None, supply: Supply) -> list[str]:
        """The names of polyshare's own files that only `force` may overwrite. Raises Conflict without `force`."""
        if saved is not None:
            return working_copy.overwritten_by_save(self.folder, saved, self.listing, supply.is_registered, self.force)
        if not self.force:
            working_copy.check_owner(self.folder, self.document)
        return []

    def _stage(self, update: Update, partial: Path) -> None:
        """Put the new files into `partial`: from their former paths, the cache or the registry."""
        size = sum(file.size for file in update.written)
        if size > (free := shutil.disk_usage(self.folder).free + _used(partial)):
            raise Unavailable(f"{self.folder} needs {size:,} bytes but has {free:,} free: make room")
        local = {one.sha256: self.folder / path for path, one in self.found.items() if one.sha256}
        missing = [file for file in update.written if not self._copy(file, local.get(file.sha256), partial)]
        Download(StoredPart(self.endpoint, self.document.id, self.part), self.folder, partial, self.progress).run(
            missing
        )
        if self.cache and self.cache.make_room(sum(file.size for file in missing)):
            for file in missing:
                with open(staged(partial, file), "rb") as source:
                    self.cache.add(file.sha256, source)

    def _copy(self, file: ListedFile, source: Path | None, partial: Path) -> bool:
        """Copy a file into `partial` from the equal file `source`, or from the cache. False if neither has it."""
        if source is not None:
            with suppress(FileNotFoundError):
                place = shutil.copyfile(source, staged(partial, file))
                if next(sha256_files([place])).hex() == file.sha256:
                    return True
        if not (self.cache and self.cache.has(file.sha256)):
            return False
        with open(staged(partial, file), "wb") as target:
            return self.cache.copy(file.sha256, target)

    def _note_leftovers(self, obsolete: set[str], last_copies: set[str]) -> None:
        left = {path for path in obsolete if os.path.isfile(self.folder / path)}
        for why, paths in (
            ("you changed them", left - last_copies),
            ("the registry can't bring them back", left & last_copies),
        ):
            if paths:
                self.progress.note(f"not in this version, but kept because {why}: {few(sorted(paths))}")


def choose_files(listing: FileList, wanted: Sequence[str]) -> set[str]:
    """The paths of the wanted files, folders and patterns. Raises Invalid naming those that match no file."""
    chosen = {file.path for file in listing if any(is_chosen(file.path, one) for one in wanted)}
    missing = [one for one in wanted if not any(is_chosen(path, one) for path in chosen)]
    if missing:
        present = few([file.path for file in listing])
        raise Invalid(f"no file matches {few([repr(one) for one in missing])}; the asset has {present}")
    return chosen


def _proving(
    document: AssetDocument, listing: FileList, chosen: set[str], before: AssetDocument | None
) -> AssetDocument:
    """A document that proves only the chosen files, and those that the folder's document proves already."""
    content = content_of(before) if before is not None and before.id == document.id else None
    if content is not None and content.total is None:
        return document
    proven = {file.path for file in content.files} if content is not None else set()
    return only(document, listing, (chosen | proven).__contains__)


def _used(partial: Path) -> int:
    """The bytes on disk that an interrupted download occupies. Its files are sparse."""
    found = [file.stat() for file in partial.iterdir()]
    return 512 * sum(getattr(status, "st_blocks", status.st_size // 512) for status in found)


def _nothing(document: AssetDocument, part: str) -> str:
    if part in ("report", "work") and document.request and not document.result:
        return f"{document.id} is {document.state}: it has no {part} files until its job ends"
    if part == "report" and document.kind == "model":
        return f"{document.id} has no report that you can read: that needs read access to all its inputs"
    if part != "main":
        return f"{document.id} has no {part} files"
    if document.state == "failed":
        command = f"polyshare fetch {document.id} --part report"
        report = f"; its report: {command}" if document.report and command not in str(document.reason) else ""
        return f"{document.id} has no files because its job failed: {document.reason}{report}"
    return f"{document.id} has no files yet, it is {document.state}: polyshare status {document.id} --follow"
