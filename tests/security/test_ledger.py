"""The embedded ledger: verifiers can read it, and network access does not allow writing to it."""

from __future__ import annotations

import os
import subprocess
import sys
from typing import Any

import httpx
import pytest

from harness.machines.machine import Machine
from harness.paths import ROOT
from harness.waiting import wait_until
from polyshare.stack.folder.layout import read_json

ADDRESS = "0x" + "11" * 20


def ask(stack: Machine, body: Any, **headers: str) -> httpx.Response:
    url = stack.state["url"].format(function="ledger")
    return httpx.post(url, json=body, headers=headers, timeout=10, trust_env=False)


def request(method: str, *params: object) -> dict[str, Any]:
    return {"jsonrpc": "2.0", "id": 1, "method": method, "params": list(params)}


def test_node_is_reachable_only_through_the_owners_socket(stack: Machine) -> None:
    chain = stack.part("chain")
    assert chain is not None
    anvil = next(process for process in (chain, *chain.children()) if process.name() == "anvil")
    assert os.readlink(f"/proc/{anvil.pid}/ns/net") != os.readlink("/proc/self/ns/net")
    assert (stack.layout.data / "ledger").stat().st_mode & 0o777 == 0o700


@pytest.mark.parametrize(
    "refused",
    [
        request("anvil_setStorageAt", ADDRESS, "0x0", "0x" + "00" * 32),
        request("anvil_setCode", ADDRESS, "0x00"),
        request("evm_setNextBlockTimestamp", "0x7fffffff"),
        request("eth_sendRawTransaction", "0x00"),
        request("eth_sendTransaction"),
        request("eth_newFilter", {"fromBlock": "0x0"}),
    ],
    ids=lambda body: str(body["method"]),
)
def test_verifiers_cannot_call_write_methods(stack: Machine, refused: dict[str, Any]) -> None:
    assert ask(stack, refused).json()["error"]["code"] == -32601
    answers = ask(stack, [request("eth_chainId"), refused]).json()
    assert [answer["error"]["code"] for answer in answers] == [-32601] * 2


@pytest.mark.parametrize(
    "body",
    [
        request("eth_call", {"to": ADDRESS, "data": "0x"}, "latest", {ADDRESS: {"code": "0x00"}}),
        request("eth_call", {"data": "0x00"}, "latest"),
        [request("eth_chainId")] * 101,
        [],
    ],
)
def test_expensive_verifier_requests_are_rejected(stack: Machine, body: Any) -> None:
    assert ask(stack, body).status_code == 400


def test_verifiers_read_the_ledger(stack: Machine) -> None:
    assert ask(stack, request("eth_chainId")).json()["result"] == hex(1337)
    one, other = ask(stack, [request("eth_blockNumber"), request("eth_getCode", ADDRESS, "latest")]).json()
    assert int(one["result"], 16) > 0
    assert other["result"] == "0x"
    assert ask(stack, request("eth_chainId"), host="evil.example").status_code == 400
    assert stack.json("ledger", "show")["chain_id"] == 1337


def test_auditors_use_web3(stack: Machine) -> None:
    from web3 import HTTPProvider, Web3
    from web3.exceptions import Web3RPCError

    url = stack.state["url"].removesuffix("/{function}")
    added = stack.json("dataset", "add", str(ROOT / "examples/digit.csv"), "--name", "audited")
    token = {"authorization": "Bearer " + read_json(stack.layout.profile)["token"]}
    with httpx.Client(base_url=f"{url}/prove", trust_env=False) as prove:
        wait_until(lambda: prove.get(added["id"], headers=token).json()["anchored"])
        state, abi = prove.get(added["id"], headers=token).json(), prove.get("abi").json()
        assert prove.post("ledger", json=request("eth_chainId")).status_code == 401
    headers = {**token, "content-type": "application/json"}
    for web3 in (Web3(HTTPProvider(f"{url}/ledger")), Web3(HTTPProvider(f"{url}/prove/ledger", {"headers": headers}))):
        assert web3.is_connected()
        registry = web3.eth.contract(Web3.to_checksum_address(state["chain"]["registry"]), abi=abi["registry"])
        wanted = {"asset": Web3.to_checksum_address(added["address"])}
        (log,) = registry.events.Registered().get_logs(wanted, from_block=web3.eth.block_number - 5)
        assert web3.eth.get_transaction_receipt(log["transactionHash"])["status"] == 1
        assert log["transactionHash"] in [
            one["transactionHash"] for one in web3.eth.get_logs({"blockHash": log["blockHash"]})
        ]
        with pytest.raises(Web3RPCError, match="not available here"):
            web3.eth.send_raw_transaction(b"0")
    command = [sys.executable, ROOT / "examples/read_contract.py", url, added["address"]]
    printed = subprocess.check_output(command, text=True, timeout=60)
    assert printed == f"commitment: {state['commitment']}\nparents: []\nrevoked: False\n"
