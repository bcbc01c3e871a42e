"""Journal documents, from which an asset's rows are rebuilt."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

import sqlalchemy as sa

from polyshare.core.domain.assets import Kind
from polyshare.core.domain.inheritance import DERIVED
from polyshare.core.domain.metadata import Metadata
from polyshare.core.domain.scores import KEPT_SCORES
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.files import FileRow
from polyshare.registry.catalogue.tables import (
    aliases,
    assets,
    files,
    idempotency,
    inbox_drops,
    jobs,
    parents,
    requirements,
    retraining,
)
from polyshare.registry.operations.rule import PARTNER

_UPLOADED = files.c.part != "result"  # a delivered translation's result is journalled as a separate change
_FILES = sa.select(files).where(files.c.asset == sa.bindparam("asset"), _UPLOADED).order_by(files.c.position)
_DROP = sa.select(inbox_drops).where(inbox_drops.c.asset == sa.bindparam("asset"))
_KEYS = sa.select(idempotency).where(idempotency.c.asset == sa.bindparam("asset"))
_JOB = sa.select(jobs.c.action, jobs.c.organisations).where(jobs.c.asset == sa.bindparam("asset"))
_LINKS = (
    sa.select(parents.c.parent, parents.c.role, assets.c.address)
    .join(assets, parents.c.parent == assets.c.id)
    .where(parents.c.asset == sa.bindparam("asset"))
    .order_by(parents.c.position)
)
_MOVES = sa.select(aliases).where(aliases.c.asset == sa.bindparam("asset")).order_by(aliases.c.at)
_MOVE = ("alias", "removed", "by", "by_rule", "at", "id", "address", "sealed", "evidence")  # fields of an alias move
_REQUIREMENT = ("alias", "dataset", "terms", "by", "at")  # fields of a change of an alias's requirement

# Fields of a registration that remain after the asset is erased.
PERMANENT = ("id", "kind", "organisation", "owner", "name", "version", "supersedes", "visibility", "created")
# Further fields that remain after an erasure. A document has them only if they are set.
MARKS = "retrained_for", "is_linked_by_weights", "origin_contracts"


def registration_document(connection: sa.Connection, row: Asset) -> dict[str, Any]:
    """The journal document of a registration."""
    mine = {"asset": row.id}
    keys = connection.execute(_KEYS, mine).mappings()
    has_job = row.request is not None and row.origin_contracts is None
    return {
        **_permanent(row, links_of(connection, row)),
        "salt": row.sealed.salt.hex(),
        "content_root": row.sealed.content_root.hex(),
        "metadata": row.sealed.metadata,
        "request": row.request,
        "revealed": row.revealed,
        "source_copies": row.source_copies,
        "job": dict(connection.execute(_JOB, mine).mappings().one()) if has_job else None,
        **({"origin_proofs": row.origin_proofs} if row.origin_proofs else {}),
        "files": files_document(connection.execute(_FILES, mine).mappings()),
        # Idempotency keys work also after a rebuild.
        "idempotency": [{**_only(key, "subject", "key", "at"), "request": key["request"].hex()} for key in keys],
        "drop": drop_document(connection, row.id),
    }


def erased_document(connection: sa.Connection, row: Asset) -> dict[str, Any]:
    """The journal document of an erased asset."""
    required = sa.select(requirements).where(requirements.c.name == row.name, requirements.c.asset == row.id)
    retrained = sa.select(retraining).filter_by(organisation=row.organisation, name=row.name, asset=row.id)
    return {
        **_permanent(row, links_of(connection, row)),  # its links are on the ledger anyway
        "fields": lasting_fields(row),
        "files": [],
        "drop": drop_document(connection, row.id),  # prevents a new ingest of the same inbox files
        "aliases": [_only(move, *_MOVE) for move in connection.execute(_MOVES, {"asset": row.id}).mappings()],
        "requirements": [_only(change, *_REQUIREMENT) for change in connection.execute(required).mappings()],
        "retraining": [_only(one, "alias", "topic", "state", "at") for one in connection.execute(retrained).mappings()],
        "erased": row.erased,
        "erases_reports": row.erases_reports,
        "outcome": row.outcome,
        "revoked": row.revoked,
        "revocation_reason": row.revocation_reason,
    }


def lasting_fields(row: Asset) -> dict[str, Any]:
    """The fields that an erasure keeps of an evaluation: the partner for whom it counts, and its KEPT_SCORES."""
    if row.kind != Kind.EVALUATION:
        return {}
    return {name: row.fields[name] for name in (PARTNER, KEPT_SCORES) if name in row.fields}


def own_fields(sealed: dict[str, Any]) -> dict[str, Any]:
    """The fields of a sealed document that the registry did not set itself."""
    return {name: value for name, value in Metadata.from_json(sealed).values().items() if name not in DERIVED}


def drop_document(connection: sa.Connection, asset: str) -> dict[str, str] | None:
    """The columns that identify the upload to the inbox (a *drop*) from which an asset was ingested, or None."""
    dropped = connection.execute(_DROP, {"asset": asset}).mappings().first()
    return None if dropped is None else _only(dropped, "prefix", "etag", "listing")


def files_document(rows: Iterable[Mapping[Any, Any]]) -> list[FileRow]:
    """The journal document of rows of `files`."""
    return [_only(row, "part", "path", "size", "digest", "parts_root", "key") for row in rows]


def links_of(connection: sa.Connection, row: Asset) -> list[Any]:
    """An asset's parents in order, each with its role and address. A dataset has none."""
    return [] if row.kind == Kind.DATASET else list(connection.execute(_LINKS, {"asset": row.id}))


def _permanent(row: Asset, links: Iterable[Any]) -> dict[str, Any]:
    record, address = row.on_ledger
    return {
        **{name: getattr(row, name) for name in PERMANENT},
        "access": row.access,
        **{name: getattr(row, name) for name in MARKS if getattr(row, name)},
        "record": record.hex(),
        "address": address,
        "parents": [{"parent": link.parent, "role": link.role} for link in links],
    }


def _only(row: Mapping[Any, Any], *names: str) -> dict[str, Any]:
    return {name: row[name] for name in names}
