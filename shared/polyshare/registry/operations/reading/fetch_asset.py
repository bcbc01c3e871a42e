"""Reading an asset: its document, which is enough to verify it, and signed URLs of its files."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import sqlalchemy as sa
from msgspec import UNSET

from polyshare.core.api import (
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
    SkippedVersion,
)
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Caller, Kind, Visibility, alias_in
from polyshare.core.domain.hashing import part_count
from polyshare.core.domain.listing import ListedFile
from polyshare.errors import Forbidden, Invalid, NotFound
from polyshare.registry.catalogue.assets import BRIEF_COLUMNS, Asset, read_brief
from polyshare.registry.catalogue.attestations import attestations_of
from polyshare.registry.catalogue.files import MAIN, REPORT, WORK, file_rows
from polyshare.registry.catalogue.moves import Move, newest_move
from polyshare.registry.catalogue.skipped import why_skipped
from polyshare.registry.catalogue.tables import assets, attestations
from polyshare.registry.catalogue.writes import WriteState
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import (
    READS_INPUTS,
    check_work_reader,
    find_content,
    is_report_reader,
    readable_among,
)
from polyshare.registry.operations.audit import note_reader
from polyshare.registry.operations.reading.lineage import ancestry
from polyshare.registry.operations.reading.origin import origin_of
from polyshare.registry.operations.rule import caller_values
from polyshare.registry.operations.signing import sign_each
from polyshare.registry.operations.uploads.blobs import part_digests
from polyshare.registry.operations.uploads.stored_files import StoredFiles, files_to_find
from polyshare.registry.ports import Bucket

SCHEMA = "polyshare/asset/1"
_HOUR, _MOST_READERS = 3600.0, 10_000
_readers: dict[tuple[str, str], float] = {}  # when a caller's reads of an asset were last written to the audit log
PARTS = {"main": MAIN, "source": ("source",), "report": (REPORT,), "work": (WORK,)}
_MOST_SKIPPED = 100
_LATER_OF_RULES = (
    sa.select(*assets.c[BRIEF_COLUMNS])
    .where(assets.c.organisation == sa.bindparam("organisation"), assets.c.name == sa.bindparam("name"))
    .where(assets.c.version > sa.bindparam("version"), assets.c.retrained_for.is_not(None))
    .order_by(assets.c.version)
    .limit(_MOST_SKIPPED)
)
_FACTS = sa.select(  # most documents then need none of these three queries
    READS_INPUTS.label("reads_inputs"),
    sa.exists().where(attestations.c.asset == sa.bindparam("asset")).label("is_attested"),
    _LATER_OF_RULES.exists().label("has_later"),
)


def document(ports: Ports, caller: Caller, reference: str, *, allow_revoked: bool = True) -> AssetDocument:
    """The document that verifies an asset. Raises as `find_content`."""
    with ports.catalogue.reading() as connection:
        asset, alias = _find_with_move(connection, caller, reference, ports.clock.now(), allow_revoked)
        return document_of(connection, ports, caller, asset, alias)


def document_of(
    connection: sa.Connection, ports: Ports, caller: Caller, asset: Asset, alias: AliasDocument | None = None
) -> AssetDocument:
    """The document of an asset that `check_content` accepts. The caller's access decides about ancestors and report."""
    now = ports.clock.now()
    facts = connection.execute(_FACTS, {"asset": asset.id, **_version_of(asset), **caller_values(caller, now)}).one()
    listed = _files(connection, asset.id)
    if listed[REPORT] and not is_report_reader(connection, caller, asset, now, reads_inputs=facts.reads_inputs):
        listed[REPORT] = []
    family = ancestry(connection, caller, asset, now)
    skipped = _skipped_after(connection, caller, asset, now) if facts.has_later else []
    sealed, (record, address) = asset.sealed, asset.on_ledger
    content = _content(sealed.salt, sealed.content_root, listed["content"])
    request = asset.request
    is_personal_user = bool(caller.subject) and caller.subject == ports.settings.personal_user
    origin = origin_of(connection, asset) if is_personal_user else None
    reads_model = asset.kind != Kind.TRANSLATION or not family[1].withheld  # the origin's evidence describes the model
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
        report=_documents(listed[REPORT]),
        lineage=family,
        revoked=revocation_of(asset),
        erased=False,
        reason=asset.reason,
        cancelled=asset.ended_by_cancellation or UNSET,
        attestations=attestations_of(connection, asset.id) if facts.is_attested else [],
        alias=alias,
        origin=origin or UNSET,
        skipped=skipped or UNSET,
        delivered=(reads_model and asset.delivered) or UNSET,
    )


