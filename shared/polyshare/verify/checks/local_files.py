"""The first step of a verification: hash the files on disk and find the document to compare them with."""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import msgspec

from polyshare.core.api import AssetDocument
from polyshare.core.disk.hashing import hash_files, sha256_files
from polyshare.core.disk.progress import Progress, Silent, with_progress
from polyshare.core.disk.scan import scan
from polyshare.core.domain import decoding
from polyshare.core.domain.listing import ListedFile
from polyshare.core.domain.manifest import LARGEST_DOCUMENT, LIST, Entry, content_root
from polyshare.core.domain.selection import few
from polyshare.errors import Invalid, PolyshareError, Undecided
from polyshare.toolkit import pickled
from polyshare.verify.checks.lookup import DocumentSource
from polyshare.verify.checks.report import Check, CheckName, Outcome
from polyshare.verify.document import (
    DOCUMENT,
    PARTIAL,
    content_of,
    files_of,
    has_incomplete_files,
    listed_files,
    only,
    refuse_duplicate_keys,
    sealed_count,
)
from polyshare.verify.earlier.format_1 import current_document, read_former

_MAX_ASSETS = 50  # with the same content: one page of a search
_REDUCED = "the proof lists only some of the asset's files: get the others too, or accept missing files with --partial"


@dataclass(frozen=True, slots=True)
class LocalFiles:
    """The checks of the files, and the document that they were compared with."""

    document: AssetDocument | None
    checks: Sequence[Check]
    content_root: bytes | None = None  # of files that the caller hashed, to be compared with the document
    partial: bool = False  # whether the asset has files that were not checked
    others: Sequence[LocalFiles] = ()  # further assets with the same content
    pickles: Sequence[str] = ()  # the paths of those among the files


def identify(
    path: Path,
    client: DocumentSource | None,
    progress: Progress | None,
    document: Path | None = None,
    *,
    partial: bool = False,
) -> LocalFiles:
    """Hash the files at `path` and find their document: polyshare.json in or above `path`, else from the registry.

    `document` is the document's file, if it is elsewhere. With `partial`, files that it lists may be missing.

    Raises Invalid if `path` does not exist.
    """
    progress = progress or Silent()
    if not path.exists():
        raise Invalid(f"{path} does not exist")
    if path.name == DOCUMENT and path.is_file():
        path = path.parent
    if document is not None and path.is_dir():
        return _documented(path, "", client, progress, partial, document)
    if document is not None:
        return _alone(path, document, client, progress)
    if path.is_dir() and (path / DOCUMENT).exists():
        return _documented(path, "", client, progress, partial)
    if place := _place(path):
        return _documented(*place, client, progress, partial)
    return _unnamed(path, client, progress)


def requiring_all_files(found: LocalFiles) -> LocalFiles:
    """Leave the check of a folder's files open if its document omits files. Any sender can reduce a document."""
    content = content_of(found.document) if found.document else None
    is_reduced = content is not None and content.total is not None
    if not (found.partial and is_reduced):
        return found
    return replace(found, checks=[Check(CheckName.FILES, Outcome.OPEN, _REDUCED)])


def is_asset_file(path: Path) -> bool:
    """Whether a file is in a fetched folder whose document lists it, or can't be read."""
    if (place := _place(path)) is None:
        return False
    folder, inner = place
    document = _read(folder / DOCUMENT, None)
    try:
        return isinstance(document, Check) or any(file.path == inner for file in listed_files(document, folder))
    except (PolyshareError, OSError):
        return True


def _place(path: Path) -> tuple[Path, str] | None:
    """The fetched folder above a path, and the path in it. A link inside such a folder is not followed."""
    for full in (path.absolute(), path.parent.resolve() / path.name, path.resolve()):
        if ".." not in full.parts and (above := next((p for p in full.parents if (p / DOCUMENT).is_file()), None)):
            return above, full.relative_to(above).as_posix()
    return None


def _documented(
    folder: Path, inner: str, client: DocumentSource | None, progress: Progress, partial: bool, file: Path | None = None
) -> LocalFiles:
    """Check the files of a fetched folder, or only the file or subfolder `inner`."""
    document = _read(file or folder / DOCUMENT, client)
    if isinstance(document, Check):
        return LocalFiles(None, [document])
    return compare_folder(folder, document, progress, inner, file or folder / DOCUMENT, partial=partial)


