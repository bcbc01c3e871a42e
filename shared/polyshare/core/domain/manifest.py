"""The manifest of an asset: its files and their common hash, the content root.

`content_root` is the root of a Merkle tree as in RFC 6962. Its leaves are the RFC 8785 forms of {path, sha256, size},
sorted by the paths' UTF-8 bytes, with `parts_root` for files of several parts. So a file can be proven alone.

If an asset has many small files, its manifest has the objects that contain them: see `domain.listing`.
"""

from __future__ import annotations

import hashlib
import re
import unicodedata
from array import array
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from functools import lru_cache, partial

from polyshare.core.domain.hashing import Digest, part_count
from polyshare.core.domain.tree import root
from polyshare.errors import Invalid, TooLarge

LONGEST_PATH = 1024  # bytes of UTF-8, S3's limit
LIST = "polyshare.files.gz"  # the list of the files, if some are in packs
_LARGEST_LIST = 2 * 1024**3  # bytes
LARGEST_PACK = 16 * 1024 * 1024  # bytes: one part of an upload
_MOST_FOLDERS = 20_000_000
_PACK = re.compile(r"polyshare\.packs/[0-9]{6}\.tar")
_OWN = re.compile(r"polyshare\.(json|files\.gz|packs)|\.polyshare-partial", re.IGNORECASE)  # in downloads
_PLAIN = re.compile(r"[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*")
_RESERVED = re.compile(r"(con|prn|aux|nul|com[0-9¹²³]|lpt[0-9¹²³])(\..*)?", re.IGNORECASE)
_DEVICES = {"con", "prn", "aux", "nul", *(f"{name}{n}" for name in ("com", "lpt") for n in range(10))}


def pack_path(number: int) -> str:
    return f"polyshare.packs/{number:06}.tar"


def is_pack(path: str) -> bool:
    return _PACK.fullmatch(path) is not None


def is_own(name: str) -> bool:
    """Whether a name at the top of a folder is reserved for polyshare's own files."""
    return _OWN.fullmatch(name) is not None


def is_device_name(name: str) -> bool:
    """Whether Windows reserves a file's name, such as NUL or con.txt."""
    return _RESERVED.fullmatch(name) is not None


def check_path(path: str) -> str:
    """Return a path unchanged if it is safe and valid on all systems; raises Invalid with the reason."""
    folder, _, name = path.rpartition("/")
    if _PLAIN.fullmatch(name) and len(path) < 256 and name.partition(".")[0].lower() not in _DEVICES:
        if folder and _check_folder(folder):
            return path
        if not folder and not path.startswith("/") and not _OWN.fullmatch(path):
            return path
    return _check_path(path)


@lru_cache(1024)
def _check_folder(path: str) -> bool:
    """Whether files with plain names can be in this folder. Most files have the folder of the one before."""
    try:
        _check_path(path + "/x")
    except Invalid:
        return False  # the error must name a real file
    return True


def _check_path(path: str) -> str:
    def refuse(why: str) -> Invalid:
        return Invalid(f"path {path[:200]!r} can't be registered: {why}", path=path[:200])

    if not path:
        raise refuse("it is empty")
    try:
        encoded = path.encode()
    except UnicodeEncodeError as error:
        raise refuse("it is not valid Unicode") from error
    if len(encoded) > LONGEST_PATH:
        raise refuse(f"it is longer than {LONGEST_PATH} bytes")
    if unicodedata.normalize("NFC", path) != path:
        raise refuse("it is not in Unicode NFC form; rename the file")
    if path.startswith("/") or "\\" in path:
        raise refuse("paths must be relative, with / between folders")
    if _OWN.fullmatch(path.partition("/")[0]):
        raise refuse("this name is reserved for polyshare")
    for name in path.split("/"):
        if name in ("", ".", ".."):
            raise refuse("it has an empty, '.' or '..' part")
        if len(name.encode()) > 255:
            raise refuse("a part of it is longer than 255 bytes")
        if any(unicodedata.category(c) in ("Cc", "Cs", "Zl", "Zp") or c in '<>:"|?*' for c in name):
            raise refuse('it has a control character or one of < > : " | ? *, which not all systems allow')
        if name[-1] in ". " or is_device_name(name):
            raise refuse("some systems don't allow names that end in a dot or space, or device names such as NUL")
    return path


