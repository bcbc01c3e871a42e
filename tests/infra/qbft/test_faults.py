"""The ledger's writer with failed validators: it continues, or halts and resumes, without losing records."""

from __future__ import annotations

import threading
import time
from pathlib import Path

import pytest
import sqlalchemy as sa

from polyshare.errors import Misconfigured, Unavailable
from polyshare.registry.catalogue.tables import transactions
from polyshare.registry.ledger.contract import call_data, wait_for_receipt
from polyshare.registry.ledger.keys import make_key
from polyshare.registry.ledger.signing import sign_transaction
from polyshare.registry.ledger.writer import ChainLedger
from polyshare.verify.ledger.rpc import NodeRefused, Rpc, hexadecimal
from tests.infra.qbft.anchoring import Anchoring
from tests.infra.qbft.network import Validator


def test_anchoring_continues_with_one_validator_stopped(anchoring: Anchoring) -> None:
    before = anchoring.count()
    anchoring.network.validators[3].stop()
    entries = anchoring.want(50)
    assert anchoring.anchor() == 50
    anchoring.check(entries, before)


def test_writer_switches_nodes_when_its_node_is_killed(anchoring: Anchoring) -> None:
    before = anchoring.count()
    used = next(v for v in anchoring.network.validators if v.url == anchoring.nodes.url)
    entries = anchoring.want(400)
    killer = threading.Timer(1.5, used.kill)
    killer.start()
    anchoring.anchor_with_retries()
    killer.join()
    more = anchoring.want(1)
    anchoring.anchor_with_retries()
    assert anchoring.nodes.url != used.url
    anchoring.check(entries + more, before)


def test_anchoring_halts_without_quorum_and_resumes_without_duplicates(anchoring: Anchoring) -> None:
    before = anchoring.count()
    first = anchoring.want(5)
    assert anchoring.anchor() == 5
    for validator in anchoring.network.validators[2:]:
        validator.kill()
    entries = anchoring.want(20)
    with pytest.raises(Unavailable, match="check that enough validators are running"):
        anchoring.anchor()
    assert anchoring.count() == before + 5
    anchoring.network.validators[2].start()
    print(f"resumed {anchoring.anchor_with_retries():.0f} s after the third validator came back")
    anchoring.check(first + entries, before)
    with anchoring.catalogue.reading() as connection:
        used = connection.execute(sa.select(transactions.c.nonce, transactions.c.state)).all()
    assert [tuple(row) for row in used] == [(0, "mined"), (1, "mined")]


def test_writer_leaves_a_node_isolated_from_its_peers(anchoring: Anchoring) -> None:
    before, used = anchoring.count(), next(v for v in anchoring.network.validators if v.url == anchoring.nodes.url)
    others = [v for v in anchoring.network.validators if v is not used]
    peers = used.permissioned.read_text()
    used.permissioned.write_text("[]")  # so that they don't reconnect
    _tell_peers("admin_removePeer", used, others)
    with Rpc(used.url) as rpc:
        while int(rpc.call("net_peerCount"), 16) > 0:
            time.sleep(0.1)
    height = used.height()
    entries = anchoring.want(3)
    anchoring.anchor_with_retries()
    assert used.height() == height
    assert anchoring.nodes.url != used.url
    used.permissioned.write_text(peers)
    _tell_peers("admin_addPeer", used, others)
    anchoring.network.wait_for_blocks(5, by=used)
    anchoring.check(entries, before)


def _tell_peers(method: str, one: Validator, others: list[Validator]) -> None:
    for other in others:
        for node, peer in ((one, other), (other, one)):
            with Rpc(node.console) as rpc:
                rpc.call(method, peer.enode)


def test_transaction_lost_by_killed_nodes_can_be_resent(anchoring: Anchoring) -> None:
    ledger, entry = anchoring.ledger(), anchoring.assets.record()
    signed = ledger.sign([entry], ledger.next_nonce())
    for validator in anchoring.network.validators:
        with Rpc(validator.url) as rpc:
            rpc.call("miner_stop")
    with Rpc(anchoring.network.validators[0].url) as rpc:
        rpc.call("eth_sendRawTransaction", hexadecimal(signed.raw))
    for validator in anchoring.network.validators:
        validator.kill()
        (validator.folder / "geth" / "transactions.rlp").unlink(missing_ok=True)  # its saved transaction pool
    anchoring.network.start_all()
    assert ledger.receipt(signed.hash) is None
    ledger.send(signed.raw)
    ledger.send(signed.raw)
    receipt = ledger.receipt(signed.hash, wait=60)
    assert receipt is not None
    assert receipt.succeeded
    assert ledger.asset(anchoring.assets.address(entry)).code


def test_gas_is_free_and_paid_transactions_are_rejected(anchoring: Anchoring) -> None:
    assert int(anchoring.nodes.call("eth_getBalance", hexadecimal(anchoring.writer.address), "latest"), 16) == 0
    from eth_account import Account

    paying = {"nonce": 0, "gasPrice": 1, "gas": 21_000, "to": "0x" + "11" * 20, "value": 0, "chainId": 1337}
    raw = Account.sign_transaction(paying, b"k" * 32).raw_transaction
    with pytest.raises(NodeRefused):
        anchoring.nodes.call("eth_sendRawTransaction", hexadecimal(raw))
    anchoring.want(1)
    assert anchoring.anchor() == 1


def test_unauthorised_key_cannot_write(anchoring: Anchoring, tmp_path: Path) -> None:
    before, stranger, entry = anchoring.count(), make_key(tmp_path / "stranger.key"), anchoring.assets.record()
    ledger = ChainLedger(anchoring.nodes, anchoring.trust_root, stranger)
    with pytest.raises(Misconfigured, match="its owner must allow"):
        ledger.sign([entry], 0)
    data = call_data([entry])
    raw = sign_transaction(stranger, chain_id=1337, nonce=0, gas=500_000, to=anchoring.trust_root.registry, data=data)
    ledger.send(raw.raw)
    mined = wait_for_receipt(anchoring.nodes, raw.hash, 30)
    assert mined is not None
    assert mined["status"] == 0
    assert ledger.receipt(raw.hash) is None
    assert anchoring.count() == before


def test_anchoring_a_thousand_records(anchoring: Anchoring) -> None:
    anchoring.want(1)
    anchoring.anchor()  # loads lazy imports
    entries, before = anchoring.want(1000), anchoring.count()
    start = time.monotonic()
    assert anchoring.anchor() == 1000
    seconds = time.monotonic() - start
    print(f"1,000 records anchored in {seconds:.1f} s: {1000 / seconds:.0f} a second")
    anchoring.check(entries, before)