def compare_folder(
    folder: Path,
    document: AssetDocument,
    progress: Progress,
    inner: str = "",
    file: Path | None = None,
    *,
    partial: bool = False,
) -> LocalFiles:
    """Compare a folder, or only its part `inner`, with a document. `file` is the document's own, if it has one."""
    try:
        expected = listed_files(document, file.parent if file else folder)
    except (PolyshareError, OSError) as error:
        detail = f"the asset's list of files is invalid: {error}"
        return LocalFiles(document, [Check(CheckName.FILES, Outcome.REFUTED, detail)])
    comparison = _compare(folder, inner, expected, _own_files(document, folder, file), progress)
    if problems := comparison.problems(partial=partial):
        return LocalFiles(document, [Check(CheckName.FILES, Outcome.REFUTED, problem) for problem in problems])
    if not inner and has_incomplete_files(folder):
        detail = f"{PARTIAL} has other files, of an interrupted download: fetch again, or remove it"
        return LocalFiles(document, [Check(CheckName.FILES, Outcome.OPEN, detail)])
    present = comparison.present
    detail = f"{_count(len(present))}, {sum(one.size for one in present):,} bytes, as registered"
    matching = _matching(document, detail, len(present), len(expected), comparison.missing)
    return replace(matching, pickles=pickled.on_disk({one.path: f"{folder}/{one.path}" for one in present}))


@dataclass(frozen=True, slots=True)
class _Comparison:
    """How the files of a folder differ from those of an asset."""

    present: Sequence[ListedFile]
    changed: Sequence[str]
    missing: Sequence[str]
    extra: Sequence[str]

    def problems(self, *, partial: bool) -> list[str]:
        """The reasons why these are not the asset's files. With `partial`, files may be missing."""
        found = []
        if self.changed:
            found.append(f"changed since registration: {few(self.changed)}")
        if self.missing and not partial:
            found.append(f"missing, or not a regular file: {few(self.missing)}")
        if self.extra:
            found.append(f"not files of the asset: {few(self.extra)}; remove them, or verify single files")
        if not self.present and not found:
            found.append("none of the asset's files are here")
        return found


def _compare(
    folder: Path, inner: str, expected: Iterable[ListedFile], ignored: set[str], progress: Progress
) -> _Comparison:
    """Hash the files at or below `inner`, and compare them with the expected ones."""

    def is_meant(path: str) -> bool:
        return not inner or path == inner or path.startswith(inner + "/")

    regular, special = files_below(folder)
    present, missing = list[ListedFile](), list[str]()
    for file in expected:
        if not is_meant(file.path):
            continue
        if file.path in regular:
            present.append(file)
        else:
            missing.append(file.path)
    paths, sizes = (regular[file.path] for file in present), (file.size for file in present)
    hashed = with_progress(sha256_files, paths, sizes, progress)
    changed = [file.path for file, sha256 in zip(present, hashed, strict=True) if file.sha256 != sha256.hex()]
    unknown = {*regular, *special} - {file.path for file in present} - ignored
    return _Comparison(present, changed, missing, extra=sorted(filter(is_meant, unknown)))


def _own_files(document: AssetDocument, folder: Path, file: Path | None) -> set[str]:
    """The paths in a folder that describe the asset, and so are no extra files: its document and its list of files."""
    own = {DOCUMENT} if file else set()
    if any(one.path == LIST for one in files_of(document)):
        own.add(LIST)
    if file is not None and file.resolve().is_relative_to(folder.resolve()):
        own.add(file.resolve().relative_to(folder.resolve()).as_posix())
    return own


def _matching(
    document: AssetDocument, detail: str, checked: int, listed: int, missing: Sequence[str] = ()
) -> LocalFiles:
    """The result for files that match their document. It mentions the asset's other files."""
    content = content_of(document)
    total = sealed_count(document) if content is not None and content.total is not None else listed
    if total != checked:
        others = "any others" if total is None else f"{total - checked} others"
        detail += f"; {others} of the asset were not checked"
        if missing:
            detail += f": {few(missing)}"
    return LocalFiles(document, [Check(CheckName.FILES, Outcome.PROVEN, detail)], partial=total != checked)


def _alone(path: Path, file: Path, client: DocumentSource | None, progress: Progress) -> LocalFiles:
    """Check a file that was sent without the others of its asset, perhaps under another name."""
    document = _read(file, client)
    if isinstance(document, Check):
        return LocalFiles(None, [document])
    sha256 = _sha256(path, progress)
    try:
        listed = listed_files(document, file.parent)
    except (PolyshareError, OSError) as error:
        detail = f"the asset's list of files is invalid: {error}"
        return LocalFiles(document, [Check(CheckName.FILES, Outcome.REFUTED, detail)])
    known = next((one.path for one in listed if one.sha256 == sha256), None)
    if known is None:
        detail = f"{path.name} is not a file of this asset"
        return LocalFiles(document, [Check(CheckName.FILES, Outcome.REFUTED, detail)])
    return LocalFiles(
        document,
        [Check(CheckName.FILES, Outcome.PROVEN, f"this is {known}, as registered")],
        partial=(sealed_count(document) or len(listed)) > 1,
        pickles=pickled.on_disk({known: str(path)}),
    )


