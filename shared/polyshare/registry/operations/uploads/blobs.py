"""The keys of blobs in the store."""

from __future__ import annotations

import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from hashlib import sha256

import sqlalchemy as sa

from polyshare.core.domain import decoding
from polyshare.core.domain.hashing import part_count
from polyshare.core.domain.listing import FileList
from polyshare.core.domain.manifest import Entry
from polyshare.registry.catalogue.files import FileRow
from polyshare.registry.catalogue.tables import files
from polyshare.registry.context import Ports
from polyshare.registry.ports import Bucket

_PIECE = 16 * 1024 * 1024


@dataclass(frozen=True, slots=True)
class Stored:
    """A file and the key of its blob."""

    entry: Entry
    key: str

    def row(self, part: str) -> FileRow:
        """Its row of `files`, as a file of this part of an asset."""
        return {
            "part": part,
            "path": self.entry.path,
            "size": self.entry.size,
            "digest": str(self.entry.digest),
            "parts_root": self.entry.digest.parts_root.hex(),
            "key": self.key,
        }


def prefix(organisation: str, upload: str) -> str:
    return f"{organisation}/{upload}/"


def prefix_of(key: str) -> str:
    """The prefix of the upload that stored a blob."""
    return prefix(*key.split("/")[:2])


def upload_of(key: str) -> str:
    """The id of the upload that stored a blob."""
    return key.split("/")[1]


def key_of(organisation: str, upload: str, path: str, size: int, sha256_hex: str) -> str:
    """The store key of an uploaded file. `sha256_hex` is its digest; it is ignored for multipart files.

    The key of a pack ends in the SHA-256 of its bytes too, so no other bytes can replace it after it was checked.
    """
    count = part_count(size)
    last = sha256_hex if count == 1 else sha256(path.encode()).hexdigest()
    return f"{prefix(organisation, upload)}{size}-{count}-{last}"


def is_of_pack(key: str) -> bool:
    """Whether `key_of` made this key for a pack. Its digest is then not that of its bytes."""
    return key.rpartition("/")[2].count("-") == 3


@contextmanager
def opened_list(ports: Ports, key: str) -> Iterator[FileList]:
    """The list of an asset's files, from its object in the store."""
    with tempfile.TemporaryFile(prefix="polyshare-") as file:
        while piece := ports.store().get_range(Bucket.BLOBS, key, file.tell(), _PIECE):
            file.write(piece)
            if len(piece) < _PIECE:
                break
        yield FileList.read(file)


def parts_key(key: str) -> str:
    """The store key of the part digests of a multipart blob."""
    return f"{key}.parts"


def below(prefix: str) -> tuple[sa.ColumnElement[bool], ...]:
    """SQL conditions: a blob's key starts with this prefix, which ends in a slash. Unlike LIKE, they use the index."""
    return files.c.key >= prefix, files.c.key < prefix[:-1] + "0"  # "0" follows "/" in ASCII


def stored_keys(ports: Ports, organisation: str, upload: str) -> dict[str, str]:
    """The blobs of an upload by `key_of`. Those that don't have the declared size are left out."""
    start = prefix(organisation, upload)
    found = {}
    for item in ports.store().list(Bucket.BLOBS, start):
        size, *more = item.key.removeprefix(start).split("-")
        if size == str(item.size):
            found[start + "-".join([size, *more[:2]])] = item.key
    return found


def part_digests(ports: Ports, key: str) -> list[str]:
    """The hexadecimal part digests of a multipart blob."""
    return decoding.decode(ports.store().get(Bucket.BLOBS, parts_key(key)), list[str])
