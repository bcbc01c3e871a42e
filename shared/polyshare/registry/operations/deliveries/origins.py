"""The origins (other registries' organisations) whose deliveries an organisation trusts, and their recalls.

Each organisation has its own origins and recalls. An admin can trust any keys, and must not be able to recall the
models of other organisations with them.
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec
import sqlalchemy as sa

from polyshare.core.api import TrustedOrigin, TrustedOrigins, TrustOrigin
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Caller, Role, check_name
from polyshare.core.domain.delivery import ledger_name
from polyshare.core.domain.signature import parse_key
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Invalid, Misconfigured, NotFound
from polyshare.registry.catalogue.position import advance
from polyshare.registry.catalogue.tables import origin_recalls, origins
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import organisation_of
from polyshare.registry.operations.audit import note
from polyshare.registry.operations.registration.received import lock_origins
from polyshare.registry.ports import Bucket
from polyshare.verify.ledger import read_trust_root, trust_root_document

_FOLDER = "0-origins/"  # in the journal; it sorts before all ids, as that of `inbox.receipts` does
_LONGEST_TRUST_ROOT = 12_000  # bytes; it must fit into a metadata field


class _Trusted(msgspec.Struct, frozen=True, tag="trust"):
    """A row of `origins`. The journal stores it as JSON."""

    organisation: str
    ledger: str
    origin: str
    trust_root: dict[str, object] | None  # None if the trust has ended
    by: str
    at: float


class _Recalled(msgspec.Struct, frozen=True, tag="recall"):
    """A row of `origin_recalls`. The journal stores it as JSON."""

    organisation: str
    ledger: str
    address: str
    reason: str


def listed(ports: Ports, caller: Caller, organisation: str | None) -> TrustedOrigins:
    """The origins that an organisation trusts. Only its members can list them."""
    organisation = organisation_of(caller, organisation, role=Role.READER)
    query = sa.select(origins).where(origins.c.organisation == organisation, origins.c.trust_root.is_not(None))
    with ports.catalogue.reading() as connection:
        rows = connection.execute(query.order_by(origins.c.at)).all()
    return TrustedOrigins([TrustedOrigin(ledger=row.ledger, origin=row.origin, by=row.by, at=row.at) for row in rows])


def set_trust(ports: Ports, caller: Caller, body: TrustOrigin) -> TrustedOrigins:
    """Begin, renew or end the trust in an origin. Only for admins. Raises Invalid or NotFound."""
    organisation = organisation_of(caller, body.organisation, role=Role.ADMIN)
    check_name(body.origin, "organisation")
    ledger = ledger_name(body.trust_root.chain_id, body.trust_root.registry)
    root = _checked_root(body) if body.trusted else None
    with ports.catalogue.transaction() as connection:
        lock_origins(connection, organisation)
        if root is None and body.origin not in trusted_roots(connection, organisation, ledger):
            raise NotFound(f"{organisation} doesn't trust {body.origin} on the ledger {ledger}")
        now = ports.clock.now()
        action = "trust origin" if root else "distrust origin"
        note(
            connection,
            caller,
            action,
            None,
            now,
            organisation=organisation,
            detail={"origin": body.origin, "ledger": ledger},
        )
        _record(connection, ports, _Trusted(organisation, ledger, body.origin, root, caller.subject, now))
    return listed(ports, caller, organisation)


def trusted_roots(connection: sa.Connection, organisation: str, ledger: str) -> dict[str, TrustRoot]:
    """The trust root of each trusted origin on a ledger, by the origin's name, the oldest first."""
    query = sa.select(origins).filter_by(organisation=organisation, ledger=ledger).order_by(origins.c.at)
    return {row.origin: read_trust_root(row.trust_root) for row in connection.execute(query) if row.trust_root}


def remember_recalls(
    connection: sa.Connection, ports: Ports, organisation: str, ledger: str, reasons: Mapping[str, str]
) -> None:
    """Keep the revocations of these contracts for ever, so that no older delivery brings their models back."""
    known = set(
        connection.scalars(sa.select(origin_recalls.c.address).filter_by(organisation=organisation, ledger=ledger))
    )
    for address in sorted(reasons.keys() - known):
        _record(connection, ports, _Recalled(organisation, ledger, address, reasons[address]))


def restore(ports: Ports) -> None:
    """For a rebuild: read the origins and their recalls from the journal."""
    for item in ports.store().list(Bucket.JOURNAL, _FOLDER):
        entry = decoding.decoder(_Trusted | _Recalled).decode(ports.store().get(Bucket.JOURNAL, item.key))
        with ports.catalogue.transaction() as connection:
            _save(connection, entry)


def copy_origins(source: sa.Connection, ports: Ports) -> None:
    """For a restore: adopt the origins and the recalls in another catalogue."""
    with ports.catalogue.transaction() as connection:
        for row in source.execute(sa.select(origins)):
            _record(connection, ports, _Trusted(*row))
        for row in source.execute(sa.select(origin_recalls)):
            _record(connection, ports, _Recalled(*row))


def _checked_root(body: TrustOrigin) -> dict[str, object]:
    for key in body.signers.values():
        parse_key(key)
    try:
        root = read_trust_root(msgspec.to_builtins(body.trust_root) | {"signers": body.signers})
    except Misconfigured as error:
        raise Invalid("the trust root is malformed: the origin gets it with polyshare trust show --json") from error
    if root.finality is None:
        raise Invalid("the trust root names nobody who vouches for blocks: the origin must run polyshare trust pin")
    document = trust_root_document(root)
    if len(msgspec.json.encode(document)) > _LONGEST_TRUST_ROOT:
        raise Invalid(f"the trust root has more than {_LONGEST_TRUST_ROOT:,} bytes")
    return document


def _record(connection: sa.Connection, ports: Ports, entry: _Trusted | _Recalled) -> None:
    _save(connection, entry)
    advance(connection)
    ports.store().put(Bucket.JOURNAL, _FOLDER + ports.new_id(), msgspec.json.encode(entry), if_absent=True)
    ports.store().flush(Bucket.JOURNAL)


def _save(connection: sa.Connection, entry: _Trusted | _Recalled) -> None:
    if isinstance(entry, _Trusted):
        _save_trust(connection, entry)
    else:
        _save_recall(connection, entry)


def _save_trust(connection: sa.Connection, entry: _Trusted) -> None:
    """Store an entry unless a newer one exists. The journal's objects have no order, so their times decide."""
    key = {"organisation": entry.organisation, "ledger": entry.ledger, "origin": entry.origin}
    connection.execute(origins.delete().filter_by(**key).where(origins.c.at <= entry.at))
    if connection.execute(sa.select(origins).filter_by(**key)).first() is None:
        connection.execute(origins.insert(), msgspec.structs.asdict(entry))


def _save_recall(connection: sa.Connection, entry: _Recalled) -> None:
    key = {"organisation": entry.organisation, "ledger": entry.ledger, "address": entry.address}
    if connection.execute(sa.select(origin_recalls).filter_by(**key)).first() is None:
        connection.execute(origin_recalls.insert(), msgspec.structs.asdict(entry))
