"""Deployment of the contracts: interrupted deployments resume, and each problem on the chain is reported."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from harness.servers.http_server import free_port
from harness.worlds.ledger_world import CHAINS, Assets, Chain, Deployed, chain, qbft, read_contract_of
from polyshare.errors import Conflict, Forbidden, Misconfigured, Mismatch, TooLarge, Unavailable
from polyshare.registry.ledger.contract import call_data, created_address, is_writer, send_raw, wait_for_receipt
from polyshare.registry.ledger.deploy import DeploymentStep, allow, deploy_contracts, plan_deployment, send_deployment
from polyshare.registry.ledger.journal import Journal
from polyshare.registry.ledger.keys import make_key
from polyshare.registry.ledger.node_folder import NodeFolder
from polyshare.registry.ledger.rights import accepting, allowing, read_rights, transferring
from polyshare.registry.ledger.signing import sign_transaction
from polyshare.registry.ledger.writer import ChainLedger
from polyshare.registry.settings import Settings
from polyshare.stack.ledger import node
from polyshare.verify.ledger.read import check_trust_root, read_registry
from polyshare.verify.ledger.record import trust_root_document
from polyshare.verify.ledger.rpc import NodeRefused, Nodes, Rpc, hexadecimal


@pytest.fixture(params=CHAINS, scope="module")
def running(slow: None, request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Deployed]:
    started = chain if request.param == "chain" else qbft
    with started(tmp_path_factory.mktemp("ledger")) as deployed:
        yield deployed


@pytest.fixture
def anvil(slow: None, tmp_path: Path) -> Iterator[Chain]:
    with chain(tmp_path / "ledger") as started:
        yield started


class CutOff(Rpc):
    """A connection that breaks after a number of transactions."""

    def __init__(self, url: str, after: int) -> None:
        super().__init__(url)
        self._left = after

    def call(self, method: str, *params: object) -> object:
        if method == "eth_sendRawTransaction":
            if self._left == 0:
                raise Unavailable("cut off")
            self._left -= 1
        return super().call(method, *params)


@pytest.mark.slow
def test_interrupted_deployment_resumes_with_the_same_addresses(tmp_path: Path) -> None:
    folder = NodeFolder(tmp_path)
    owner, writer = make_key(folder.owner_key), make_key(folder.writer_key)
    process = node.start(folder)
    try:
        with Rpc(folder.url) as rpc:
            planned = plan_deployment(rpc, owner.address, [writer.address])
        assert len(planned.steps) == 10  # a registry, four definitions, four kinds, a writer
        cuts = 0
        while True:
            try:
                with CutOff(folder.url, after=1) as rpc:
                    root = deploy_contracts(rpc, owner, [writer.address], journal=Journal(tmp_path / "journal"))
                break
            except Unavailable:
                cuts += 1
        assert cuts == 9
        assert root == planned.trust_root
        with CutOff(folder.url, after=0) as rpc:
            assert deploy_contracts(rpc, owner, [writer.address]) == root
            assert plan_deployment(rpc, owner.address, [writer.address]).steps == ()
            assert is_writer(rpc, root.registry, writer.address)
            assert not is_writer(rpc, root.registry, owner.address)
        check_trust_root(folder.url, root)
    finally:
        process.kill()
        process.wait(timeout=10)


def test_deployment_finds_its_steps_among_other_transactions(anvil: Chain) -> None:
    key = make_key(anvil.folder.path / "busy.key")
    idle = DeploymentStep("nothing", key.address, b"")
    for _ in range(9):
        send_deployment(anvil.rpc, key, 1337, idle)
        with pytest.raises(Unavailable), CutOff(anvil.rpc.url, after=1) as rpc:
            deploy_contracts(rpc, key, [key.address])
    send_deployment(anvil.rpc, key, 1337, idle)
    root = deploy_contracts(anvil.rpc, key, [key.address])
    assert int(anvil.rpc.call("eth_getTransactionCount", hexadecimal(key.address), "latest"), 16) == 20
    check_trust_root(anvil.rpc.url, root)


def test_step_sent_with_another_signature_is_not_repeated(anvil: Chain) -> None:
    """A KMS signs the same bytes differently each time."""
    key = make_key(anvil.folder.path / "other.key")
    anvil.rpc.call("evm_setAutomine", False)
    first = plan_deployment(anvil.rpc, key.address, []).steps[0]
    more = sign_transaction(key, chain_id=1337, nonce=0, gas=3_000_000, to=None, data=first.data)
    anvil.rpc.call("eth_sendRawTransaction", hexadecimal(more.raw))
    anvil.rpc.call("evm_setIntervalMining", 1)
    root = deploy_contracts(anvil.rpc, key, [])
    assert root.registry == created_address(key.address, 0)
    assert int(anvil.rpc.call("eth_getTransactionCount", hexadecimal(key.address), "latest"), 16) == 9


def test_existing_deployment_is_found_by_its_trust_root(running: Deployed, tmp_path: Path) -> None:
    stranger = make_key(tmp_path / "stranger.key")
    root = running.trust_root
    assert deploy_contracts(running.rpc, stranger, [running.writer.address], known=root) == root
    with pytest.raises(Forbidden, match="is owned by"):
        plan_deployment(running.rpc, stranger.address, [stranger.address], known=root)


def test_wrong_registry_code_or_chain_is_reported(running: Deployed) -> None:
    root, owner = running.trust_root, running.owner.address
    with pytest.raises(Mismatch, match=r"no code at 0x7272.*AssetRegistry should be"):
        plan_deployment(running.rpc, owner, [], known=replace(root, registry=b"r" * 20))
    with pytest.raises(Mismatch, match=r"other code at .*AssetRegistry should be"):
        plan_deployment(running.rpc, owner, [], known=replace(root, registry=root.definitions[1]))
    with pytest.raises(Mismatch, match="is on chain 1337, the trust root on 5"):
        plan_deployment(running.rpc, owner, [], known=replace(root, chain_id=5))


def test_key_with_too_many_transactions_is_reported(anvil: Chain) -> None:
    anvil.rpc.call("anvil_setNonce", hexadecimal(anvil.owner.address), "0x1000")
    with pytest.raises(Conflict, match="has sent 4096 transactions"):
        plan_deployment(anvil.rpc, anvil.owner.address, [])
    assert plan_deployment(anvil.rpc, anvil.owner.address, [], known=anvil.trust_root).steps == ()


def test_unmined_deployment_step_is_reported(anvil: Chain) -> None:
    anvil.pause()
    key = make_key(anvil.folder.path / "new.key")
    with pytest.raises(Unavailable, match="did not mine “create the registry"):
        deploy_contracts(anvil.rpc, key, [], patience=0.5)
    anvil.mine()
    deploy_contracts(anvil.rpc, key, [])


# --- rights ----------------------------------------------------------------------------------------------------------


def take(running: Deployed, key: object, steps: list[DeploymentStep]) -> None:
    for step in steps:
        send_deployment(running.rpc, key, running.trust_root.chain_id, step)  # type: ignore[arg-type]


def test_allowing_and_forbidding_writers_is_idempotent(running: Deployed, tmp_path: Path) -> None:
    rpc, at, owner = running.rpc, running.trust_root.registry, running.owner.address
    new = make_key(tmp_path / "new.key").address
    steps = allowing(rpc, at, owner, [new, running.writer.address], True)
    assert [step.what for step in steps] == [f"allow 0x{new.hex()} to write"]
    take(running, running.owner, steps)
    assert allowing(rpc, at, owner, [new], True) == []
    assert set(read_rights(rpc, at).writers) >= {new, running.writer.address}
    take(running, running.owner, allowing(rpc, at, owner, [new], False))
    assert allowing(rpc, at, owner, [new], False) == []
    assert new not in read_rights(rpc, at).writers
    with pytest.raises(Forbidden, match="use the owner's key"):
        allowing(rpc, at, running.writer.address, [new], True)


def test_ownership_is_transferred_in_two_steps(running: Deployed, tmp_path: Path) -> None:
    rpc, at = running.rpc, running.trust_root.registry
    old, new = running.owner, make_key(tmp_path / "new.key")
    with pytest.raises(Forbidden, match="is offered to nobody"):
        accepting(rpc, at, new.address)
    take(running, old, transferring(rpc, at, old.address, new.address))
    assert transferring(rpc, at, old.address, new.address) == []
    assert (read_rights(rpc, at).owner, read_rights(rpc, at).pending_owner) == (old.address, new.address)
    with pytest.raises(Forbidden, match="is offered to 0x"):
        accepting(rpc, at, running.writer.address)
    take(running, new, accepting(rpc, at, new.address))
    assert accepting(rpc, at, new.address) == []
    with pytest.raises(Forbidden, match="is owned by"):
        transferring(rpc, at, old.address, running.writer.address)
    take(running, new, transferring(rpc, at, new.address, old.address))
    take(running, old, accepting(rpc, at, old.address))
    rights = read_rights(rpc, at)
    assert (rights.owner, rights.pending_owner) == (old.address, None)


def test_reverted_step_is_reported(running: Deployed) -> None:
    with pytest.raises(Conflict, match="did not succeed"):
        send_deployment(running.rpc, running.writer, 1337, allow(running.trust_root.registry, running.writer.address))


# --- trust root and writers ------------------------------------------------------------------------------------------


def test_trust_root_mismatch_is_reported(running: Deployed) -> None:
    url, root = running.rpc.url, running.trust_root
    check_trust_root(url, root)
    swapped = {**root.definitions, 1: root.definitions[3]}
    for wrong, named in (
        (replace(root, chain_id=1), "is on chain 1337, not 1"),
        (replace(root, registry=b"r" * 20), "AssetRegistry at 0x7272.* is missing"),
        (replace(root, registry=root.definitions[1]), "the code of AssetRegistry at .* differs"),
        (replace(root, definitions=swapped), "the code of Dataset at .* differs"),
    ):
        with pytest.raises(Mismatch, match=named):
            check_trust_root(url, wrong)


def test_changed_byte_in_a_definition_is_detected(anvil: Chain) -> None:
    address = hexadecimal(anvil.trust_root.definitions[2])
    code = anvil.rpc.call("eth_getCode", address, "latest")
    anvil.rpc.call("anvil_setCode", address, code[:-2] + f"{int(code[-2:], 16) ^ 1:02x}")
    with pytest.raises(Mismatch, match="the code of Model"):
        check_trust_root(anvil.rpc.url, anvil.trust_root)


def test_missing_write_permission_is_reported_before_signing(running: Deployed, tmp_path: Path) -> None:
    stranger = make_key(tmp_path / "stranger.key")
    ledger = ChainLedger(running.rpc, running.trust_root, stranger)
    with pytest.raises(Misconfigured, match=f"polyshare ledger allow 0x{stranger.address.hex()}"):
        ledger.sign([Assets(running.trust_root).record()], 0)
    reader = ChainLedger(running.rpc, running.trust_root)
    with pytest.raises(Misconfigured, match="POLYSHARE_LEDGER_KEY_FILE"):
        reader.next_nonce()


def test_transaction_of_a_forbidden_writer_has_no_effect_and_no_receipt(running: Deployed, tmp_path: Path) -> None:
    stranger = make_key(tmp_path / "stranger.key")
    entry = Assets(running.trust_root).record()
    data = call_data([entry])
    signed = sign_transaction(
        stranger, chain_id=1337, nonce=0, gas=1_000_000, to=running.trust_root.registry, data=data
    )
    ledger = running.ledger()
    running.rpc.call("eth_sendRawTransaction", hexadecimal(signed.raw))
    assert wait_for_receipt(running.rpc, signed.hash, 30)
    assert ledger.receipt(signed.hash) is None
    assert ledger.next_nonce(stranger.address) == 1
    assert read_contract_of(running.rpc.url, running.trust_root.registry, entry.id) is None


def test_reverted_transaction_has_a_failed_receipt(running: Deployed) -> None:
    ledger = running.ledger()
    raw = sign_transaction(
        running.writer,
        chain_id=1337,
        nonce=ledger.next_nonce(),
        gas=100_000,
        to=running.trust_root.registry,
        data=bytes.fromhex("ffffffff"),  # not a function of the registry
    )
    ledger.send(raw.raw)
    receipt = ledger.receipt(raw.hash, wait=30)
    assert receipt is not None
    assert not receipt.succeeded


def test_registry_returns_the_contract_address_of_an_id(running: Deployed) -> None:
    assets, ledger = Assets(running.trust_root), running.ledger()
    entry = assets.record()
    url, at = running.rpc.url, running.trust_root.registry
    assert read_contract_of(url, at, entry.id) is None
    signed = ledger.sign([entry], ledger.next_nonce())
    ledger.send(signed.raw)
    assert ledger.receipt(signed.hash, wait=30)
    assert read_contract_of(url, at, entry.id) == assets.address(entry)
    with pytest.raises(Unavailable, match="no registry"):
        read_registry(url, b"n" * 20)


def test_ledger_from_settings_checks_all_nodes(running: Deployed, tmp_path: Path) -> None:
    settings = Settings(
        **dict.fromkeys(("database", "s3_endpoint", "s3_access_key_file", "s3_secret_key_file"), ""),
        **dict.fromkeys(("functions_url", "event_token_file", "jwt_issuer", "jwks_file"), ""),
    )
    with pytest.raises(Misconfigured, match="POLYSHARE_LEDGER_RPC"):
        ChainLedger.from_settings(settings)
    key, root = tmp_path / "writer.key", trust_root_document(running.trust_root)
    make_key(key)
    urls = f"http://127.0.0.1:{free_port()},{running.rpc.url}"
    settings = replace(settings, ledger_rpc=urls, ledger_key_file=str(key), trust_root=root)
    ledger = ChainLedger.from_settings(settings)
    assert ledger.trust_root() == running.trust_root
    assert ledger.next_nonce() == 0
    both = replace(settings, ledger_kms_key="alias/writer")
    with pytest.raises(Misconfigured, match="two ledger keys are configured"):
        ChainLedger.from_settings(both)
    wrong = replace(settings, ledger_rpc=running.rpc.url, trust_root={**root, "chain_id": 5})
    with pytest.raises(Misconfigured, match="is on chain 1337, not 5; check that POLYSHARE_LEDGER_RPC"):
        ChainLedger.from_settings(wrong).next_nonce()
    elsewhere = replace(settings, ledger_rpc=running.rpc.url, trust_root={**root, "registry": "0x" + "72" * 20})
    with pytest.raises(Misconfigured, match=r"AssetRegistry at 0x7272.* is missing"):
        ChainLedger.from_settings(elsewhere).next_nonce()
    assert isinstance(ledger._rpc, Nodes)
    assert ledger._rpc.url == running.rpc.url


def logs(deployed: Deployed, first: int, last: str = "latest") -> Any:
    query = {"address": hexadecimal(deployed.trust_root.registry), "fromBlock": hex(first), "toBlock": last}
    return deployed.ledger().forward({"jsonrpc": "2.0", "id": "a", "method": "eth_getLogs", "params": [query]})


def test_auditors_read_logs(running: Deployed) -> None:
    before = running.rpc.height()
    send_deployment(
        running.rpc, running.owner, running.trust_root.chain_id, allow(running.trust_root.registry, b"w" * 20, False)
    )
    assert len(logs(running, before + 1, hex(before + 1000))["result"]) == 1


def test_logs_are_complete_or_refused(anvil: Chain) -> None:
    registry = anvil.trust_root.registry
    for _ in range(20):
        send_deployment(anvil.rpc, anvil.owner, 1337, allow(registry, b"w" * 20), journal=anvil.folder.journal)
    node.stop(anvil.process, anvil.folder)
    anvil.restart()
    assert len(logs(anvil, 0)["result"]) == 26
    assert len(read_rights(anvil.rpc, registry).writers) == 2
    anvil.rpc.call("anvil_mine", 984)
    assert "at most 1000 blocks" in logs(anvil, 0)["error"]["message"]
    assert len(logs(anvil, 15)["result"]) == 16
    assert "no longer has" in logs(anvil, 14, "0x20")["error"]["message"]
    assert read_rights(anvil.rpc, registry).writers is None


class LimitedSize(Rpc):
    """A node that refuses each transaction with Besu's words for one that is too large."""

    def call(self, method: str, *params: Any) -> object:
        raise NodeRefused("Transaction size exceeds the maximum allowed size")


