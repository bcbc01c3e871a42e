"""Finds the files to register in a user's folder, before the client hashes and uploads them."""

from __future__ import annotations

import os
import stat
import unicodedata
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from polyshare.core.disk.links import is_link
from polyshare.core.domain.manifest import check_path, is_own
from polyshare.core.domain.selection import Selection, is_hidden
from polyshare.errors import Invalid


def scan(
    path: Path,
    selection: Selection | None = None,
    *,
    links: bool = False,
    on_empty: Callable[[str], None] = lambda folder: None,
) -> tuple[list[tuple[str, str]], list[str]]:
    """Find files as (path in the asset, file), and the files and folders that were left out.

    Links within the folder or within a Hugging Face cache are followed, and with `links` all others. Raises Invalid for
    other links, special files, invalid names, and if there are no files. `on_empty` gets each folder that has no file
    to register.
    """
    try:
        mode = path.stat().st_mode
    except OSError as error:
        raise Invalid(f"{path} can't be read: {error.strerror}") from error
    if stat.S_ISREG(mode):
        return [(check_path(unicodedata.normalize("NFC", path.name)), str(path))], []
    if not stat.S_ISDIR(mode):
        raise Invalid(f"{path} is neither a file nor a folder")
    walk = _Walk(path.resolve(), selection or Selection(), links, on_empty)
    walk.add(str(path), "", (walk.root,))
    if not walk.found:
        others = ", only hidden or excluded ones: name them with --include" if walk.left_out else ""
        raise Invalid(f"{path} has no files to register{others}")
    return sorted(walk.found), sorted(walk.left_out)


@dataclass(slots=True)
class _Walk:
    root: Path
    selection: Selection
    links: bool
    on_empty: Callable[[str], None]
    found: list[tuple[str, str]] = field(default_factory=list)
    left_out: list[str] = field(default_factory=list)

    def add(self, folder: str, prefix: str, above: tuple[Path, ...]) -> None:
        """Adds the files below `folder` to `found` or `left_out`.

        `prefix` is the folder's path in the asset. `above` has the real paths of this folder and of the folders that
        led to it, to detect cycles of links.
        """
        for short, entry in _entries(folder).items():
            if not prefix and is_own(short):  # skip the files that `polyshare fetch` adds, such as polyshare.json
                continue
            name = prefix + short
            is_folder = os.path.isdir(entry) if entry.is_symlink() else entry.is_dir()
            is_selected = self.selection.enters(name) if is_folder else self.selection.takes(name)
            if not is_selected or self._is_ignored_link(name, entry):
                self.left_out.append(name)
                continue
            real = self._follow(Path(entry.path), above) if is_link(entry) else None
            if is_folder:
                before = len(self.found)
                self.add(entry.path, name + "/", (*above, real or above[-1] / entry.name))
                if len(self.found) == before and not self.selection.excludes(name):
                    self.on_empty(name)
            elif entry.is_file():
                self.found.append((check_path(name), entry.path))
            else:
                raise Invalid(f"{entry.path} is not a regular file: remove it, or leave it out with --exclude")

    def _is_ignored_link(self, name: str, entry: os.DirEntry[str]) -> bool:
        """Whether the entry is a link to a folder that .gitignore ignores, and that no `--include` pattern matches.

        With any `--include` pattern, the walk enters ignored folders too, because they may contain matching files. But
        `--include '*.yaml'` must not make it follow an ignored link, such as a link to a folder of data. With
        `--follow-links`, this rule is off.
        """
        if self.links or not is_link(entry) or not os.path.isdir(entry):
            return False
        return self.selection.ignores(f"{name}/") and not self.selection.includes(name)

    def _follow(self, link: Path, above: tuple[Path, ...]) -> Path:
        """The target of a link. Raises Invalid if it must not be followed."""
        if not os.path.exists(link):
            raise Invalid(f"{link} is a symbolic link to nothing: remove it, or leave it out with --exclude")
        real = link.resolve()
        if any(folder.is_relative_to(real) for folder in above):
            raise Invalid(f"{link} is a symbolic link to a folder that contains it: leave it out with --exclude")
        is_inside = real.is_relative_to(self.root) and not is_hidden(real.relative_to(self.root).as_posix())
        if not (self.links or is_inside or _is_in_hub_cache(above[-1] / link.name, real)):
            raise Invalid(
                f"{link} is a symbolic link to {real}, which is hidden or outside the folder: "
                "register its content with --follow-links, or leave it out with --exclude"
            )
        return real


def _entries(folder: str) -> dict[str, os.DirEntry[str]]:
    """The entries of a folder by their normalised names. Raises Invalid."""
    try:
        entries = list(os.scandir(folder))
    except OSError as error:
        raise Invalid(f"{folder} can't be read: {error.strerror}") from error
    # macOS writes an accent as a character of its own.
    named = {unicodedata.normalize("NFC", entry.name): entry for entry in entries}
    if len(named) < len(entries):
        twice = next(entry for entry in entries if entry not in named.values())
        raise Invalid(f"{twice.path} exists twice, with its accents encoded in two ways: remove one")
    return named


def _is_in_hub_cache(link: Path, real: Path) -> bool:
    """Whether a link in a Hugging Face cache leads from a snapshot to a blob.

    The blob can belong to the snapshot's repository, or to the folder `blobs` that several repositories share.
    """
    snapshots = next((one for one in link.parents if one.name == "snapshots"), None)
    if snapshots is None or not snapshots.parent.name.startswith(("models--", "datasets--", "spaces--")):
        return False
    return any(real.is_relative_to(above / "blobs") for above in snapshots.parents[:2])
