"""The registry as a Hugging Face Hub: repositories are assets, and a commit is the address of an asset's contract.

Clients keep the file list of a commit for good, so an asset has no commit before its files are final.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import islice
from typing import Any

import sqlalchemy as sa

from polyshare.core.domain.assets import COMPLETE, Caller, Kind, Visibility
from polyshare.core.domain.foreign_aliases import to_alias
from polyshare.core.domain.listing import ListedFile
from polyshare.errors import Conflict, Erased, Invalid, NotFound, TooLarge
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import check_content
from polyshare.registry.operations.access import find as find_named
from polyshare.registry.operations.registration.reserve import is_reserved, looks_like_an_id, reserved_name
from polyshare.registry.operations.uploads.stored_files import StoredFiles, main_files
from polyshare.registry.ports import Bucket, Store

NO_COMMIT = "0" * 40  # of a repository without files
_COMMIT = re.compile("[0-9a-f]{40}")
_MOST_CONTENTS = 4
_MOST_FILES = 100_000  # of an asset: about 40 MB of memory, and 80 more for the answer to `tree`
_BLOCK = 1024 * 1024
_KINDS = {"models": (Kind.MODEL, Kind.IMPORTED_MODEL, Kind.TRANSLATION), "datasets": (Kind.DATASET,)}


class RevisionNotFound(NotFound):
    """There is no such revision."""


class EntryNotFound(NotFound):
    """There is no such file."""


@dataclass(frozen=True, slots=True)
class RepositoryFiles:
    """The files of an asset by path, and the blobs that contain them."""

    asset: str
    files: dict[str, ListedFile] = field(default_factory=dict)
    stored: StoredFiles = field(default_factory=StoredFiles)


# A cache by commit: the files never change, and clients send a request for each file.
_contents: dict[str, RepositoryFiles] = {}


@dataclass(frozen=True, slots=True)
class Repository:
    """An asset with final files, or a reserved name without any."""

    asset: Asset
    contents: RepositoryFiles

    @property
    def files(self) -> dict[str, ListedFile]:
        return self.contents.files

    @property
    def commit(self) -> str:
        return commit_of(self.asset)

    @property
    def name(self) -> str:
        return f"{self.asset.organisation}/{self.asset.name or self.asset.id}"

    @property
    def is_private(self) -> bool:
        return self.asset.visibility != Visibility.PUBLIC

    def entries(self, folder: str, *, recursive: bool) -> Iterator[dict[str, Any]]:
        """The files and folders in a folder. Raises EntryNotFound."""
        prefix, seen = f"{folder}/" if folder else "", set[str]()
        for path, file in self.files.items():
            if not path.startswith(prefix):
                continue
            above, _, rest = path.removeprefix(prefix).rpartition("/")
            folders = above.split("/") if above else []
            for depth in range(1, len(folders) + 1 if recursive else min(2, len(folders) + 1)):
                inner = prefix + "/".join(folders[:depth])
                if inner not in seen:
                    seen.add(inner)
                    yield {"type": "directory", "path": inner, "size": 0, "oid": self.commit}
            if rest and (recursive or not above):
                yield entry(file)
        if prefix and not any(path.startswith(prefix) for path in self.files):
            raise EntryNotFound(f"{self.name} has no folder {folder[:200]!r}")

    def read(self, ports: Ports, file: ListedFile) -> bytes:
        """The bytes of a small file."""
        store, key, end = ports.store(), self.contents.stored.key(file), file.offset + file.size
        first = file.offset // _BLOCK
        numbers = range(first, -(-end // _BLOCK))
        data = b"".join(_block(store, key, number) for number in numbers)  # type: ignore[arg-type]  # it is hashable
        return data[file.offset - first * _BLOCK :][: file.size]


@lru_cache(32)
def _block(store: Store, key: str, number: int) -> bytes:
    """Read and cache one block of an object. Clients that read a small file usually read its neighbours next."""
    return store.get_range(Bucket.BLOBS, key, number * _BLOCK, _BLOCK)


def entry(file: ListedFile) -> dict[str, Any]:
    """A file as the Hub's API describes it."""
    stored = {"oid": file.sha256, "sha256": file.sha256, "size": file.size, "pointerSize": 134}
    return {"type": "file", "path": file.path, "size": file.size, "oid": file.sha256[:40], "lfs": stored}


