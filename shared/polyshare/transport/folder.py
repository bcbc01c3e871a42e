"""Find and hash the files of an asset on disk.

Symbolic links and special files are errors, because their content is not in the folder. Hidden files and folders (names
that begin with a dot) are skipped with a note to the user.
"""

from __future__ import annotations

import math
import os
import stat
import tempfile
from collections.abc import Iterable, Sequence
from contextlib import suppress
from fnmatch import fnmatchcase
from pathlib import Path
from threading import Lock

import msgspec

from polyshare.domain import listing
from polyshare.domain.hashing import Hashed
from polyshare.domain.listing import Listed
from polyshare.domain.manifest import LIST, Entry, Manifest, check_path
from polyshare.errors import Invalid, Mismatch
from polyshare.transport import packs, tar
from polyshare.transport.hashing import hash_file, hash_files, read_small, sha256_files
from polyshare.transport.progress import Progress, with_progress

_READING = Lock()  # packs: more threads would mostly wait for each other


class Source(msgspec.Struct, frozen=True, gc=False):
    """A file on disk, its path in the asset, and its digests. A pack has the small files that it consists of."""

    path: str
    file: str
    hashed: Hashed
    files: Sequence[Source] = ()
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

    @property
    def _changed(self) -> Mismatch:
        return Mismatch(f"{self.file} changed during the registration: register it again")


def check_unchanged(sources: Iterable[Source], progress: Progress) -> None:
    """Raises Mismatch for a file that changed since it was hashed."""
    files = [file for source in sources for file in source.files or (source,)]
    again = with_progress(sha256_files, (file.file for file in files), (file.size for file in files), progress)
    for file, sha256 in zip(files, again, strict=True):
        if sha256 != file.hashed.digest.sha256:
            raise file._changed


def scan(path: Path, *, links: bool = False) -> tuple[list[tuple[str, str]], list[str]]:
    """Find files as (path in the asset, file), and the hidden files and folders that were skipped.

    Raises Invalid for special files, invalid names, if there are no files, and for links in a folder unless `links` to
    files are followed.
    """
    try:
        mode = path.stat().st_mode
    except OSError as error:
        raise Invalid(f"{path} can't be read: {error.strerror}") from error
    if stat.S_ISREG(mode):
        return [(check_path(path.name), str(path))], []
    if not stat.S_ISDIR(mode):
        raise Invalid(f"{path} is neither a file nor a folder")
    found: list[tuple[str, str]] = []
    hidden: list[str] = []
    _walk(path, "", found, hidden, links)
    if not found:
        raise Invalid(f"{path} has no files to register" + (", only hidden ones" if hidden else ""))
    return sorted(found), sorted(hidden)


def hash_sources(path: Path, progress: Progress) -> list[Source]:
    """Find and hash files on all cores. Raises Invalid, or Mismatch if a file changes during hashing."""
    found, hidden = scan(path)
    if hidden:
        shown = ", ".join(hidden[:3]) + (", …" if len(hidden) > 3 else "")
        progress.note(f"skipped {len(hidden)} hidden {'file' if len(hidden) == 1 else 'files or folders'}: {shown}")
    files = [file for _, file in found]
    hashed = with_progress(hash_files, files, map(os.path.getsize, files), progress)
    return [Source(name, file, digest) for (name, file), digest in zip(found, hashed, strict=True)]


def empty_folders(path: Path) -> list[Source]:
    """An empty file for each folder that has only hidden files or none: training code may expect to write there."""
    folder = tempfile.TemporaryDirectory(prefix="polyshare-")
    marker = Path(folder.name, ".polyshare-folder")
    marker.touch()
    found = []
    for base, folders, files in os.walk(path):
        folders[:] = [name for name in folders if not name.startswith(".")]
        if not folders and all(name.startswith(".") for name in files):
            with suppress(Invalid):
                name = check_path(Path(base, marker.name).relative_to(path).as_posix())
                found.append(Source(name, str(marker), hash_file(marker), folder=folder))
    if not found:
        folder.cleanup()
    return found


def pack(sources: list[Source]) -> list[Source]:
    """Put small files into packs if there are many. The result has the packs, the larger files and the list of all."""
    small = [source for source in sources if source.size <= packs.LARGEST_FILE]
    if len(small) < packs.FEWEST:
        return sources
    sources, small = (sorted(some, key=lambda source: source.path) for some in (sources, small))
    packer = packs.Packer(sum(source.size + tar.BLOCK for source in small))
    folder = tempfile.TemporaryDirectory(prefix="polyshare-")
    file = Path(folder.name, LIST)

    def listed(source: Source) -> Listed:
        if source.size > packs.LARGEST_FILE:
            return Listed.of(source.entry)
        return packer.add(source.path, source.size, source.hashed.digest.sha256)

    with file.open("wb") as target:
        listing.write(map(listed, sources), target)
    packer.close()
    ends = [*(pack.first for pack in packer.packs[1:]), len(small)]
    found = [source for source in sources if source.size > packs.LARGEST_FILE]
    for pack, end in zip(packer.packs, ends, strict=True):
        hashed = Hashed(pack.entry.digest, (pack.entry.digest.sha256,))
        found.append(Source(pack.entry.path, "", hashed, small[pack.first : end]))
    return [*found, Source(LIST, str(file), hash_file(file), folder=folder)]


def manifest_of(sources: Sequence[Source]) -> Manifest:
    return Manifest.of(source.entry for source in sources)


def split(sources: Sequence[Source], rule: str) -> list[Source]:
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
            " it sorts whole files, not rows. Register a single table without --split: the built-in trainers then hold"
            " out a tenth of its rows for validation. For a test score, put files in the folders train/ and test/"
        )
    return [msgspec.structs.replace(s, path=("test/" if s.path in test else "train/") + s.path) for s in sources]


def _walk(folder: Path | str, prefix: str, found: list[tuple[str, str]], hidden: list[str], links: bool) -> None:
    try:
        entries = list(os.scandir(folder))
    except OSError as error:
        raise Invalid(f"{folder} can't be read: {error.strerror}") from error
    for entry in entries:
        name = prefix + entry.name
        if entry.name.startswith("."):
            hidden.append(name)
        elif entry.is_symlink() and not (links and entry.is_file()):
            raise Invalid(f"{entry.path} is a symbolic link: replace it with the file, or remove it")
        elif entry.is_dir(follow_symlinks=False):
            _walk(entry.path, name + "/", found, hidden, links)
        elif entry.is_file(follow_symlinks=links):
            found.append((check_path(name), entry.path))
        else:
            raise Invalid(f"{entry.path} is not a regular file: remove it")