def check_together(paths: Iterable[str]) -> None:
    """Raises Invalid unless one folder can contain all these paths on any system."""
    paths, together = list(paths), Together()
    for path in paths:
        together.add(path)
    together.check(paths)


class Together:
    """Checks that one folder can contain many paths on any system, with about 10 bytes of memory for each.

    Add them sorted: otherwise, a folder can count several times.
    """

    def __init__(self) -> None:
        self._files: dict[int, array[int]] = defaultdict(partial(array, "q"))  # hashes, which are compared by group
        self._folders: dict[int, array[int]] = defaultdict(partial(array, "q"))
        self._last = ""
        self._room = _MOST_FOLDERS

    def add(self, path: str) -> None:
        """Raises TooLarge for too many folders."""
        key = _fold(path)
        mark = hash(key)
        self._files[mark & 255].append(mark)
        folder = key.rpartition("/")[0]
        if folder != self._last:
            for new in _new_folders(folder, self._last):
                mark = hash(new)
                self._folders[mark & 255].append(mark)
                self._room -= 1
            self._last = folder
            if self._room < 0:
                raise TooLarge(f"the files are in over {_MOST_FOLDERS:,} folders")

    def check(self, paths: Iterable[str]) -> None:
        """Raises Invalid for a conflict.

        `paths` are the added paths again, so that the error can name the conflicting ones.
        """
        suspects: set[int] = set()
        for number, group in self._files.items():
            once = set(group)
            suspects |= once.intersection(self._folders[number])
            if len(once) < len(group):
                suspects.update(mark for mark, count in Counter(group).items() if count > 1)
            if len(suspects) > 1000:  # enough to name one
                break
        if suspects:
            _name_conflict(paths, suspects)


def _new_folders(folder: str, last: str) -> Iterator[str]:
    """`folder` and the folders above it, without those that contain `last`."""
    while folder and not f"{last}/".startswith(f"{folder}/"):
        yield folder
        folder = folder.rpartition("/")[0]


def _name_conflict(paths: Iterable[str], suspects: set[int]) -> None:
    """Raises Invalid for the first conflict among the paths with these hashes."""
    folded: dict[str, str] = {}
    below: dict[str, str] = {}
    last = ""
    for path in paths:
        key = _fold(path)
        if hash(key) in suspects:
            if key in folded:
                raise Invalid(f"paths {folded[key]!r} and {path!r} are the same on systems that ignore case")
            folded[key] = path
        folder = key.rpartition("/")[0]
        for new in _new_folders(folder, last):
            if hash(new) in suspects:
                below.setdefault(new, path)
        last = folder
    for key in folded.keys() & below.keys():
        raise Invalid(f"{folded[key]!r} is a file, so {below[key]!r} can't be below it")


def leaf(path: str, size: int, sha256: str, parts_root: str = "") -> bytes:
    """A file's leaf in the content tree, an RFC 8785 document. `path` was checked, so nothing in it is escaped."""
    more = f'"parts_root":"{parts_root}",' if parts_root else ""
    return f'{{{more}"path":"{path}","sha256":"{sha256}","size":{size}}}'.encode()


