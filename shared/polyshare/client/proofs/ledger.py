"""Get proofs of the ledger's state, from the registry or from a node."""

from __future__ import annotations

from contextlib import suppress
from functools import partial

from polyshare import api
from polyshare.client import queries
from polyshare.client.connection import Connection
from polyshare.client.profile import Profile
from polyshare.client.proofs.memory import Memory
from polyshare.client.proofs.successor import follow
from polyshare.errors import NotFound, PolyshareError
from polyshare.ledger.proofs.headers import Header
from polyshare.ports import Log, TrustRoot, Validators
from polyshare.verify import ProofSource, node_source
from polyshare.verify.proof import Rewritten
from polyshare.verify.versions import outcome_nodes


def trusted(connection: Connection) -> Profile:
    """The profile that verification uses. If it pins contracts of format 1, it has their successors instead."""
    if connection.successor is None:
        found = follow(connection.profile, partial(queries.chain, connection))
        if found is not connection.profile:
            connection.successor = found
    return connection.successor or connection.profile


def proof_source(connection: Connection) -> ProofSource:
    """The registry, or the profile's node if the trust root has no validators or log."""
    profile = trusted(connection)
    root = profile.trust_root()
    if root is not None and root.finality is None and profile.rpc:
        return node_source(profile.rpc, root)

    def newest(document: api.AssetDocument) -> api.LedgerProof:
        try:
            proof = prove_asset(connection, document.address)
        except NotFound:
            _check_not_lost(connection, document, root)
            raise
        with suppress(PolyshareError):  # the document may be older than attestations and revocations
            current = queries.document(connection, document.id)
            document.attestations, document.revoked = current.attestations, current.revoked or document.revoked
            revoked = {one.address for one in current.lineage if one.revoked}
            for relative in document.lineage:
                relative.revoked |= relative.address in revoked
        return proof

    return ProofSource(newest)


def prove(connection: Connection, address: str) -> api.LedgerProof:
    """Prove the current state of a contract. Raises Mismatch if the ledger's log contradicts an earlier proof."""
    pinned = connection.profile.trust_root()
    finality = pinned.finality if pinned is not None else None
    since = finality.block if isinstance(finality, Validators) else 0
    memory = Memory(finality.key) if isinstance(finality, Log) else None
    query = {"pinned": since, "logged": memory.size if memory else 0}
    proof = connection.endpoint.call("GET", "prove", f"/proof/{address}", api.LedgerProof, query=query)
    if memory and proof.log:
        memory.extend(proof.log, Header(proof.block.header))
    return proof


def prove_asset(connection: Connection, address: str) -> api.LedgerProof:
    """A proof that also shows whether the trainings of the next versions failed, if the caller can read them."""

    def result_of(version: str) -> api.RelativeResult | None:
        return next((one.result for one in queries.lineage(connection, version).assets), None)

    proof = prove(connection, address)
    with suppress(PolyshareError):  # the claim `newest` stays open then
        for node in outcome_nodes(proof, bytes.fromhex(address[2:]), result_of):
            proof.nodes.append(node)
    return proof


def _check_not_lost(connection: Connection, document: api.AssetDocument, root: TrustRoot | None) -> None:
    """Raises Rewritten if a document has a proof from an embedded ledger that now lacks its contract."""
    if root is None or not isinstance(root.finality, Log) or document.proof is None:
        return
    if document.chain.registry.lower() == f"0x{root.registry.hex()}":
        prove(connection, document.chain.registry)  # raises if this is not that ledger
        raise Rewritten("the registry's ledger has lost this asset, such as by a restore: register its files again")
