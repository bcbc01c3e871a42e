"""Reading an asset: its document, which is enough to verify it, and signed URLs of its files."""

from __future__ import annotations

from collections.abc import Mapping, Sequence, Set
from typing import Any

import sqlalchemy as sa

from polyshare.api import (
    AliasDocument,
    AskDownloadUrls,
    AssetDocument,
    Chain,
    ContentDocument,
    DownloadUrl,
    FileDocument,
    RequestDocument,
    ResultDocument,
    RevokedDocument,
    SealedMove,
)
from polyshare.catalogue.assets import Asset
from polyshare.catalogue.attestations import attestations_of
from polyshare.catalogue.files import WORK
from polyshare.catalogue.moves import Move, newest_move
from polyshare.catalogue.tables import files
from polyshare.context import Ports
from polyshare.domain import decoding
from polyshare.domain.assets import Caller, Visibility, alias_in
from polyshare.domain.hashing import part_count
from polyshare.domain.listing import ListedFile
from polyshare.domain.manifest import LIST, pack_path
from polyshare.errors import Invalid, NotFound
from polyshare.operations.access import check_work_reader, find_content
from polyshare.operations.audit import note_reader
from polyshare.operations.reading.lineage import ancestry
from polyshare.operations.uploads.blobs import opened_list, part_digests
from polyshare.ports import Bucket

SCHEMA = "polyshare/asset/1"
_HOUR, _MOST_READERS = 3600.0, 10_000
_readers: dict[tuple[str, str], float] = {}  # when a caller's reads of an asset were last written to the audit log
PARTS = {"main": ("content", "result"), "source": ("source",), "report": ("report",), "work": (WORK,)}
_FILES = sa.select(files).where(files.c.asset == sa.bindparam("asset"), files.c.part != WORK).order_by(files.c.position)


def document(ports: Ports, caller: Caller, reference: str, *, allow_revoked: bool = True) -> AssetDocument:
    """The document that verifies an asset. Raises as `find_content`."""
    with ports.catalogue.reading() as connection:
        asset, alias = _find_with_move(connection, caller, reference, ports.clock.now(), allow_revoked)
        return document_of(connection, ports, caller, asset, alias)


def document_of(
    connection: sa.Connection, ports: Ports, caller: Caller, asset: Asset, alias: AliasDocument | None = None
) -> AssetDocument:
    """The document of an asset that `check_content` accepts. The caller's access decides only about its ancestors."""
    listed = _files(connection, asset.id)
    family = ancestry(connection, caller, asset, ports.clock.now())
    attestations = attestations_of(connection, asset.id)
    sealed, (record, address) = asset.sealed, asset.on_ledger
    content = _content(sealed.salt, sealed.content_root, listed["content"])
    request = asset.request
    return AssetDocument(
        schema=SCHEMA,
        id=asset.id,
        kind=asset.kind.label,
        organisation=asset.organisation,
        name=asset.name,
        version=asset.version,
        state=asset.state,
        created=asset.created,
        registrant=asset.owner,
        address=address,
        anchored=asset.anchored is not None,
        chain=chain(ports),
        record=record.hex(),
        metadata=sealed.metadata,
        content=content if request is None else None,
        request=None
        if request is None
        else RequestDocument(salt=sealed.salt.hex(), root=sealed.content_root.hex(), request=request),
        result=_result(asset, listed["result"]),
        source=_documents(listed["source"]),
        report=_documents(listed["report"]),
        lineage=family,
        revoked=revocation_of(asset),
        erased=False,
        reason=asset.reason,
        attestations=attestations,
        alias=alias,
    )


def _find_with_move(
    connection: sa.Connection, caller: Caller, reference: str, now: float, allow_revoked: bool
) -> tuple[Asset, AliasDocument | None]:
    """The referenced asset, and for an alias the move that points to it."""
    while True:
        asset = find_content(connection, caller, reference, now, allow_revoked=allow_revoked)
        alias = alias_in(reference)
        move = newest_move(connection, asset, alias) if alias else None
        if move is None:
            return asset, None
        if move.asset == asset.id and not move.removed:  # otherwise it moved between the two queries
            return asset, _alias_document(move)


def _alias_document(move: Move) -> AliasDocument | None:
    """None until a move of an earlier release has its record."""
    if move.sealed is None:
        return None
    return AliasDocument(move=decoding.convert(move.sealed, SealedMove), anchored=move.state == "done")


def work_files(ports: Ports, caller: Caller, reference: str) -> list[FileDocument]:
    """A model's work files. Its document omits them, because users pass documents on. Raises as `find_part`."""
    with ports.catalogue.reading() as connection:
        _, mine = find_part(connection, caller, reference, WORK, ports.clock.now(), allow_revoked=True)
        return _documents(connection.execute(mine.order_by(files.c.position)).all())


def find_part(
    connection: sa.Connection, caller: Caller, reference: str, part: str, now: float, *, allow_revoked: bool
) -> tuple[Asset, sa.Select[Any]]:
    """An asset, and the query for the files of one part. Raises as `find_content` and `check_work_reader`."""
    if part not in PARTS:
        raise Invalid(f"unknown part {part[:50]!r}; supported: {', '.join(PARTS)}")
    asset = find_content(connection, caller, reference, now, allow_revoked=allow_revoked)
    if part == WORK:
        check_work_reader(connection, caller, asset, now)
    return asset, sa.select(files).where(files.c.asset == asset.id, files.c.part.in_(PARTS[part]))


def is_audited(asset: Asset, part: str) -> bool:
    """Whether downloads of this part are written to the audit log."""
    return part == WORK or asset.visibility != Visibility.PUBLIC


