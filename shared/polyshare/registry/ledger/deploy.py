"""Deploys the registry's contract, and the contract that defines each kind of asset. Idempotent.

The owner's key signs the transactions. The steps are planned from the state of the chain, so running an interrupted
deployment again completes it. Without a trust root, the registry is searched among the contracts that the key created.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from typing import TYPE_CHECKING

from polyshare.core.domain.assets import Kind
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Conflict, Forbidden, Mismatch, Unavailable
from polyshare.registry.ledger.contract import (
    created_address,
    creation,
    encode_call,
    is_writer,
    nonce_at,
    read_address,
    send_raw,
    wait_for_receipt,
)
from polyshare.registry.ledger.keys import Signer
from polyshare.registry.ledger.signing import sign_transaction
from polyshare.verify.ledger import DEFINITIONS, REGISTRY, Rpc, check_contracts, hexadecimal, is_known_contract, octets

if TYPE_CHECKING:  # Windows can't import the journal
    from polyshare.registry.ledger.journal import Journal

_MOST_SENT = 500  # search at most this many transactions of a key for its registry
_PAGE = 100  # contracts per request


@dataclass(frozen=True, slots=True)
class DeploymentStep:
    """One transaction: its description, recipient and data. `to` is None if it creates a contract."""

    what: str
    to: bytes | None
    data: bytes


@dataclass(frozen=True, slots=True)
class DeploymentPlan:
    """The remaining steps in order, and the resulting trust root."""

    trust_root: TrustRoot
    steps: tuple[DeploymentStep, ...]


def plan_deployment(
    rpc: Rpc, owner: bytes, writers: Sequence[bytes], *, known: TrustRoot | None = None
) -> DeploymentPlan:
    """Plan the missing steps for a registry with these writers. `known` is the trust root of an existing registry.

    Raises Mismatch if the chain or the deployed code is wrong, Forbidden if `owner` doesn't own the registry, and
    Conflict if the owner has sent too many transactions to search for its registry.
    """
    chain_id = int(rpc.call("eth_chainId"), 16)
    if known is not None and known.chain_id != chain_id:
        raise Mismatch(f"the node at {rpc.url} is on chain {chain_id}, the trust root on {known.chain_id}")
    created = _created_by(rpc, owner) if known is None else {}
    registry = known.registry if known else _find(REGISTRY, created, b"")
    nonce = nonce_at(rpc, owner)
    steps: list[DeploymentStep] = []
    if registry is None:
        registry = created_address(owner, nonce)
        steps.append(DeploymentStep(f"create the registry {hexadecimal(registry)}", None, creation(REGISTRY, owner)))
        at: dict[Kind, bytes | None] = {}
    else:
        _check_code(rpc, REGISTRY, registry, registry)
        at = {kind: _definition_of(rpc, registry, kind) for kind in DEFINITIONS}
    definitions, defining = {}, []
    for kind, name in DEFINITIONS.items():
        address = at.get(kind)
        if address is not None:
            _check_code(rpc, name, address, registry)
        else:
            address = _find(name, created, registry)
            if address is None:
                address = created_address(owner, nonce + len(steps))
                steps.append(
                    DeploymentStep(
                        f"create the definition {name} {hexadecimal(address)}", None, creation(name, registry)
                    )
                )
            data = encode_call("defineKind", kind, address)
            defining.append(DeploymentStep(f"define kind {int(kind)} as {name}", registry, data))
        definitions[int(kind)] = address
    steps += defining
    steps += [allow(registry, w) for w in writers if not at or not is_writer(rpc, registry, w)]
    if at and steps:
        check_owner(rpc, registry, owner)
    return DeploymentPlan(TrustRoot(chain_id, registry, definitions), tuple(steps))


def deploy_contracts(
    rpc: Rpc,
    owner: Signer,
    writers: Sequence[bytes],
    *,
    known: TrustRoot | None = None,
    journal: Journal | None = None,
    say: Callable[[str], None] = lambda what: None,
    patience: float = 60.0,
) -> TrustRoot:
    """Send the missing steps, check the deployed code, and return the trust root.

    Raises as `plan_deployment` and `send_deployment` do.
    """
    before = None
    while (left := plan_deployment(rpc, owner.address, writers, known=known)).steps:
        if before is not None and len(left.steps) >= before:
            raise Conflict(
                f"“{left.steps[0].what}” was sent and had no effect: another process uses the key "
                f"{hexadecimal(owner.address)}, or the chain was reset. Stop the other process, then run this again"
            )
        before = len(left.steps)
        say(left.steps[0].what)
        send_deployment(rpc, owner, left.trust_root.chain_id, left.steps[0], journal=journal, patience=patience)
    check_contracts(rpc, left.trust_root)
    return left.trust_root


def send_deployment(
    rpc: Rpc,
    key: Signer,
    chain_id: int,
    step: DeploymentStep,
    *,
    journal: Journal | None = None,
    patience: float = 60.0,
) -> None:
    """Send a step and wait for it. Raises Unavailable after `patience` seconds, Conflict if it reverts."""
    nonce = nonce_at(rpc, key.address)
    gas = 200_000 if step.to else 53_000 + (16 + 200 + 2) * len(step.data) + 200_000
    signed = sign_transaction(key, chain_id=chain_id, nonce=nonce, gas=gas, to=step.to, data=step.data)
    with journal.noting(key.address, nonce, signed.raw) if journal else nullcontext():
        send_raw(rpc, signed.raw)
    end, receipt, used = time.monotonic() + patience, None, False
    while receipt is None and not used:
        if time.monotonic() > end:
            raise Unavailable(
                f"the ledger node at {rpc.url} did not mine “{step.what}” in {patience:.0f} s: check that its "
                "validators are running (Besu 26.4.0 to 26.7.0 need --tx-pool-enable-balance-check=false), then run "
                "this again to continue"
            )
        used = nonce_at(rpc, key.address) > nonce
        receipt = wait_for_receipt(rpc, signed.hash, 0 if used else 0.5)
    # Without a receipt, an earlier run used the nonce for another transaction. The next plan finds its effect.
    if receipt is not None and receipt["status"] != 1:
        raise Conflict(f"“{step.what}” did not succeed: transaction {hexadecimal(signed.hash)} reverted")


def allow(registry: bytes, writer: bytes, allowed: bool = True) -> DeploymentStep:
    data = encode_call("allow", writer, allowed)
    return DeploymentStep(f"{'allow' if allowed else 'forbid'} {hexadecimal(writer)} to write", registry, data)


def owner_of(rpc: Rpc, registry: bytes) -> bytes:
    return read_address(rpc, registry, "owner")


def check_owner(rpc: Rpc, registry: bytes, address: bytes) -> None:
    """Raises Forbidden if the account doesn't own the registry."""
    owner = owner_of(rpc, registry)
    if owner != address:
        raise Forbidden(
            f"the registry {hexadecimal(registry)} is owned by {hexadecimal(owner)}, not by {hexadecimal(address)}: "
            "use the owner's key, or have the owner transfer it"
        )


