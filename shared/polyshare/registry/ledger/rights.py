"""Permissions of a registry: its owner, its writers, and transfer of ownership (OpenZeppelin's Ownable2Step)."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from polyshare.errors import Forbidden
from polyshare.registry.ledger.contract import encode_call, is_writer, named_writers, read_address
from polyshare.registry.ledger.deploy import DeploymentStep, allow, check_owner, owner_of
from polyshare.verify.ledger import NodeRefused, Rpc, has_logs, hexadecimal


@dataclass(frozen=True, slots=True)
class Rights:
    """The accounts with rights on a registry. `writers` is None if the node can't search all blocks for them."""

    owner: bytes
    pending_owner: bytes | None
    writers: tuple[bytes, ...] | None


def read_rights(rpc: Rpc, registry: bytes) -> Rights:
    """The current owner, pending owner and writers."""
    pending = pending_owner_of(rpc, registry)
    return Rights(owner_of(rpc, registry), pending if any(pending) else None, _writers(rpc, registry))


def allowing(rpc: Rpc, registry: bytes, owner: bytes, writers: Sequence[bytes], allowed: bool) -> list[DeploymentStep]:
    """Steps to allow or forbid accounts to write; none for accounts that need no change. Raises Forbidden."""
    steps = [allow(registry, w, allowed) for w in writers if is_writer(rpc, registry, w) != allowed]
    if steps:
        check_owner(rpc, registry, owner)
    return steps


def transferring(rpc: Rpc, registry: bytes, owner: bytes, to: bytes) -> list[DeploymentStep]:
    """Steps to offer the registry to another owner, who must accept it. Raises Forbidden."""
    if to in (owner_of(rpc, registry), pending_owner_of(rpc, registry)):
        return []
    check_owner(rpc, registry, owner)
    what = f"offer the registry to {hexadecimal(to)}, which owns it when it accepts"
    return [DeploymentStep(what, registry, encode_call("transferOwnership", to))]


def accepting(rpc: Rpc, registry: bytes, by: bytes) -> list[DeploymentStep]:
    """Steps to accept a registry that was offered. Raises Forbidden."""
    if owner_of(rpc, registry) == by:
        return []
    offered = pending_owner_of(rpc, registry)
    if offered != by:
        to = hexadecimal(offered) if any(offered) else "nobody"
        raise Forbidden(
            f"the registry {hexadecimal(registry)} is offered to {to}, not to {hexadecimal(by)}: its owner must "
            "transfer it first"
        )
    return [DeploymentStep(f"make {hexadecimal(by)} the registry's owner", registry, encode_call("acceptOwnership"))]


def _writers(rpc: Rpc, registry: bytes) -> tuple[bytes, ...] | None:
    try:
        named = named_writers(rpc, registry)
    except NodeRefused:  # even for a small range of blocks
        return None
    if not has_logs(rpc, 0):
        return None
    return tuple(sorted(address for address in named if is_writer(rpc, registry, address)))


def pending_owner_of(rpc: Rpc, registry: bytes) -> bytes:
    return read_address(rpc, registry, "pendingOwner")