def test_besus_limit_of_size_is_recognised() -> None:
    with LimitedSize("http://127.0.0.1:1") as rpc, pytest.raises(TooLarge):
        send_raw(rpc, b"transaction")


class LimitedLogs(Rpc):
    """A node that searches a limited number of blocks for logs, as Besu does. Records the ranges that it accepts."""

    def __init__(self, url: str, limit: int) -> None:
        super().__init__(url)
        self._limit = limit
        self.searched: list[range] = []

    def call(self, method: str, *params: Any) -> object:
        if method == "eth_getLogs":
            last = params[0].get("toBlock", "latest")
            end = self.height() if last == "latest" else int(last, 16)
            blocks = range(int(params[0]["fromBlock"], 16), end + 1)
            if len(blocks) > self._limit:
                raise NodeRefused("Requested range exceeds maximum RPC range limit")
            self.searched.append(blocks)
        return super().call(method, *params)


def test_writers_are_found_on_a_node_that_limits_the_range_of_logs(anvil: Chain) -> None:
    registry, late = anvil.trust_root.registry, b"w" * 20
    anvil.rpc.call("anvil_mine", 300)
    send_deployment(anvil.rpc, anvil.owner, 1337, allow(registry, late))
    for limit in (5000, 200, 100):
        with LimitedLogs(anvil.rpc.url, limit) as rpc:
            assert read_rights(rpc, registry).writers == tuple(sorted([anvil.writer.address, late]))
        assert [block for blocks in rpc.searched for block in blocks] == list(range(anvil.rpc.height() + 1))
    with LimitedLogs(anvil.rpc.url, 0) as rpc:
        assert read_rights(rpc, registry).writers is None
