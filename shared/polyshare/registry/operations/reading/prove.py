"""The state of assets' contracts: read from a ledger node, or proven."""

from __future__ import annotations

import re
import uuid
from dataclasses import replace

import msgspec
import sqlalchemy as sa

from polyshare.core.api import ContractState, LedgerProof, Recorded, Records, TrustRootDocument
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Caller
from polyshare.errors import Conflict, Invalid
from polyshare.registry.catalogue.tables import aliases, assets
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import find
from polyshare.registry.operations.reading.fetch_asset import chain
from polyshare.verify.ledger import Record, clone_code, read_trust_root, trust_root_document

_PAGE = 500


def trust(ports: Ports) -> TrustRootDocument:
    """The trust root according to this registry, with those who vouch for the ledger's blocks now."""
    finality = ports.ledger().finality()
    root = msgspec.structs.asdict(chain(ports)) | trust_root_document(
        replace(read_trust_root(ports.settings.trust_root), finality=finality)
    )
    return decoding.convert(root, TrustRootDocument)


def proof(ports: Ports, address: str, since: int, logged: int, move: str = "") -> LedgerProof:
    """Prove an asset and its ancestors, or the registry, and an alias's move. Raises Invalid, NotFound, Unavailable."""
    return ports.ledger().prove(parse_address(address), since, logged, parse_address(move) if move else None)


def parse_address(text: str) -> bytes:
    if not re.fullmatch("0x[0-9a-fA-F]{40}", text):
        raise Invalid("a contract's address is 0x and 40 hexadecimal digits")
    return bytes.fromhex(text[2:])


def records(ports: Ports, cursor: str) -> Records:
    """The contracts of all assets and moves that are on the ledger, by pages in the order of their ids."""
    anchored = sa.select(assets.c.id, assets.c.address).where(assets.c.anchored.is_not(None), assets.c.id > cursor)
    moved = sa.select(aliases.c.id, aliases.c.address).where(aliases.c.id > cursor)
    with ports.catalogue.reading() as connection:
        rows = [row for query in (anchored, moved) for row in connection.execute(query.order_by("id").limit(_PAGE))]
    rows = sorted(rows, key=lambda row: str(row.id))[:_PAGE]
    numbers = ports.ledger().numbers([uuid.UUID(row.id).bytes for row in rows])
    found = [Recorded(number, row.address) for number, row in zip(numbers, rows, strict=True) if number]
    return Records(found, rows[-1].id if len(rows) == _PAGE else None)


def contract(ports: Ports, caller: Caller, reference: str) -> ContractState:
    """The state of an asset's contract, as a ledger node reports it.

    Raises NotFound, Conflict before the asset has a record, and Unavailable when the node does not answer.
    """
    with ports.catalogue.reading() as connection:
        asset = find(connection, caller, reference, ports.clock.now())
    if asset.address is None or asset.record is None:
        raise Conflict(f"{reference} is {asset.state}: it has no contract yet")
    state = ports.ledger().asset(bytes.fromhex(asset.address[2:]))
    root = read_trust_root(ports.settings.trust_root)
    known = state.code == clone_code(root.definitions[asset.kind.definition], asset.record)
    answer = ContractState(
        id=asset.id,
        kind=asset.kind.label,
        address=asset.address,
        chain=chain(ports),
        anchored=known,
        block=state.block,
    )
    if known:
        record = Record.decode(asset.kind.definition, asset.record)
        answer.schema = asset.record[0]
        answer.commitment = record.commitment.hex()
        answer.metadata_root = record.metadata_root.hex()
        answer.parents = ["0x" + parent.hex() for parent in record.parents]
        answer.supersedes = "0x" + record.supersedes.hex() if record.supersedes else None
        answer.environment = record.environment.hex() if record.environment else None
        answer.opset = record.opset
        answer.result = state.result.hex() if any(state.result) else None
        answer.revocation = state.revocation.hex() if any(state.revocation) else None
    return answer
