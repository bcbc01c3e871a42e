"""Calls the registry's contract through web3, for the ledger's writer and its administrators.

web3 takes a second to import, so code that only reads or verifies doesn't import this module. It uses
`polyshare.verify.ledger` instead.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from functools import lru_cache
from typing import Any

from polyshare.errors import Mismatch, TooLarge
from polyshare.registry.ledger.reasons import Reason
from polyshare.registry.ports import AttestationEntry, Entries, Register, Result, RevocationEntry
from polyshare.verify.ledger import REGISTRY, NodeRefused, Rpc, hexadecimal, load_artifact, octets

# web3 imports py_ecc, which raises the recursion limit so far that deeply nested JSON would crash the process.
# ruff: noqa: E402
_limit = sys.getrecursionlimit()
import py_ecc  # noqa: F401

sys.setrecursionlimit(_limit)
from contextlib import suppress

from eth_utils.abi import function_abi_to_4byte_selector, get_abi_input_types
from web3 import Web3
from web3.contract import Contract
from web3.contract.contract import ContractEvent
from web3.exceptions import BadFunctionCallOutput, TransactionNotFound
from web3.providers import BaseProvider
from web3.types import BlockIdentifier, EventData, Nonce, RPCEndpoint, RPCResponse, TxReceipt
from web3.utils import get_create_address

from polyshare.core.waiting import polls

# Errors of geth, GoQuorum, Besu and anvil for a known transaction, or another one with the same nonce.
_KNOWN = ("already known", "known transaction", "already imported", "nonce too low", "underpriced")
_TOO_LARGE = (
    *("oversized data", "exceeds the maximum allowed size"),
    *("block gas limit", "gas limit too high", "gas limit cap", "gas too high"),
)
_FIRST_POLL, _LONGEST_POLL = 0.005, 0.25  # seconds
_BESU_LOG_RANGE = 5000  # blocks: the default of --rpc-max-logs-range
_SMALLEST_LOG_RANGE = 100  # blocks: with a lower limit, the search of a chain takes too many requests


def view(rpc: Rpc, registry: bytes, function: str, *arguments: object, block: BlockIdentifier = "latest") -> Any:
    """The result of one of the registry's functions. Raises Mismatch if there is no registry."""
    try:
        return _registry(rpc, registry).functions[function](*arguments).call(block_identifier=block)
    except BadFunctionCallOutput as error:
        raise Mismatch(f"the node at {rpc.url} has no registry at {hexadecimal(registry)}") from error


def read_address(rpc: Rpc, registry: bytes, function: str, *arguments: object) -> bytes:
    return octets(view(rpc, registry, function, *arguments))


def is_writer(rpc: Rpc, registry: bytes, address: bytes, block: BlockIdentifier = "latest") -> bool:
    return bool(view(rpc, registry, "isWriter", address, block=block))


def named_writers(rpc: Rpc, registry: bytes) -> set[bytes]:
    """The accounts that were ever allowed or forbidden to write. Raises NodeRefused if the node can't search logs."""
    logs = _all_logs(_registry(rpc, registry).events.WriterAllowed(), rpc.height())
    return {octets(log["args"]["writer"]) for log in logs}


def rejected(registry: bytes, receipt: TxReceipt) -> dict[bytes, str]:
    """The ids that the registry rejected in a transaction, with the reasons."""
    event = _interface(REGISTRY).events.Rejected
    topic, texts = octets(event.topic), {int(reason): reason.text for reason in Reason}
    logs = (log for log in receipt["logs"] if octets(log["address"]) == registry and log["topics"][0] == topic)
    found = (event.process_log(log)["args"] for log in logs)
    return {one["id"]: texts.get(one["reason"], f"reason {one['reason']}") for one in found}


def encode_call(function: str, *arguments: object) -> bytes:
    """The calldata for one of the registry's functions."""
    # Not `encode_abi`: its normalisers take ten times as long as the encoding, and would halve the rate of anchoring.
    found = _interface(REGISTRY).functions[function]
    encoded = found.w3.codec.encode(get_abi_input_types(found.abi), arguments)
    return function_abi_to_4byte_selector(found.abi) + encoded