def _created_by(rpc: Rpc, account: bytes) -> dict[bytes, bytes]:
    """The code of the contracts that an account created, by address."""
    sent = nonce_at(rpc, account)
    if sent > _MOST_SENT:
        raise Conflict(
            f"{hexadecimal(account)} has sent {sent} transactions, too many to search for a registry: set its trust "
            "root, or deploy with a new key"
        )
    addresses = [created_address(account, nonce) for nonce in range(sent)]
    codes: list[str] = []
    for start in range(0, sent, _PAGE):
        codes += rpc.batch([("eth_getCode", (hexadecimal(a), "latest")) for a in addresses[start : start + _PAGE]])
    return {address: octets(code) for address, code in zip(addresses, codes, strict=True)}


def _find(name: str, created: dict[bytes, bytes], registry: bytes) -> bytes | None:
    return next((a for a, code in created.items() if is_known_contract(code, name, a, registry)), None)


def _check_code(rpc: Rpc, name: str, address: bytes, registry: bytes) -> None:
    code = octets(rpc.call("eth_getCode", hexadecimal(address), "latest"))
    if not is_known_contract(code, name, address, registry):
        found = "there is other code" if code else "there is no code"
        raise Mismatch(
            f"{found} at {hexadecimal(address)}, where {name} should be: check the trust root, and use the polyshare "
            "release that deployed it"
        )


def _definition_of(rpc: Rpc, registry: bytes, kind: int) -> bytes | None:
    address = read_address(rpc, registry, "definitionOf", int(kind))
    return address if any(address) else None
