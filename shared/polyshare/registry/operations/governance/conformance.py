"""Conformance statements: attestations of a translation that also keep the measured figures.

The figures are stored beside the attestation, whose detail ends in their digest.
"""

from __future__ import annotations

import re
from hashlib import sha256

import msgspec
import rfc8785
import sqlalchemy as sa

from polyshare.core.api import Attest, Conform, Conformance, Conformances, Statement
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Caller, Kind, Role
from polyshare.core.domain.channels import BASE
from polyshare.core.earlier.format_1 import former_digest
from polyshare.errors import Invalid
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.files import MAIN, file_rows
from polyshare.registry.catalogue.tables import assets, attestations, parents
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import find, organisation_of
from polyshare.registry.operations.governance.attestations import add, attestable, seal
from polyshare.registry.operations.rule import NOT_ERASED, READABLE, caller_values
from polyshare.registry.operations.uploads.blobs import part_digests

KEY = "conformance"  # of an api.Conformance in a stored attestation
_PAGE = 100
_STORED = sa.select(attestations.c.row, attestations.c.statement[KEY].label(KEY))
_ID = attestations.c.statement[(KEY, "id")].as_string()


def conform(ports: Ports, caller: Caller, reference: str, body: Conform) -> tuple[Conformance, bool]:
    """Record a statement; returns it, and whether it is new. Raises Invalid, Conflict, Erased."""
    organisation = organisation_of(caller, body.organisation, role=Role.READER)
    statement = Statement(**{name: getattr(body, name) for name in Statement.__struct_fields__})
    now = ports.clock.now()
    with ports.catalogue.transaction() as connection:
        asset = attestable(connection, caller, reference, now)
        _check(connection, ports, asset, statement)
        named = rfc8785.dumps([asset.id, organisation, msgspec.to_builtins(statement)])
        id = sha256(b"polyshare/conformance/1\0" + named).hexdigest()
        known = connection.execute(_STORED.where(attestations.c.asset == asset.id, id == _ID)).first()
        if known is not None:
            return decoding.convert(known.conformance, Conformance), False
        made = Conformance(
            id=id, translation=asset.id, organisation=organisation, subject=caller.subject, at=now, statement=statement
        )
        add(connection, ports, caller, asset, seal(ports, summary(made), organisation, now), {KEY: made})
    return made, True


def listing(ports: Ports, caller: Caller, reference: str, cursor: str = "") -> Conformances:
    """The statements about a translation, or about a model's translations that the caller can read; newest first."""
    if cursor and not re.fullmatch(r"[0-9]{1,18}", cursor):
        raise Invalid("invalid cursor: use the cursor of the previous page")
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        asset = find(connection, caller, reference, now)
        children = sa.select(assets.c.id).join(parents, parents.c.asset == assets.c.id)
        children = children.where(parents.c.parent == asset.id, ~parents.c.role.startswith(BASE), READABLE, NOT_ERASED)
        query = _STORED.where((attestations.c.asset == asset.id) | attestations.c.asset.in_(children), _ID.is_not(None))
        if cursor:
            query = query.where(attestations.c.row < int(cursor))
        query = query.order_by(attestations.c.row.desc()).limit(_PAGE + 1)
        rows = connection.execute(query, caller_values(caller, now)).all()
    found = [decoding.convert(row.conformance, Conformance) for row in rows[:_PAGE]]
    return Conformances(found, str(rows[_PAGE - 1].row) if len(rows) > _PAGE else None)


def summary(made: Conformance) -> Attest:
    """The attestation that stands for a statement."""
    names = "provider", "runtime", "device", "driver", "architecture", "cpu"
    largest = max(output.max_absolute for output in made.statement.outputs)
    return Attest(
        outcome=made.statement.result,
        machine={name: getattr(made.statement.hardware, name) for name in names},
        detail=f"outputs differ by at most {largest:.2g}; conformance statement {made.id}",
    )


def _check(connection: sa.Connection, ports: Ports, asset: Asset, statement: Statement) -> None:
    if asset.kind != Kind.TRANSLATION:
        raise Invalid(f"{asset.id} is {asset.kind.with_article}: only translations have conformance statements")
    results = {row.path: row for row in file_rows(connection, asset.id, MAIN)}
    for path, stated in (("model.onnx", statement.onnx), ("certificate.json", statement.certificate)):
        row = results.get(path)
        digests = [row.digest] if row else []
        if row and row.parts_root:
            digests.append(former_digest([bytes.fromhex(part) for part in part_digests(ports, row.key)]))
        if stated not in digests:
            raise Invalid(f"the statement is about another {path} ({stated}) than that of {asset.id}")
    if any(output.rows_outside > output.rows for output in statement.outputs):
        raise Invalid("the statement has more rows outside the tolerance than rows")
    if statement.result == "MISMATCH" and not statement.reasons:
        raise Invalid("a MISMATCH needs at least one reason")