def _skipped_after(connection: sa.Connection, caller: Caller, asset: Asset, now: float) -> list[SkippedVersion]:
    """The later readable versions that a model's name skips: retrained ones that got no alias, or were rolled back."""
    if asset.kind.noun != "model":
        return []
    later = [read_brief(row) for row in connection.execute(_LATER_OF_RULES, _version_of(asset))]
    causes = why_skipped(connection, later)
    readable = readable_among(connection, caller, list(causes), now) if causes else set()
    return [SkippedVersion(one.version or 0, one.address or "", causes[one.id]) for one in later if one.id in readable]


def _version_of(asset: Asset) -> dict[str, object]:
    return {"organisation": asset.organisation, "name": asset.name, "version": asset.version}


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
            return asset, alias_document(move)


def alias_document(move: Move) -> AliasDocument | None:
    """The document of an alias's move; None if the move has no record yet."""
    if move.sealed is None:
        return None
    return AliasDocument(move=decoding.convert(move.sealed, SealedMove), anchored=move.state == WriteState.DONE)


def work_files(ports: Ports, caller: Caller, reference: str) -> list[FileDocument]:
    """A model's work files. Its document omits them, because users pass documents on. Raises as `find_part`."""
    with ports.catalogue.reading() as connection:
        model = find_part(connection, caller, reference, WORK, ports.clock.now(), allow_revoked=True)
        return _documents(file_rows(connection, model.id, [WORK]))


def find_part(
    connection: sa.Connection, caller: Caller, reference: str, part: str, now: float, *, allow_revoked: bool
) -> Asset:
    """An asset, if the caller can read this part of it. Raises as `find_content` and `check_work_reader`."""
    if part not in PARTS:
        raise Invalid(f"unknown part {part[:50]!r}; supported: {', '.join(PARTS)}")
    asset = find_content(connection, caller, reference, now, allow_revoked=allow_revoked)
    if _may_quote_inputs(asset, part):
        check_work_reader(connection, caller, asset, now)
    elif part == REPORT and not is_report_reader(connection, caller, asset, now):
        raise Forbidden("only readers of the model, the dataset and the scoring program can read that program's log")
    return asset


def is_audited(asset: Asset, part: str) -> bool:
    """Whether downloads of this part are written to the audit log."""
    return _may_quote_inputs(asset, part) or asset.visibility != Visibility.PUBLIC


def _may_quote_inputs(asset: Asset, part: str) -> bool:
    return part == WORK or (part == REPORT and asset.kind == Kind.MODEL)


def sign(ports: Ports, caller: Caller, reference: str, body: AskDownloadUrls) -> list[DownloadUrl]:
    """A signed GET URL for each path. Writes the read to the audit log if the part `is_audited`."""
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        asset = find_part(connection, caller, reference, body.part, now, allow_revoked=body.allow_revoked)
        stored = files_to_find(connection, asset.id, PARTS[body.part], body.paths)
    found = stored.find(ports, body.paths)
    absent = [path for path in body.paths if path not in found]
    if absent:
        raise Invalid(f"{reference} has no file {absent[0][:200]!r} in its part {body.part}")
    if is_audited(asset, body.part):
        with ports.catalogue.transaction() as connection:
            note_reader(connection, caller, asset, now, files=len(body.paths), part=body.part)
    store, seconds = ports.store(), ports.settings.url_seconds

    def sign_file(path: str) -> DownloadUrl:
        file = found[path]
        key = stored.key(file)
        request = store.sign_get(Bucket.BLOBS, key, seconds=seconds)
        is_multipart = part_count(stored.blob_of(file).size) > 1
        digests = part_digests(ports, key) if is_multipart else []
        return DownloadUrl(request.url, dict(request.headers), digests, file.offset)

    return sign_each(ports, sign_file, body.paths)


def note_read(ports: Ports, caller: Caller, asset: str) -> None:
    """Write to the audit log that somebody reads an asset's files through the registry, unless the asset is public.

    A caller's reads are written once an hour: pages and some clients send a request for each file.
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
    _, stored, file = locate(ports, caller, reference, path, part, allow_revoked=True)
    return stored.read(ports, file, limit)


def locate(
    ports: Ports, caller: Caller, reference: str, path: str, part: str, *, allow_revoked: bool
) -> tuple[Asset, StoredFiles, ListedFile]:
    """The asset, the blobs of its part, and the file. Raises as `find_part`."""
    with ports.catalogue.reading() as connection:
        asset = find_part(connection, caller, reference, part, ports.clock.now(), allow_revoked=allow_revoked)
        stored = StoredFiles.of_rows(file_rows(connection, asset.id, PARTS[part]))
    if file := stored.find(ports, [path]).get(path):
        return asset, stored, file
    raise NotFound(f"{reference} has no file {path[:200]!r}" + ("" if stored.blobs else f": it is {asset.state}"))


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
    found: dict[str, list[sa.Row[Any]]] = {"content": [], "source": [], "result": [], REPORT: []}
    for row in file_rows(connection, asset, found.keys()):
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
