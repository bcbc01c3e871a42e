"""Proofs from a real network, before and after most of its validators were replaced.

POLYSHARE_WRITE_VECTORS=1 writes them to tests/vectors/proofs, for the tests of the verifiers.
"""

from __future__ import annotations

import os
import time
from dataclasses import replace
from pathlib import Path

import msgspec
import pytest

from harness.proofs.making_vectors import with_history, write_vector
from harness.worlds.proven_world import ProvenWorld
from polyshare.core.api import AssetDocument
from polyshare.core.domain.trust_root import TrustRoot, Validators
from polyshare.errors import Undecided
from polyshare.registry.ledger.deploy import deploy_contracts
from polyshare.registry.ledger.keys import make_key
from polyshare.registry.ledger.writer import ChainLedger
from polyshare.verify.checks.proof import check_block
from polyshare.verify.ledger.rpc import Rpc
from tests.infra.qbft.network import Network, Validator
from tests.infra.qbft.votes import propose, wait_until


def join(network: Network) -> Validator:
    """Add a node to the network, and then to its validators."""
    voters, new = list(network.validators), network.another()
    new.start()
    for voter in voters:
        if voter.process is not None:
            with Rpc(voter.console) as rpc:
                rpc.call("admin_addPeer", new.enode)
    network.wait_for_blocks(3, by=new)
    propose(voters, new, True)
    wait_until(network, True, new)
    return new


def test_proof_follows_the_validators_since_they_were_pinned(running: Network, tmp_path: Path) -> None:
    owner = make_key(tmp_path / "owner.key")
    with Rpc(running.validators[3].url) as rpc:
        contracts = deploy_contracts(rpc, owner, [owner.address])
        world = ProvenWorld(tmp_path, ChainLedger(rpc, contracts, owner))
        root = replace(contracts, finality=world.ledger.finality())
        assert isinstance(root.finality, Validators)
        assert root.finality.addresses == {validator.address for validator in running.validators}
        documents = with_history(world)
        assert all(world.verify(world.fetch(one), node=False, pinned=root).exit_code == 0 for one in documents)

        first, second = running.validators[:2]
        for _ in range(2):
            join(running)
        for leaving in (second, first):
            voters = [one for one in running.validators if one.process is not None]
            propose(voters, leaving, False)
            wait_until(running, False, leaving)
        running.wait_for_blocks(5, by=running.validators[3])
        later = _proven(world, root, time.monotonic() + 90)
        proof = later.proof
        assert proof is not None
        assert proof.changes
        with pytest.raises(Undecided, match=r"only [12] did"):
            check_block(msgspec.structs.replace(proof, changes=[]), root)
        if os.environ.get("POLYSHARE_WRITE_VECTORS"):
            write_vector("qbft", world, root, documents)
            write_vector("qbft-other-validators", world, root, [later])


def _proven(world: ProvenWorld, root: TrustRoot, end: float) -> AssetDocument:
    """The model's proof, once enough of the validators that were there before have sealed blocks after each change."""
    assert isinstance(root.finality, Validators)
    while True:
        document = world.proven(world.model, since=root.finality.block)
        assert document.proof is not None
        try:
            assert check_block(document.proof, root).by.endswith("of 4 validators")
            return document
        except Undecided:
            assert time.monotonic() < end
            time.sleep(1)
