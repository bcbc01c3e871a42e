"""The embedded chain: crashes, damaged files and failed connections; and tests too slow for other chains."""

from __future__ import annotations

import contextlib
import os
import threading
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import psutil
import pytest

from harness.servers.http_server import free_port
from harness.waiting import wait_until
from harness.worlds.ledger_world import Assets, Chain, chain
from polyshare.core.domain.assets import Kind
from polyshare.errors import Misconfigured, Unavailable
from polyshare.registry.ledger.gas import gas_of_all
from polyshare.registry.ledger.writer import ChainLedger
from polyshare.registry.ports import Entry, Register
from polyshare.runner.sandbox.isolation import bubblewrap
from polyshare.stack.ledger import node
from polyshare.verify.ledger.read import read_asset, read_registry
from polyshare.verify.ledger.record import trust_root_document
from polyshare.verify.ledger.rpc import NodeRefused, Rpc, hexadecimal


@pytest.fixture
def running(slow: None, tmp_path: Path) -> Iterator[Chain]:
    with chain(tmp_path / "a folder, with a name" / ("that is long " * 10) / "ledger") as started:
        yield started


def write(running: Chain, *entries: Entry) -> bytes:
    ledger = running.ledger()
    signed = ledger.sign(entries, ledger.next_nonce())  # type: ignore[arg-type]
    ledger.send(signed.raw)
    receipt = ledger.receipt(signed.hash, wait=10)
    assert receipt is not None
    assert receipt.succeeded
    return signed.hash


def registry(running: Chain) -> tuple[int, bytes]:
    state = read_registry(running.rpc.url, running.trust_root.registry)
    return state.count, state.head


def test_killed_chain_restarts_with_all_sent_transactions(running: Chain) -> None:
    assets = Assets(running.trust_root)
    entries = []
    for round_ in range(6):
        entries += [assets.record(Kind.MODEL, 1) for _ in range(3)]
        write(running, *entries[-3:])
        write(running, assets.result(entries[-1]))
        if round_ % 3 == 1:
            assert node.checkpoint(running.rpc, running.folder)
            assert not node.checkpoint(running.rpc, running.folder)
        before = registry(running)
        running.kill()
        running.restart()
        assert registry(running) == before
    write(running, assets.revocation(entries[0]))
    assert all(read_asset(running.rpc.url, assets.address(entry)).code for entry in entries)


def test_chain_killed_during_checkpoint_keeps_mined_transactions(running: Chain) -> None:
    assets = Assets(running.trust_root)
    for _ in range(4):
        mined: list[Register] = []
        killed = threading.Event()

        def load(mined: list[Register] = mined) -> None:
            with contextlib.suppress(Unavailable, AssertionError):
                while True:
                    some = [assets.record() for _ in range(5)]
                    write(running, *some)
                    mined.extend(some)

        def save(killed: threading.Event = killed) -> None:
            with contextlib.suppress(Unavailable), Rpc(running.rpc.url) as rpc:
                while not killed.wait(0.02):
                    node.checkpoint(rpc, running.folder)

        threads = [threading.Thread(target=load), threading.Thread(target=save)]
        for thread in threads:
            thread.start()
        wait_until(lambda: mined)  # noqa: B023
        time.sleep(0.2)
        running.kill()
        killed.set()
        for thread in threads:
            thread.join(timeout=30)
        running.restart()
        assert mined
        assert all(read_asset(running.rpc.url, assets.address(entry)).code for entry in mined)
        head = registry(running)
        running.kill()
        running.restart()
        assert registry(running) == head
    assert len(running.folder.checkpoints()) <= 2


def test_damaged_checkpoint_falls_back_to_older_one_or_journal(running: Chain) -> None:
    assets = Assets(running.trust_root)
    for _ in range(2):
        write(running, assets.record())
        node.checkpoint(running.rpc, running.folder)
    write(running, assets.record())
    before = registry(running)
    for _ in range(2):
        newest = running.folder.checkpoints()[0][1]
        newest.write_bytes(newest.read_bytes()[:100])
        running.kill()
        running.restart()
        assert registry(running) == before
        newest.unlink()


def test_journalled_transaction_is_sent_after_restart(running: Chain) -> None:
    assets = Assets(running.trust_root)
    entry = assets.record()
    ledger = running.ledger()
    signed = ledger.sign([entry], ledger.next_nonce())
    running.kill()
    with pytest.raises(Unavailable, match="does not answer"):
        ledger.send(signed.raw)
    running.restart()
    receipt = ledger.receipt(signed.hash, wait=10)
    assert receipt is not None
    assert read_asset(running.rpc.url, assets.address(entry)).code


