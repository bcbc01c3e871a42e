"""Adding and removing a validator by vote, as in docs/operate.md."""

from __future__ import annotations

import shutil

from polyshare.verify.ledger.rpc import Rpc
from tests.infra.qbft.network import Network
from tests.infra.qbft.votes import propose, validators, wait_until


def test_fifth_validator_can_be_added_and_removed_by_vote(running: Network) -> None:
    running.start_all()
    four = list(running.validators)
    fifth = running.another()
    fifth.start()
    for voter in four:
        with Rpc(voter.console) as rpc:
            rpc.call("admin_addPeer", fifth.enode)
    running.wait_for_blocks(3, by=fifth)  # it must sync before it votes
    assert len(validators(running)) == 4
    propose(four[:3], fifth, True)
    wait_until(running, True, fifth)
    assert len(validators(running)) == 5
    four[3].stop()  # with five validators, one may be down
    running.wait_for_blocks(5)
    four[3].start()
    propose([*four[:3], fifth], fifth, False)
    wait_until(running, False, fifth)
    fifth.stop()
    running.wait_for_blocks(5)
    assert len(validators(running)) == 4


def test_validator_with_lost_disk_recovers_from_its_key(running: Network) -> None:
    running.start_all()
    lost, witness = running.validators[3], running.validators[0]
    lost.kill()
    shutil.rmtree(lost.folder / "geth" / "chaindata")
    shutil.rmtree(lost.folder / "geth" / "lightchaindata")
    lost.begin(running.genesis)
    height = witness.height()
    lost.start()
    running.wait_for_blocks(height + 3, by=lost)
    running.start_all()  # it has the blocks, but may not be connected to all others yet
    running.validators[2].stop()  # so the recovered one is needed for a quorum
    running.wait_for_blocks(5, by=witness)