@dataclass(frozen=True, slots=True)
class Entry:
    """A file: its path in the asset, its digest, and the digests of its parts."""

    path: str
    digest: Digest
    parts: tuple[bytes, ...] = field(default=(), compare=False)  # empty if they are not known here

    def __post_init__(self) -> None:
        if self.path == LIST or is_pack(self.path):
            limit = _LARGEST_LIST if self.path == LIST else LARGEST_PACK
            if self.size > limit:
                raise TooLarge(f"{self.path} has {self.size:,} bytes, over the limit of {limit:,}")
        else:
            check_path(self.path)
        if self.parts:
            self.digest.check_parts(self.parts)

    @property
    def size(self) -> int:
        return self.digest.size

    @classmethod
    def from_json(cls, item: dict[str, object]) -> Entry:
        """Read {path, size, digest, parts?}, where `parts` are needed for files of several. Raises Invalid."""
        path, size, digest, parts = item.get("path"), item.get("size"), item.get("digest"), item.get("parts") or []
        if (
            not isinstance(path, str)
            or not isinstance(digest, str)
            or type(size) is not int
            or not isinstance(parts, list)
        ):
            raise Invalid(f"a file must be {{path, size, digest, parts?}}, not {str(item)[:200]}")
        try:
            raw = tuple(bytes.fromhex(part) for part in parts)
        except (TypeError, ValueError) as error:
            raise Invalid(f"the parts of {path[:200]!r} are not hexadecimal SHA-256 digests") from error
        count = part_count(size)
        if count > 1 and len(raw) != count:
            raise Invalid(f"{path[:200]!r} has {count} parts: add their digests as parts")
        value = Digest.parse(digest, size, root(raw).hex() if count > 1 else "")
        return cls(path, value, raw or (value.sha256,))

    def to_json(self) -> dict[str, object]:
        """{path, size, digest, parts?}, the form used by the API and the journal."""
        item: dict[str, object] = {"path": self.path, "size": self.size, "digest": str(self.digest)}
        if len(self.parts) > 1:
            item["parts"] = [part.hex() for part in self.parts]
        return item

    @property
    def leaf(self) -> bytes:
        """Its leaf in the content tree."""
        return leaf(self.path, self.size, self.digest.sha256.hex(), self.digest.parts_root.hex())


@dataclass(frozen=True, slots=True)
class Manifest:
    """The files of an asset, sorted by path. Paths are unique, also on systems that ignore case."""

    entries: tuple[Entry, ...]

    def __post_init__(self) -> None:
        object.__setattr__(self, "entries", tuple(sorted(self.entries, key=lambda entry: entry.path.encode())))
        check_together(entry.path for entry in self.entries)

    @classmethod
    def of(cls, entries: Iterable[Entry]) -> Manifest:
        return cls(tuple(entries))

    @classmethod
    def from_json(cls, items: Iterable[dict[str, object]]) -> Manifest:
        """Read a list of {path, size, digest, parts?}. Raises Invalid or Mismatch."""
        return cls(tuple(Entry.from_json(item) for item in items))

    def to_json(self) -> list[dict[str, object]]:
        return [entry.to_json() for entry in self.entries]

    @property
    def is_packed(self) -> bool:
        """Whether the manifest lists packs (tar files of small files) instead of every file."""
        return any(entry.path == LIST for entry in self.entries)

    @property
    def size(self) -> int:
        """Bytes of all files."""
        return sum(entry.size for entry in self.entries)

    @property
    def content_root(self) -> bytes:
        """32-byte hash of the paths, sizes and digests of all files."""
        return content_root(self.entries)


def content_root(entries: Iterable[Entry]) -> bytes:
    """The content root of files that are sorted by path."""
    return root(entry.leaf for entry in entries)


def commitment(salt: bytes, content_root: bytes) -> bytes:
    """The ledger's 32-byte commitment to a content. It reveals nothing without the 32-byte salt."""
    if len(salt) != 32 or len(content_root) != 32:
        raise Invalid("a salt and a content root have 32 bytes each")
    return hashlib.sha256(b"polyshare/content/1" + salt + content_root).digest()


def _fold(path: str) -> str:
    return (
        path.lower() if path.isascii() else unicodedata.normalize("NFC", unicodedata.normalize("NFD", path).casefold())
    )


LARGEST_DOCUMENT = 256 * 1024 * 1024  # bytes; documents are read into memory
