"""Plans and applies the changes that update a folder to a version. All are planned before the first one is made."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path

from polyshare.client.files.survey import FoundFile, folders_above, has, stamp_of
from polyshare.core.disk.links import is_link
from polyshare.core.domain.listing import ListedFile
from polyshare.core.domain.selection import few
from polyshare.errors import Conflict


class Occupied(Conflict):
    """A fetch would overwrite the files at `paths`, which needs `force`."""

    def __init__(self, problem: str, paths: Sequence[str] = ()) -> None:
        super().__init__(problem)
        self.paths = paths


@dataclass(frozen=True, slots=True)
class Update:
    """The files to write and to remove in a folder. `found` is the folder's content at the time of planning."""

    folder: Path
    found: Mapping[str, FoundFile]
    written: Sequence[ListedFile]
    removed: Sequence[str]
    replaced: Sequence[str]  # the written paths at which a file or link of the user is overwritten

    @classmethod
    def plan(
        cls,
        folder: Path,
        found: Mapping[str, FoundFile],
        wanted: Sequence[ListedFile],
        expendable: Mapping[str, str],
        force: bool,
    ) -> Update:
        """Plan the changes. Raises Conflict if a user's file is in the way; `force` allows that at wanted paths.

        Args:
            expendable: The SHA-256, by path, of the files of other versions that may be overwritten or removed.
        """
        plain = {path: one.sha256 for path, one in found.items() if not one.is_linked}
        free = {path for path, sha256 in expendable.items() if plain.get(path) == sha256}
        removed = sorted(free - {file.path for file in wanted})
        written = _to_write(folder, found, wanted, removed)
        occupied = (file for file in written if file.path in found and plain.get(file.path) != file.sha256)
        update = cls(folder, found, written, removed, [file.path for file in occupied if file.path not in free])
        update._check_way()
        update._check_permissions()
        if sys.platform == "win32":
            update._check_not_in_use()
        if update.replaced and not force:
            raise Occupied(
                f"{folder} has different files at {few(update.replaced)}, which the registry can't bring back: "
                "choose another folder (-o), or overwrite them (--force)",
                paths=update.replaced,
            )
        return update

    def apply(self, staged: Callable[[ListedFile], str]) -> None:
        """Make the changes, with complete files from `staged`. Raises Conflict at a path that changed meanwhile."""
        for path in self._unchanged(self.removed):
            (self.folder / path).unlink(missing_ok=True)
        emptied = {self.folder / above for above in folders_above(self.removed)}
        emptied |= {Path(below) for place in self._displaced() for below, _, _ in os.walk(place)}
        for place in sorted(emptied, reverse=True):
            with suppress(OSError):
                place.rmdir()
        paths = [file.path for file in self.written]
        made = {""}
        for file, path in zip(self.written, self._unchanged(paths), strict=True):
            if _parent(path) not in made:
                (self.folder / _parent(path)).mkdir(parents=True, exist_ok=True)
                made.add(_parent(path))
            os.replace(staged(file), f"{self.folder}/{path}")

    def _unchanged(self, paths: Iterable[str]) -> Iterator[str]:
        """Yield each path right after checking that it has not changed since planning. Raises Conflict if it has."""
        for _, siblings in groupby(paths, _parent):
            for number, path in enumerate(siblings):
                if number == 0:
                    self._check_links([path])
                planned = self.found[path].stamp if path in self.found else None
                if stamp_of(f"{self.folder}/{path}") not in (None, planned):
                    raise Conflict(f"{self.folder / path} changed during the fetch, and was kept: fetch again")
                yield path

    def _check_way(self) -> None:
        """Raises Conflict for a link or a user's file where a folder is needed, or in a folder that must go."""
        paths = [file.path for file in self.written]
        self._check_links(paths)
        taken = (above for above in folders_above(paths) if os.path.lexists(f"{self.folder}/{above}"))
        files = [above for above in taken if not os.path.isdir(f"{self.folder}/{above}")]
        below = (one for place in self._displaced() for one in place.rglob("*") if not _is_folder(one))
        files += (one.relative_to(self.folder).as_posix() for one in below)
        if blocking := sorted(set(files).difference(self.removed)):
            raise Conflict(
                f"your files are where the asset has a folder or a file: move {few(blocking)} from {self.folder}"
            )

    def _check_links(self, paths: Sequence[str]) -> None:
        if links := sorted(above for above in folders_above(paths) if is_link(f"{self.folder}/{above}")):
            raise Conflict(
                f"fetch never writes through a symbolic link: remove {few(links)} from {self.folder}, "
                "or choose another folder (-o)"
            )

    def _check_permissions(self) -> None:
        """Raises Conflict for a folder in which a change would fail halfway."""
        for above in {*map(_parent, self.removed), *(_parent(file.path) for file in self.written)}:
            place = self.folder / above
            while not place.is_dir():
                place = place.parent
            if not os.access(place, os.W_OK | os.X_OK):
                raise Conflict(f"{place} is read-only: allow writing, or choose another folder (-o)")
            if place.stat().st_dev != self.folder.stat().st_dev:
                raise Conflict(f"{place} is on another file system than {self.folder}: choose another folder (-o)")

    def _check_not_in_use(self) -> None:
        """Raises Conflict for a file that is read-only or open in a program: Windows can't replace or delete it."""
        for path in self.found.keys() & {*self.removed, *(file.path for file in self.written)}:
            place = self.folder / path
            if not os.access(place, os.W_OK):
                raise Conflict(f"{place} is read-only: allow writing, or choose another folder (-o)")
            try:
                place.rename(place)  # it changes nothing, but needs the same access
            except PermissionError as error:
                raise Conflict(f"{place} is open in a program: close it, and fetch again") from error

    def _displaced(self) -> list[Path]:
        """The folders at the paths of new files."""
        places = (f"{self.folder}/{file.path}" for file in self.written if file.path not in self.found)
        return [Path(place) for place in places if _is_folder(place)]


def _to_write(
    folder: Path, found: Mapping[str, FoundFile], wanted: Sequence[ListedFile], removed: Sequence[str]
) -> list[ListedFile]:
    """The wanted files that differ on disk, and those that are only a link to, or another name of, a changing file."""
    differing = {file.path for file in wanted if not has(found, file)}
    if len(differing) == len(wanted):
        return list(wanted)
    root = os.path.realpath(folder)
    changing = {os.path.join(root, *path.split("/")).casefold() for path in (*differing, *removed)}
    replaces_link = any(found[path].is_linked for path in differing & found.keys())  # others can lead through it

    def is_affected(path: str) -> bool:
        if found[path].is_linked:
            return replaces_link or os.path.realpath(folder / path).casefold() in changing
        return os.path.join(root, *path.split("/")).casefold() in changing  # some systems ignore case

    return [file for file in wanted if file.path in differing or is_affected(file.path)]


def _parent(path: str) -> str:
    return path.rpartition("/")[0]


def _is_folder(place: str | Path) -> bool:
    return os.path.isdir(place) and not is_link(place)