def sign(ports: Ports, caller: Caller, reference: str, body: AskDownloadUrls) -> list[DownloadUrl]:
    """A signed GET URL for each path. Writes the read to the audit log if the part `is_audited`."""
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        asset, mine = find_part(connection, caller, reference, body.part, now, allow_revoked=True)
        rows = {row.path: row for row in connection.execute(mine.where(files.c.path.in_([*body.paths, LIST])))}
        packed = LIST in rows and not rows.keys() >= set(body.paths)
        if packed:
            rows = {row.path: row for row in connection.execute(mine)}
    places = _find_in_packs(ports, rows, set(body.paths)) if packed else {}
    absent = [path for path in body.paths if path not in rows and path not in places]
    if absent:
        raise Invalid(f"{reference} has no file {absent[0][:200]!r} in its part {body.part}")
    if is_audited(asset, body.part):
        with ports.catalogue.transaction() as connection:
            note_reader(connection, caller, asset, now, files=len(body.paths), part=body.part)
    store, seconds = ports.store(), ports.settings.url_seconds
    signed = []
    for path in body.paths:
        row, file = places.get(path) or (rows[path], None)
        request, digests = store.sign_get(Bucket.BLOBS, row.key, seconds=seconds), list[str]()
        if part_count(row.size) > 1:
            digests = part_digests(ports, row.key)
        signed.append(DownloadUrl(request.url, dict(request.headers), digests, file.offset if file else 0))
    return signed


def note_read(ports: Ports, caller: Caller, asset: str) -> None:
    """Write to the audit log that somebody reads files here, unless the asset is public.

    Once an hour: pages and some clients send a request for each file.
    """
    reader, now = (caller.subject, asset), ports.clock.now()
    if _readers.get(reader, 0.0) > now - _HOUR:
        return
    with ports.catalogue.reading() as connection:
        found = find_content(connection, caller, asset, now, allow_revoked=True)
    if found.visibility != Visibility.PUBLIC:
        with ports.catalogue.transaction() as connection:
            note_reader(connection, caller, found, now, part="main")
    if len(_readers) >= _MOST_READERS:
        _readers.clear()
    _readers[reader] = now


def read_file(ports: Ports, caller: Caller, reference: str, path: str, *, part: str = "main", limit: int) -> bytes:
    """The first `limit` bytes of a file. Raises NotFound. If it is shown, use `note_read` too."""
    _, key, file = locate(ports, caller, reference, path, part, allow_revoked=True)
    return ports.store().get_range(Bucket.BLOBS, key, file.offset, min(file.size, limit)) if file.size else b""


def locate(
    ports: Ports, caller: Caller, reference: str, path: str, part: str, *, allow_revoked: bool
) -> tuple[Asset, str, ListedFile]:
    """The asset, the key of the blob that has the file, and its place there. Raises as `find_part`."""
    with ports.catalogue.reading() as connection:
        asset, mine = find_part(connection, caller, reference, part, ports.clock.now(), allow_revoked=allow_revoked)
        rows = {row.path: row for row in connection.execute(mine)}
    if row := rows.get(path):
        return asset, row.key, ListedFile(path, row.size, row.digest.removeprefix("sha256:"))
    if LIST in rows and (place := _find_in_packs(ports, rows, {path}).get(path)):
        return asset, place[0].key, place[1]
    raise NotFound(f"{reference} has no file {path[:200]!r}" + ("" if rows else f": it is {asset.state}"))


def _find_in_packs(
    ports: Ports, rows: Mapping[str, sa.Row[Any]], wanted: Set[str]
) -> dict[str, tuple[sa.Row[Any], ListedFile]]:
    """Path → its pack and its place there, for callers that don't read the list of files themselves."""
    with opened_list(ports, rows[LIST].key) as listing:
        return {
            file.path: (rows[pack_path(file.pack)], file)
            for file in listing
            if file.path in wanted and file.pack is not None
        }


def chain(ports: Ports) -> Chain:
    """The trust root according to this registry. Verifiers pin their own copy."""
    root = ports.settings.trust_root
    return Chain(
        chain_id=root["chain_id"],
        registry=root["registry"],
        definitions=dict(root["definitions"]),
        rpc=ports.settings.ledger_public_rpc or ports.settings.ledger_rpc or None,
    )


def _files(connection: sa.Connection, asset: str) -> dict[str, list[sa.Row[Any]]]:
    found: dict[str, list[sa.Row[Any]]] = {"content": [], "source": [], "result": [], "report": []}
    for row in connection.execute(_FILES, {"asset": asset}):
        found[row.part].append(row)
    return found


def _result(asset: Asset, rows: Sequence[sa.Row[Any]]) -> ResultDocument | None:
    if (result := asset.result) is None:
        return None
    return ResultDocument(
        outcome=result.outcome,
        anchored=asset.result_anchored is not None,
        content=_content(result.salt, result.root, rows),
        metadata=result.metadata,
        provenance=result.provenance.hex(),
        run=result.run,
    )


def revocation_of(asset: Asset) -> RevokedDocument | None:
    if asset.revoked is None:
        return None
    return RevokedDocument(asset.revocation_reason or "", int(asset.revoked), asset.revocation_anchored is not None)


def _content(salt: bytes, root: bytes, rows: Sequence[sa.Row[Any]]) -> ContentDocument:
    return ContentDocument(salt=salt.hex(), root=root.hex(), files=_documents(rows))


def _documents(rows: Sequence[sa.Row[Any]]) -> list[FileDocument]:
    return [FileDocument(row.path, row.size, row.digest, row.parts_root) for row in rows]
