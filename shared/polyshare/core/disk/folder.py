"""Prepares local files for a registration: hashes them, packs the small ones, and splits them into train and test.

A pack is a tar file of many small files, which is uploaded as one object (see `disk.packs`).
"""

from __future__ import annotations

import math
import os
import tempfile
import unicodedata
from collections.abc import Iterable, Sequence
from contextlib import suppress
from fnmatch import fnmatchcase
from pathlib import Path
from threading import Lock

import msgspec

from polyshare.core.disk import packs, tar
from polyshare.core.disk.hashing import hash_file, hash_files, read_small, sha256_files
from polyshare.core.disk.progress import Progress, with_progress
from polyshare.core.disk.scan import scan
from polyshare.core.domain import listing
from polyshare.core.domain.hashing import Hashed
from polyshare.core.domain.listing import ListedFile
from polyshare.core.domain.manifest import LIST, Entry, Manifest, check_path
from polyshare.core.domain.selection import Selection, few, is_hidden
from polyshare.errors import Invalid, Mismatch

_READING = Lock()  # one thread at a time reads a pack: more threads would mostly wait for each other


class LocalSource(msgspec.Struct, frozen=True, gc=False):
    """A file on disk, with its path in the asset and its digests. For a pack, `files` lists the small files inside."""

    path: str
    file: str
    hashed: Hashed
    files: Sequence[LocalSource] = ()
    folder: object = None  # a temporary folder that must last as long as this file

    @property
    def size(self) -> int:
        return self.hashed.digest.size

    @property
    def entry(self) -> Entry:
        return Entry(self.path, self.hashed.digest, self.hashed.parts)

    def read(self) -> bytes:
        """Read a small file or a pack. Raises Invalid if that fails, Mismatch if a file has another size by now.

        The registry finds any other change.
        """
        if self.files:
            with _READING:
                return b"".join(tar.pieces((file.path, file.size, iter([file.read()])) for file in self.files))
        try:
            data = read_small(self.file, self.size)
        except OSError as error:
            raise Invalid(f"{self.file} can't be read: {error.strerror}") from error
        if data is None:
            raise self._changed
        return data

    def with_content(self, data: bytes) -> LocalSource:
        """Returns a temporary file with this content, and with the same path in the asset."""
        folder = tempfile.TemporaryDirectory(prefix="polyshare-")
        copy = Path(folder.name, "copy")
        copy.write_bytes(data)
        return LocalSource(self.path, str(copy), hash_file(copy), folder=folder)

    @property
    def _changed(self) -> Mismatch:
        return Mismatch(f"{self.file} changed during the registration: register it again")


def check_unchanged(sources: Iterable[LocalSource], progress: Progress) -> None:
    """Raises Mismatch for a file that changed since it was hashed."""
    files = [file for source in sources for file in source.files or (source,)]
    again = with_progress(sha256_files, (file.file for file in files), (file.size for file in files), progress)
    for file, sha256 in zip(files, again, strict=True):
        if sha256 != file.hashed.digest.sha256:
            raise file._changed


def hash_sources(
    path: Path, progress: Progress, selection: Selection | None = None, *, links: bool = False
) -> list[LocalSource]:
    """Find files as `scan` does, and hash them. Raises Invalid, or Mismatch if one changes meanwhile."""
    empty: set[str] = set()
    found, left_out = scan(path, selection, links=links, on_empty=empty.add)
    if empty:
        outermost = sorted(name for name in empty if name.rpartition("/")[0] not in empty)
        progress.note(f"empty folders are left out, because an asset has only files: {few(outermost)}")
    for note in (selection or Selection()).notes([name for name, _ in found], left_out):
        progress.note(note)
    return hash_found(found, progress)


def hash_found(found: Sequence[tuple[str, str]], progress: Progress) -> list[LocalSource]:
    """Hash the files that `scan` found, on all cores. Raises Mismatch if one changes meanwhile."""
    files = [file for _, file in found]
    hashed = with_progress(hash_files, files, map(os.path.getsize, files), progress)
    return [LocalSource(name, file, digest) for (name, file), digest in zip(found, hashed, strict=True)]