def _unnamed(path: Path, client: DocumentSource | None, progress: Progress) -> LocalFiles:
    """Check a file or folder without a document: the registry searches for its content, or for a file's SHA-256."""
    if client is None:
        return LocalFiles(None, [Check(CheckName.FILES, Outcome.OPEN, f"there is no {DOCUMENT} to identify the asset")])
    found, hidden = scan(path, links=True)
    alone = path.is_file()
    known = _sha256(path, progress) if alone else _root_of(found, progress)
    skipped = f"; {len(hidden)} hidden files or folders skipped" if hidden else ""
    detail = f"{_count(len(found))}, found in the registry by content{skipped}"
    checks = [Check(CheckName.FILES, Outcome.PROVEN, detail)]
    try:
        page = client.list(sha256=known) if alone else client.by_content(bytes.fromhex(known))
    except PolyshareError as error:
        return LocalFiles(None, [Check(CheckName.FILES, Outcome.OPEN, f"the registry can't be searched: {error}")])
    assets = page.assets[:_MAX_ASSETS]
    if page.cursor is not None or len(page.assets) > _MAX_ASSETS:
        detail = f"more than {len(assets)} assets have this content: choose one with polyshare prove and --proof"
        checks.append(Check(CheckName.FILES, Outcome.OPEN, detail))
    matches = [match for one in assets if not one.erased and (match := _match(client, one.id, known, alone, checks))]
    if not matches:
        named = f"this file (SHA-256 {known[:16]}…)" if alone else f"these files (content root {known[:16]}…)"
        return LocalFiles(None, [Check(CheckName.FILES, Outcome.OPEN, f"no asset that you can read has {named}")])
    pickles = pickled.on_disk({name: str(file) for name, file in found})
    first, *others = (replace(one, pickles=pickles) for one in matches)
    return replace(first, others=others)


def _root_of(found: Sequence[tuple[str, str]], progress: Progress) -> str:
    """The content root of files with these names."""
    files = [file for _, file in found]
    hashed = with_progress(hash_files, files, map(os.path.getsize, files), progress)
    return content_root(Entry(name, one.digest) for (name, _), one in zip(found, hashed, strict=True)).hex()


def _match(client: DocumentSource, asset: str, known: str, alone: bool, checks: Sequence[Check]) -> LocalFiles | None:
    """Compare a search result with a content root, or with the SHA-256 of a file that is `alone`."""
    try:
        document = client.document(asset)
        if alone:  # it may be one of several files, with another name
            listing = client.files(document)
            same = next((file.path for file in listing if file.sha256 == known), None)
            if same is None:  # the search also finds training code
                return None
            return LocalFiles(only(document, listing, same.__eq__), checks, partial=sealed_count(document) != 1)
    except PolyshareError as error:
        return LocalFiles(None, [Check(CheckName.FILES, Outcome.OPEN, f"the asset {asset} can't be checked: {error}")])
    if (content := content_of(document)) is None or content.root != known:
        checks = [Check(CheckName.FILES, Outcome.REFUTED, "the registry returned an asset with different files")]
    return LocalFiles(document, checks)


def _read(path: Path, client: DocumentSource | None) -> AssetDocument | Check:
    try:
        if path.stat().st_size > LARGEST_DOCUMENT:
            return Check(CheckName.FILES, Outcome.OPEN, f"{path} is too large to be read")
        data = path.read_bytes()
        refuse_duplicate_keys(data)
        former = read_former(data)
        if former is not None:
            return current_document(former, client.document if client else None)
        return decoding.decode(data, AssetDocument)
    except PolyshareError as error:
        return Check(CheckName.FILES, Outcome.OPEN if isinstance(error, Undecided) else Outcome.REFUTED, error.message)
    except (OSError, msgspec.MsgspecError, ValueError, RecursionError) as error:
        return Check(CheckName.FILES, Outcome.OPEN, f"{path} can't be read: {error}")


def _sha256(path: Path, progress: Progress) -> str:
    (found,) = with_progress(sha256_files, [str(path)], [path.stat().st_size], progress)
    return found.hex()


def files_below(folder: Path) -> tuple[dict[str, str], list[str]]:
    """The regular files below a folder, and its links and special files. Incomplete downloads are skipped."""
    regular: dict[str, str] = {}
    others: list[str] = []
    ahead = [("", str(folder))]
    while ahead:
        above, here = ahead.pop()
        with os.scandir(here) as entries:
            for entry in entries:
                if entry.is_dir(follow_symlinks=False):
                    if above or entry.name != PARTIAL:
                        ahead.append((f"{above}{entry.name}/", entry.path))
                elif entry.is_file(follow_symlinks=False):
                    regular[above + entry.name] = entry.path
                else:
                    others.append(above + entry.name)
    return regular, others


def _count(files: int) -> str:
    return "1 file" if files == 1 else f"{files} files"