def test_stopping_writes_a_complete_checkpoint(running: Chain) -> None:
    write(running, Assets(running.trust_root).record())
    before = registry(running)
    node.stop(running.process, running.folder)
    offset = running.folder.checkpoints()[0][0]
    assert list(running.folder.journal.read(offset)) == []
    running.restart()
    assert registry(running) == before


def test_node_has_no_accounts_and_writes_nothing_to_home(running: Chain) -> None:
    assert running.rpc.call("eth_accounts") == []
    with pytest.raises(NodeRefused):
        running.rpc.call("eth_sendTransaction", {"from": hexadecimal(running.owner.address), "to": "0x" + "11" * 20})
    for _ in range(20):
        write(running, Assets(running.trust_root).record())
    assert [p for p in running.folder.home.rglob("*") if p.is_file()] == []


def test_node_listens_only_on_its_private_socket(running: Chain) -> None:
    children = psutil.Process(running.process.pid).children(recursive=True)
    anvil = next(child for child in children if child.name() == "anvil")
    assert os.readlink(f"/proc/{anvil.pid}/ns/net") != os.readlink("/proc/self/ns/net")
    assert running.folder.path.stat().st_mode & 0o777 == 0o700


def test_node_keeps_its_namespace_if_bubblewrap_fails_now_and_then(running, tmp_path, monkeypatch):
    real = bubblewrap.find_bubblewrap()
    fails_each_other_time = tmp_path / "bwrap"
    fails_each_other_time.write_text(f'#!/bin/sh\nmkdir "$0.failed" && exit 1\nrmdir "$0.failed"\nexec {real} "$@"\n')
    fails_each_other_time.chmod(0o755)
    monkeypatch.setattr(bubblewrap, "find_bubblewrap", lambda: fails_each_other_time)
    running.kill()
    running.restart()
    assert "--unshare-net" in running.process.args
    assert int(running.rpc.call("eth_chainId"), 16) == node.CHAIN_ID


def test_unreachable_node_raises_unavailable(tmp_path: Path) -> None:
    address = f"http://127.0.0.1:{free_port()}"
    with pytest.raises(Unavailable, match="does not answer"):
        read_asset(address, b"a" * 20)


def test_gas_estimate_covers_actual_use_without_large_excess(running: Chain) -> None:
    assets = Assets(running.trust_root)

    def used(*entries: Entry) -> float:
        receipt = running.rpc.call("eth_getTransactionReceipt", hexadecimal(write(running, *entries)))
        return gas_of_all(entries) / int(receipt["gasUsed"], 16)  # type: ignore[arg-type]

    single, batched = [], []
    for kind in {kind.definition for kind in Kind}:
        for parents in (1, 7, 64):
            first, *more = [assets.record(kind, parents) for _ in range(41)]
            for _ in range(2):  # also with a previous version
                single.append(used(first))
                batched.append(used(*more))
                first, *more = map(assets.next, (first, *more))
    models = [assets.record(Kind.MODEL, 1) for _ in range(41)]
    write(running, *models)
    for make in (assets.result, assets.revocation, assets.attestation):
        single.append(used(make(models[0])))
        batched.append(used(*[make(model) for model in models[1:]]))
    assert min(single + batched) >= 1.0
    assert max(batched) < 1.5


def test_ledger_is_created_from_settings(running: Chain, tmp_path: Path) -> None:
    from polyshare.registry.settings import Settings

    settings = Settings.read(
        {
            "POLYSHARE_DATABASE": "sqlite://",
            **{
                f"POLYSHARE_{name}": "x"
                for name in ("S3_ENDPOINT", "S3_ACCESS_KEY_FILE", "S3_SECRET_KEY_FILE", "FUNCTIONS_URL")
            },
            **{f"POLYSHARE_{name}": "x" for name in ("EVENT_TOKEN_FILE", "JWT_ISSUER", "JWKS_FILE")},
        }
    )
    with pytest.raises(Misconfigured, match="POLYSHARE_LEDGER_RPC"):
        ChainLedger.from_settings(settings)
    settings = replace(settings, ledger_rpc=running.rpc.url, trust_root=trust_root_document(running.trust_root))
    ledger = ChainLedger.from_settings(replace(settings, ledger_key_file=str(running.folder.writer_key)))
    assert ledger.trust_root() == running.trust_root
    assert ledger.next_nonce() == 0