def empty_folders(path: Path, selection: Selection) -> list[LocalSource]:
    """Returns an empty marker file for each folder without a selected file.

    Training code may expect to write into such a folder, and an asset has only files.

    An ignored folder is kept too, but without its subfolders.
    """
    folder = tempfile.TemporaryDirectory(prefix="polyshare-")
    marker = Path(folder.name, ".polyshare-folder")
    marker.touch()
    found = []
    for base, folders, files in os.walk(path):
        above = unicodedata.normalize("NFC", Path(base).relative_to(path).as_posix() + "/").removeprefix("./")
        is_ignored = bool(above) and selection.ignores(above)
        folders[:] = [one for one in folders if not is_ignored and _is_kept(above + one, selection)]
        if not folders and not any(selection.takes(above + name) for name in files):
            with suppress(Invalid):
                name = check_path(above + marker.name)
                found.append(LocalSource(name, str(marker), hash_file(marker), folder=folder))
    if not found:
        folder.cleanup()
    return found


def _is_kept(folder: str, selection: Selection) -> bool:
    if selection.excludes(folder) or folder.endswith("__pycache__"):
        return False
    return selection.enters(folder) or not is_hidden(folder)


def pack(sources: list[LocalSource]) -> list[LocalSource]:
    """Put small files into packs if there are many. The result has the packs, the larger files and the list of all."""
    small = [source for source in sources if source.size <= packs.LARGEST_FILE]
    if len(small) < packs.FEWEST:
        return sources
    sources, small = (sorted(some, key=lambda source: source.path) for some in (sources, small))
    packer = packs.Packer(sum(source.size + tar.BLOCK for source in small))
    folder = tempfile.TemporaryDirectory(prefix="polyshare-")
    file = Path(folder.name, LIST)

    def listed(source: LocalSource) -> ListedFile:
        if source.size > packs.LARGEST_FILE:
            return ListedFile.of(source.entry)
        return packer.add(source.path, source.size, source.hashed.digest.sha256)

    with file.open("wb") as target:
        listing.write(map(listed, sources), target)
    packer.close()
    ends = [*(pack.first for pack in packer.packs[1:]), len(small)]
    found = [source for source in sources if source.size > packs.LARGEST_FILE]
    for pack, end in zip(packer.packs, ends, strict=True):
        hashed = Hashed(pack.entry.digest, (pack.entry.digest.sha256,))
        found.append(LocalSource(pack.entry.path, "", hashed, small[pack.first : end]))
    return [*found, LocalSource(LIST, str(file), hash_file(file), folder=folder)]


def manifest_of(sources: Sequence[LocalSource]) -> Manifest:
    return Manifest.of(source.entry for source in sources)


def split(sources: Sequence[LocalSource], rule: str) -> list[LocalSource]:
    """Sort files into train/ and test/. The rule is the fraction for test, such as 0.2, or test=GLOB.

    A fraction selects the files with the smallest digests, so the split is reproducible.
    """
    if any(source.path.startswith(("train/", "test/")) for source in sources):
        raise Invalid("the folder already has train/ or test/: remove --split")
    name, equals, glob = rule.partition("=")
    if equals:
        if name != "test" or not glob:
            raise Invalid(f"split {rule!r} is not test=GLOB, such as test=*_test.csv")
        test = {s.path for s in sources if fnmatchcase(s.path, glob)}
    else:
        try:
            fraction = float(rule)
        except ValueError as error:
            raise Invalid(f"split {rule!r} is neither a fraction such as 0.2 nor test=GLOB") from error
        if not 0 < fraction < 1:
            raise Invalid(f"split {rule!r} is not between 0 and 1")
        ordered = sorted(sources, key=lambda s: (s.hashed.digest.sha256, s.path))
        test = {s.path for s in ordered[: math.floor(fraction * len(sources) + 0.5)]}
    if not test or len(test) == len(sources):
        raise Invalid(
            f"split {rule!r} of {len(sources)} file{'s' * (len(sources) != 1)} "
            f"leaves none for {'test' if not test else 'training'}:"
            " it sorts whole files, not rows. Register a single table without --split: the built-in trainers then"
            " choose its validation rows themselves. For a test score, put files in the folders train/ and test/"
        )
    return [msgspec.structs.replace(s, path=("test/" if s.path in test else "train/") + s.path) for s in sources]
