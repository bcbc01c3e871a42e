"""Get proofs of the ledger's state, from the registry or from a node."""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial

import msgspec

from polyshare.client.calls import queries
from polyshare.client.calls.connection import Connection
from polyshare.client.earlier.successor import follow
from polyshare.client.profile import Profile
from polyshare.client.proofs.memory import CheckpointMemory, SealedMemory
from polyshare.client.proofs.way_forward import way_forward
from polyshare.core import api
from polyshare.core.domain.trust_root import Log, TrustRoot, Validators
from polyshare.errors import Forbidden, NotFound, PolyshareError, Unauthenticated
from polyshare.verify import ProofSource, node_source, prove_with
from polyshare.verify.checks import ProvenState, Rewritten, check_block, outcome_nodes
from polyshare.verify.ledger import Header, move_address, read_trust_root

_LAG_SECONDS = 2.0  # for a node to get the newest blocks


def trusted(connection: Connection) -> Profile:
    """The profile that verification uses. If `polyshare upgrade` has replaced its contracts, it has the new ones."""
    if connection.successor is None:
        found = follow(connection.profile, partial(queries.chain, connection))
        if found is not connection.profile:
            connection.successor = found
    return connection.successor or connection.profile


def proof_source(connection: Connection, hint: api.Hint | None = None) -> ProofSource:
    """The source of new proofs: the registry, or the profile's node if the trust root has no validators or log.

    With each proof from the registry, the document also gets the asset's current revocations. A `hint`, the registry's
    notice of a change, has them too, and saves that request.
    """
    profile = trusted(connection)
    root = profile.trust_root()
    if root is not None and root.finality is None and profile.rpc:
        return node_source(profile.rpc, root)

    def newest(document: api.AssetDocument) -> api.LedgerProof:
        try:
            proof = prove_asset(connection, document)
        except NotFound:
            _check_not_lost(connection, document, root)
            raise
        if hint is not None:
            document.revoked = hint.revoked or document.revoked
            return proof
        with suppress(PolyshareError):  # the document may be older than attestations and revocations
            current = queries.document(connection, document.id)
            document.attestations, document.revoked = current.attestations, current.revoked or document.revoked
            revoked = {one.address for one in current.lineage if one.revoked}
            for relative in document.lineage:
                relative.revoked |= relative.address in revoked
        return proof

    return ProofSource(newest)


def prove(connection: Connection, address: str, move: str | None = None) -> api.LedgerProof:
    """Prove the state of a contract, and of an alias's move. Raises Mismatch if an earlier proof contradicts it."""

    def request(since: int = 0, logged: int = 0) -> api.LedgerProof:
        query = {"pinned": since, "logged": logged, "move": move}
        asked = "GET", "prove", f"/proof/{address}", api.LedgerProof
        try:
            return connection.endpoint.call(*asked, query=query)
        except (
            Unauthenticated,
            Forbidden,
        ):  # proofs are public, and a recall must reach a device whose token has ended
            return connection.endpoint.anonymous().call(*asked, query=query)

    pinned = connection.profile.trust_root()
    if pinned is None or pinned.finality is None:
        return request()
    if isinstance(pinned.finality, Validators):
        return _prove_sealed(partial(request, since=pinned.finality.block), pinned)
    memory = CheckpointMemory(pinned.finality.key)
    proof = request(logged=memory.size)
    if proof.log:
        try:
            memory.extend(proof.log, Header(proof.block.header))
        except Rewritten as error:
            raise Rewritten(f"{error.message}. {way_forward(connection.profile)}") from error
    return proof


def _prove_sealed(request: Callable[[], api.LedgerProof], pinned: TrustRoot) -> api.LedgerProof:
    """Get a proof from a ledger with validators. Raises Rewritten if it is older than the last proof.

    It tries a second time, because the registry may have changed to a node that is a little behind.
    """

    def attempt() -> api.LedgerProof:
        memory, proof = SealedMemory(pinned), request()
        try:
            block = check_block(proof, pinned)
        except PolyshareError:  # verification reports the problem
            return proof
        memory.extend(block.header)
        return proof

    with suppress(Rewritten):
        return attempt()
    time.sleep(_LAG_SECONDS)
    return attempt()


def proven_state(connection: Connection, root: TrustRoot, address: bytes) -> ProvenState:
    """The current state of a contract. Raises as `prove` and `check_block` do."""
    node = proof_source(connection).trusted
    if node:
        proof = prove_with(trusted(connection).rpc or "", root, address)
    else:
        proof = prove(connection, f"0x{address.hex()}")
    return ProvenState(proof, check_block(proof, root, node).header)


def prove_asset(connection: Connection, document: api.AssetDocument) -> api.LedgerProof:
    """A proof of an asset and its alias.

    It also shows whether the trainings of the next versions failed, if the caller can read them.
    """

    def result_of(version: str) -> api.RelativeResult | None:
        return next((one.result for one in queries.lineage(connection, version).assets), None)

    address, move = document.address, None
    if document.alias is not None:
        root = trusted(connection).trust_root() or read_trust_root(msgspec.to_builtins(document.chain))
        move = f"0x{move_address(document.alias.move, root).hex()}"
    proof = prove(connection, address, move)
    with suppress(PolyshareError):  # the claim `newest` stays open then
        for node in outcome_nodes(proof, document, result_of):
            proof.nodes.append(node)
    return proof


def _check_not_lost(connection: Connection, document: api.AssetDocument, root: TrustRoot | None) -> None:
    """Raises Rewritten if a document has a proof from an embedded ledger that now lacks its contract."""
    if root is None or not isinstance(root.finality, Log) or document.proof is None:
        return
    if document.chain.registry.lower() == f"0x{root.registry.hex()}":
        prove(connection, document.chain.registry)  # raises if this is not that ledger
        raise Rewritten("the registry's ledger has lost this asset, such as by a restore: register its files again")
