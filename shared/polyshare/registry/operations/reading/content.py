"""Streams an asset's files through the registry, for clients that follow no signed URL and show no warning."""

from __future__ import annotations

from collections.abc import Generator, Iterator, Sequence
from itertools import chain

from polyshare.core.disk import tar
from polyshare.core.domain.assets import Caller, Kind, Visibility
from polyshare.core.domain.hashing import Digest
from polyshare.core.domain.listing import ListedFile
from polyshare.core.domain.manifest import LIST, Entry, is_pack
from polyshare.errors import Conflict, NotFound
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.files import MAIN, file_rows
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import find_content
from polyshare.registry.operations.audit import note_reader
from polyshare.registry.operations.reading.fetch_asset import PARTS, find_part, is_audited, locate
from polyshare.registry.operations.uploads.stored_files import StoredFiles
from polyshare.registry.ports import Bucket

_FIRST_PIECE = 1024 * 1024  # bytes; the pieces then double, so a client that reads little holds little memory
_LARGEST_PIECE = 8 * 1024 * 1024


def open_content(ports: Ports, caller: Caller, asset: str, *kinds: Kind) -> tuple[Asset, list[tuple[Entry, str]]]:
    """An asset's files with their blob keys. Writes the read to the audit log.

    Raises NotFound, Erased, and Conflict if it is not usable or has no files yet.
    """
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        row = find_content(connection, caller, asset, now, allow_revoked=False)
        blobs = file_rows(connection, row.id, MAIN)
    if row.kind not in kinds:
        raise NotFound(f"{asset} is {row.kind.with_article}")
    if not blobs:
        raise Conflict(f"{asset} is {row.state}: it has no files" + (f" ({row.reason})" if row.reason else " yet"))
    if row.visibility != Visibility.PUBLIC:
        with ports.catalogue.transaction() as connection:
            note_reader(connection, caller, row, now, files=len(blobs), part=blobs[0].part)
    return row, [(Entry(one.path, Digest.parse(one.digest, one.size, one.parts_root)), one.key) for one in blobs]


def open_file(
    ports: Ports, caller: Caller, asset: str, path: str, part: str, *, allow_revoked: bool
) -> tuple[str, ListedFile]:
    """Like `open_content`, for one file. Returns the key of its blob, and the file with its offset in that blob."""
    row, stored, file = locate(ports, caller, asset, path, part, allow_revoked=allow_revoked)
    if is_audited(row, part):
        with ports.catalogue.transaction() as connection:
            note_reader(connection, caller, row, ports.clock.now(), files=1, part=part)
    return stored.key(file), file


def each_file(ports: Ports, caller: Caller, asset: str, part: str) -> Generator[tuple[ListedFile, str], None, None]:
    """The files of a part by path, also those in packs, each with the key of its blob. Raises as `find_part`.

    The asset can be revoked. If its files are shown, use `note_read` too.
    """
    with ports.catalogue.reading() as connection:
        found = find_part(connection, caller, asset, part, ports.clock.now(), allow_revoked=True)
        stored = StoredFiles.of_rows(file_rows(connection, found.id, PARTS[part]))
    for file in stored.each(ports):
        yield file, stored.key(file)


def archive(
    ports: Ports, blobs: Sequence[tuple[Entry, str]], more: Sequence[tuple[str, int, Iterator[bytes]]] = ()
) -> tuple[int, Iterator[bytes]]:
    """The size and the pieces of a tar archive of an asset's files and `more`. Packs are archives, and are joined."""
    packs = [(key, entry.size - len(tar.END)) for entry, key in blobs if is_pack(entry.path)]
    others = [(entry, key) for entry, key in blobs if entry.path != LIST and not is_pack(entry.path)]
    joined = (read(ports, key, size) for key, size in packs)
    rest = [*((entry.path, entry.size, read(ports, key, entry.size)) for entry, key in others), *more]
    size = sum(size for _, size in packs) + tar.size_of([file[:2] for file in rest])
    return size, chain(chain.from_iterable(joined), tar.pieces(rest))


def read(ports: Ports, key: str, size: int, offset: int = 0) -> Iterator[bytes]:
    """`size` bytes of a blob from `offset`, in pieces. Raises NotFound if it is erased meanwhile."""
    start = 0
    while start < size:
        length = min(_FIRST_PIECE + start, _LARGEST_PIECE, size - start)
        piece = ports.store().get_range(Bucket.BLOBS, key, offset + start, length)
        if not piece:
            raise NotFound(f"the store has fewer than {size} bytes at {key}")
        start += len(piece)
        yield piece