def kinds(name: str) -> tuple[Kind, ...]:
    """The kinds of assets that are `models` or `datasets`. Raises NotFound for other names."""
    if name not in _KINDS:
        raise NotFound(f"there are no {name[:50]!r}, only models and datasets")
    return _KINDS[name]


def find(ports: Ports, caller: Caller, kind: str, name: str, revision: str = "main") -> Repository:
    """As `find_version`, with the files."""
    found = find_version(ports, caller, kind, name, revision)
    return Repository(found, RepositoryFiles(found.id) if is_reserved(found) else _contents_of(ports, found))


def find_version(ports: Ports, caller: Caller, kind: str, name: str, revision: str) -> Asset:
    """Return the asset at a revision: `main`, a version such as 3, a tag, or a commit.

    Raises NotFound or RevisionNotFound. The latter includes a revoked or erased asset, because the Hub's clients have
    no option to accept one.
    """
    accepted, (organisation, _, short) = kinds(kind), name.partition("/")
    revision = revision.removeprefix("refs/heads/")
    if revision == NO_COMMIT and (reserved := reserved_name(ports, caller, organisation, short)):
        return reserved
    with ports.catalogue.reading() as connection:
        try:
            if _COMMIT.fullmatch(revision):
                reference = _at(connection, f"0x{revision}")
            elif revision == "main":
                reference = short if looks_like_an_id(short) else name
            else:
                tag = tag_of(revision)
                reference = f"{name}@{revision if tag is None else to_alias(tag)}"
            found = find_named(connection, caller, reference, ports.clock.now())
        except (Invalid, NotFound) as error:
            if revision == "main":
                raise NotFound(error.message) from error
            raise RevisionNotFound(f"{name[:200]} has no revision {revision[:100]!r} that you can read") from error
        if found.kind not in accepted or found.organisation != organisation or short not in (found.name, found.id):
            raise NotFound(f"{name[:200]} is not among the {kind}, or has no revision {revision[:100]!r}")
        if is_reserved(found):
            return found
        try:
            check_content(connection, found, f"{name}@{found.version}" if found.version else name, allow_revoked=False)
        except (Conflict, Erased) as error:
            raise RevisionNotFound(error.message) from error
    if found.state not in COMPLETE:
        raise RevisionNotFound(f"{name} is {found.state}: it has no files yet")
    return found


def tag_of(revision: str) -> str | None:
    """The tag that a revision names, unless it is a branch, a version or a commit."""
    is_other = revision == "main" or re.fullmatch("[1-9][0-9]{0,8}|refs/heads/.*", revision)
    return None if is_other or _COMMIT.fullmatch(revision) else revision.removeprefix("refs/tags/")


def commit_of(asset: Asset) -> str:
    return (asset.address or NO_COMMIT).removeprefix("0x")


def _at(connection: sa.Connection, address: str) -> str:
    """The id of the asset at an address, which the caller may not be able to read. Raises NotFound."""
    if known := _contents.get(address):  # another thread may remove it at any time
        return known.asset
    found = connection.scalar(sa.select(assets.c.id).where(assets.c.address == address))
    if found is None:
        raise NotFound(f"there is no commit {address[2:]}")
    return str(found)


def _contents_of(ports: Ports, asset: Asset) -> RepositoryFiles:
    commit = asset.on_ledger[1]
    if known := _contents.get(commit):
        return known
    stored = main_files(ports, asset.id)
    listed = {file.path: file for file in islice(stored.each(ports), _MOST_FILES + 1)}
    if len(listed) > _MOST_FILES:
        raise TooLarge(f"{asset.id} has over {_MOST_FILES:,} files, too many for this client: use polyshare fetch")
    found = RepositoryFiles(asset.id, listed, stored)
    for old in list(_contents)[: 1 - _MOST_CONTENTS]:
        _contents.pop(old, None)
    _contents[commit] = found
    return found
