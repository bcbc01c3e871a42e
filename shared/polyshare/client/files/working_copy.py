"""A fetched folder. Its polyshare.json says which files came from the registry; all others are the user's own."""

from __future__ import annotations

import json
import os
import stat
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

import msgspec

from polyshare.api import AssetDocument
from polyshare.domain import decoding
from polyshare.domain.listing import Listed, Listing, write
from polyshare.domain.manifest import LIST
from polyshare.domain.selection import few
from polyshare.errors import Conflict, PolyshareError
from polyshare.transport.hashing import sha256_files
from polyshare.transport.progress import Progress, with_progress
from polyshare.verify.document import DOCUMENT, PARTIAL, files_of, listed_files

BEGUN = "begun-"  # in the folder of incomplete files: the list of a version whose download began


def read(folder: Path) -> AssetDocument | None:
    """The folder's document, if it has a readable one."""
    try:
        return decoding.decode((folder / DOCUMENT).read_bytes(), AssetDocument)
    except (OSError, msgspec.MsgspecError, UnicodeError, RecursionError):
        return None


def files(folder: Path, document: AssetDocument) -> Sequence[Listed]:
    """The files that the folder's document names; none if their list is damaged."""
    with suppress(PolyshareError, OSError):
        return listed_files(document, folder)
    return ()


def save(folder: Path, document: AssetDocument, listing: Listing, partial: Path) -> None:
    """Write the document, and the list of files if it needs one."""
    temporary = partial / f"document-{os.urandom(4).hex()}"
    if any(file.path == LIST for file in files_of(document)):
        with temporary.open("wb") as target:
            write(listing, target)
        temporary.replace(folder / LIST)
    else:
        (folder / LIST).unlink(missing_ok=True)
    temporary.write_bytes(msgspec.json.format(msgspec.json.encode(document), indent=2) + b"\n")
    temporary.replace(folder / DOCUMENT)


def is_version(one: AssetDocument | None, other: AssetDocument) -> bool:
    """Whether both have the same name, or are the same asset."""
    return one is not None and (one.organisation, one.name or one.id) == (other.organisation, other.name or other.id)


def check_owner(folder: Path, document: AssetDocument) -> None:
    """Raises Conflict if the folder has another asset, also in the format of an earlier release."""
    try:
        other = json.loads((folder / DOCUMENT).read_bytes())["id"]
    except (OSError, ValueError, KeyError, TypeError):
        return
    if other != document.id:
        raise Conflict(f"{folder} contains asset {other}: choose another folder (-o), or overwrite it (--force)")


def earlier_files(folder: Path, before: AssetDocument, document: AssetDocument, partial: Path) -> list[Listed]:
    """The files of other versions that the folder can have: those of its document, and of interrupted updates."""
    found = list(files(folder, before)) if before.id != document.id else []
    for path in partial.glob(f"{BEGUN}*"):
        with suppress(PolyshareError), path.open("rb") as file:
            found += Listing.read(file)
    return found


@dataclass(slots=True)
class Update:
    """What a fetch does to the files that are in a folder."""

    folder: Path
    kept: set[str] = field(default_factory=set)  # they are right already
    obsolete: dict[str, str] = field(default_factory=dict)  # SHA-256 by path: unchanged files of another version
    edited: list[str] = field(default_factory=list)  # changed files of another version, which stay
    displaced: list[Path] = field(default_factory=list)  # folders at the paths of files

    @classmethod
    def plan(
        cls, folder: Path, wanted: Sequence[Listed], earlier: Sequence[Listed], force: bool, progress: Progress
    ) -> Update:
        """Raises Conflict if the user's own files are in the way. With `force`, those at wanted paths are not."""
        if all(entry.name == PARTIAL for entry in folder.iterdir()):
            return cls(folder)
        found = _hash_existing(folder, [*wanted, *earlier], progress)
        fetched = {(file.path.casefold(), file.sha256) for file in earlier}  # some systems ignore case
        update = cls(folder, {file.path for file in wanted if found.get(file.path) == file.sha256})
        for path in sorted({file.path for file in earlier} - {file.path for file in wanted}):
            if (path.casefold(), found.get(path)) in fetched and _is_inside(folder, path):
                update.obsolete[path] = found[path]
            elif path in found:
                update.edited.append(path)
        new = [file.path for file in wanted if file.path not in update.kept]
        update.displaced = [folder / path for path in new if _is_folder(f"{folder}/{path}")]
        if blocking := update._blocking(new):
            raise Conflict(f"your files are where the asset has a folder or a file: move {few(blocking)} from {folder}")
        other = [path for path in new if path in found and (path.casefold(), found[path]) not in fetched]
        if other and not force:
            raise Conflict(
                f"{folder} has different files at {few(other)}: choose another folder (-o), or overwrite them (--force)"
            )
        return update

    def remove(self, wanted: Sequence[Listed], spare: Path) -> None:
        """Remove the obsolete files and their empty folders. Those that were only renamed go to `spare`, by SHA-256."""
        needed = {file.sha256 for file in wanted if file.path not in self.kept} if self.obsolete else ()
        for path, sha256 in self.obsolete.items():
            with suppress(FileNotFoundError):
                if sha256 in needed:
                    spare.mkdir(exist_ok=True)
                    (self.folder / path).replace(spare / sha256)
                else:
                    (self.folder / path).unlink()
        empty = {Path(below) for place in self.displaced for below, _, _ in os.walk(place)}
        for place in sorted(empty | {self.folder / above for above in _folders(self.obsolete)}, reverse=True):
            with suppress(OSError):
                place.rmdir()
        if self.obsolete:  # where case is ignored, a kept file can be an obsolete one
            self.kept = {path for path in self.kept if os.path.lexists(f"{self.folder}/{path}")}

    def _blocking(self, paths: Sequence[str]) -> list[str]:
        """The user's files where these paths need a folder, or below one of them."""
        found = [above for above in _folders(paths) if os.path.isfile(f"{self.folder}/{above}")]
        below = (one for place in self.displaced for one in place.rglob("*") if not _is_folder(one))
        found += (one.relative_to(self.folder).as_posix() for one in below)
        return sorted(path for path in found if path not in self.obsolete)


def _hash_existing(folder: Path, listed: Sequence[Listed], progress: Progress) -> dict[str, str]:
    """The SHA-256 of all that exists at these paths, except folders. It is empty if no listed file can be equal."""
    found: dict[str, str] = {}
    sizes: dict[str, int] = {}
    for file in listed:
        with suppress(FileNotFoundError, NotADirectoryError):
            status = os.lstat(f"{folder}/{file.path}")
            if not stat.S_ISDIR(status.st_mode):
                found[file.path] = ""
            if stat.S_ISREG(status.st_mode) and status.st_size == file.size:
                sizes[file.path] = file.size
    places = (f"{folder}/{path}" for path in sizes)
    hashed = with_progress(sha256_files, places, sizes.values(), progress, "checking existing files")
    return found | {path: sha256.hex() for path, sha256 in zip(sizes, hashed, strict=True)}


def _is_folder(place: str | Path) -> bool:
    return os.path.isdir(place) and not os.path.islink(place)


def _is_inside(folder: Path, path: str) -> bool:
    """Whether no link leads elsewhere on the way to a file."""
    return os.path.realpath(folder / path) == os.path.join(os.path.realpath(folder), *path.split("/"))


def _folders(paths: Iterable[str]) -> set[str]:
    """All folders above these paths."""
    found: set[str] = set()
    for path in paths:
        above = path.rpartition("/")[0]
        while above and above not in found:
            found.add(above)
            above = above.rpartition("/")[0]
    return found
