"""The trust root, and the state of a contract that a verifier checks against it.

A trust root identifies one ledger, and the keys that may sign its blocks. A verifier saves (pins) it in advance.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class Validators:
    """The accounts that sealed blocks of a QBFT network at this height."""

    block: int
    addresses: frozenset[bytes]


@dataclass(frozen=True, slots=True)
class Log:
    """The transparency log of a chain whose blocks no validators sign.

    It has the log's verifier key, the keys of its witnesses, and the number of witnesses that must have signed.
    """

    key: str
    witnesses: tuple[str, ...] = ()
    quorum: int = 0


@dataclass(frozen=True, slots=True)
class TrustRoot:
    """The chain, registry and definitions by kind that a verifier pins. Addresses have 20 bytes.

    `finality` names who vouches for the chain's blocks; without it, the node that is asked has to be trusted.
    `signers` are the SSH keys of registrants by their names; if there are any, uploads need the signature of one.
    """

    chain_id: int
    registry: bytes
    definitions: Mapping[int, bytes]
    finality: Validators | Log | None = None
    signers: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class AssetState:
    """The state of an asset's contract on a node. `code` is empty if there is no contract."""

    code: bytes
    result: bytes  # 32 bytes; zeros: no result
    revocation: bytes
    block: int
