"""Reads the ledger from a node, for the CLI and for verification.

The caller provides the pinned trust root. Functions raise errors.Unavailable if the node does not respond.
"""

from __future__ import annotations

from dataclasses import dataclass

from polyshare.core.domain.metadata import keccak256
from polyshare.core.domain.trust_root import AssetState, TrustRoot
from polyshare.errors import Mismatch, Unavailable
from polyshare.verify.ledger import artifacts
from polyshare.verify.ledger.rpc import Nodes, Rpc, hexadecimal, octets


def read_asset(url: str, address: bytes) -> AssetState:
    """The code, result and revocation of the contract at an address, as of the returned block."""
    with Nodes(url) as rpc:
        return asset_state(rpc, address)


@dataclass(frozen=True, slots=True)
class RegistryState:
    """The number of assets, the head of the hash chain over their addresses, and the block of both values."""

    count: int
    head: bytes
    block: int


def read_registry(url: str, registry: bytes) -> RegistryState:
    """Read count and head at the same block; raises Unavailable if new blocks arrive too fast."""
    with Nodes(url) as rpc:
        return registry_state(rpc, registry)


def registry_state(rpc: Rpc, registry: bytes) -> RegistryState:
    """Like `read_registry`, on an open connection."""
    calls = [_eth_call(registry, selector("count()")), _eth_call(registry, selector("head()"))]
    for _ in range(10):  # not by block number: nodes may prune the state of old blocks
        block = rpc.call("eth_blockNumber")
        count, head = rpc.batch(calls)
        if rpc.call("eth_blockNumber") == block and octets(head):
            return RegistryState(int(count, 16), octets(head), int(block, 16))
    raise Unavailable(f"there is no registry at {hexadecimal(registry)}, or it changes too often to read it")


def check_trust_root(url: str, trust_root: TrustRoot) -> None:
    """Check the chain id, and the code of registry and definitions against the known contracts. Raises Mismatch."""
    with Nodes(url) as rpc:
        check_contracts(rpc, trust_root)


def check_contracts(rpc: Rpc, trust_root: TrustRoot) -> None:
    """Like `check_trust_root`, on an open connection."""
    names = {artifacts.REGISTRY: trust_root.registry} | {
        name: trust_root.definitions[kind]
        for kind, name in artifacts.DEFINITIONS.items()
        if kind in trust_root.definitions
    }
    chain, *codes = rpc.batch(
        [("eth_chainId", ()), *(("eth_getCode", (hexadecimal(address), "latest")) for address in names.values())]
    )
    if int(chain, 16) != trust_root.chain_id:
        raise Mismatch(f"the node at {rpc.url} is on chain {int(chain, 16)}, not {trust_root.chain_id}")
    for (name, address), code in zip(names.items(), codes, strict=True):
        if not artifacts.is_known_contract(octets(code), name, address, trust_root.registry):
            found = "differs from the contracts that this polyshare release knows" if octets(code) else "is missing"
            raise Mismatch(f"the code of {name} at {hexadecimal(address)} {found}: check the trust root and the node")
    function = selector("definitionOf(uint8)")
    answers = rpc.batch([_eth_call(trust_root.registry, function + _word(kind)) for kind in trust_root.definitions])
    for (kind, address), answer in zip(trust_root.definitions.items(), answers, strict=True):
        if octets(answer)[12:] != address:
            raise Mismatch(f"the registry's definition of kind {kind} is not {hexadecimal(address)}")


def asset_state(rpc: Rpc, address: bytes) -> AssetState:
    """Like `read_asset`, on an open connection.

    Code and slots are written only once, so a value that is missing now was also missing at the block read before.
    """
    at = hexadecimal(address)
    block = rpc.call("eth_blockNumber")
    code, result, revocation = rpc.batch(
        [
            ("eth_getCode", (at, "latest")),
            ("eth_getStorageAt", (at, "0x0", "latest")),
            ("eth_getStorageAt", (at, "0x1", "latest")),
        ]
    )
    return AssetState(
        octets(code), octets(result).rjust(32, b"\0"), octets(revocation).rjust(32, b"\0"), int(block, 16)
    )


def has_logs(rpc: Rpc, since: int) -> bool:
    """Whether the node has the logs since a block. The embedded one drops old transactions, and then finds no logs."""
    block = rpc.call("eth_getBlockByNumber", hex(max(since, 1)), False)
    return block is None or bool(block["transactions"]) or not int(block["gasUsed"], 16)


def selector(signature: str) -> bytes:
    """The selector of a function: the first four bytes of the hash of its Solidity signature."""
    return keccak256(signature.encode())[:4]


def _eth_call(to: bytes, data: bytes) -> tuple[str, tuple[object, ...]]:
    return "eth_call", ({"to": hexadecimal(to), "data": hexadecimal(data)}, "latest")


def _word(number: int) -> bytes:
    return number.to_bytes(32, "big")