def call_data(entries: Entries) -> bytes:
    """The calldata that writes entries of one type to the registry."""
    function = ""
    rows: list[tuple[bytes | int, ...]] = []
    for entry in entries:
        match entry:
            case Register():
                function = "registerMany"
                rows.append((entry.kind, entry.record))
            case Result():
                function = "recordMany"
                rows.append((entry.id, entry.outcome, entry.commitment, entry.metadata_root, entry.provenance))
            case RevocationEntry() | AttestationEntry():
                function = "revokeMany" if isinstance(entry, RevocationEntry) else "attestMany"
                rows.append((entry.id, entry.digest))
    return encode_call(function, rows)


def creation(name: str, *arguments: object) -> bytes:
    """The data of a transaction that creates a contract."""
    return octets(_interface(name).constructor(*arguments).data_in_transaction)


def created_address(sender: bytes, nonce: int) -> bytes:
    """The address of the contract that an account creates at a nonce."""
    return octets(get_create_address(Web3.to_checksum_address(sender), Nonce(nonce)))


def nonce_at(rpc: Rpc, address: bytes) -> int:
    """The next nonce of an account: the number of its mined transactions."""
    return _connect(rpc).eth.get_transaction_count(Web3.to_checksum_address(address))


def send_raw(rpc: Rpc, raw: bytes) -> None:
    """Send a signed transaction. Ignores errors about a known transaction or a used nonce: check the receipt.

    Raises TooLarge if the node refuses its size or its gas.
    """
    try:
        _connect(rpc).eth.send_raw_transaction(raw)
    except NodeRefused as error:
        if any(words in error.message.lower() for words in _TOO_LARGE):
            raise TooLarge(error.message) from error
        if not any(words in error.message.lower() for words in _KNOWN):
            raise


def wait_for_receipt(rpc: Rpc, transaction: bytes, seconds: float) -> TxReceipt | None:
    """The receipt of a transaction, or None if it is not mined within `seconds`."""
    for _ in polls(seconds, _FIRST_POLL, longest=_LONGEST_POLL):
        with suppress(TransactionNotFound):
            return _connect(rpc).eth.get_transaction_receipt(Web3.to_hex(transaction))
    return None


def _all_logs(event: ContractEvent, height: int) -> Iterator[EventData]:
    """The logs of an event up to a block, searched in ranges that the node accepts.

    Nodes have no common error for a range that is too large, so each refusal leads to a smaller range.
    """
    first, span = 0, height + 1
    while first <= height:
        last = min(first + span - 1, height)
        try:
            logs = event.get_logs(from_block=first, to_block=last)
        except NodeRefused:
            if span <= _SMALLEST_LOG_RANGE:
                raise
            span = min(span // 2, _BESU_LOG_RANGE)
            continue
        yield from logs
        first = last + 1


class _Provider(BaseProvider):
    """Sends web3's requests through our client, for its failover, time limits and errors."""

    def __init__(self, rpc: Rpc) -> None:
        super().__init__()
        self._rpc = rpc

    def make_request(self, method: RPCEndpoint, params: Any) -> RPCResponse:
        return {"jsonrpc": "2.0", "id": 0, "result": self._rpc.call(method, *params)}


@lru_cache(maxsize=4)
def _connect(rpc: Rpc) -> Web3:
    return Web3(_Provider(rpc), middleware=[])  # the default ones add requests, for names and gas prices


@lru_cache(maxsize=4)
def _registry(rpc: Rpc, address: bytes) -> Contract:
    return _connect(rpc).eth.contract(Web3.to_checksum_address(address), abi=load_artifact(REGISTRY).abi)


@lru_cache
def _interface(name: str) -> type[Contract]:
    artifact = load_artifact(name)
    return Web3(BaseProvider()).eth.contract(abi=artifact.abi, bytecode=artifact.creation)
