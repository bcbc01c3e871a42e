"""The function prove: trust roots, proofs and the state of contracts."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta, Struct

from polyshare.core.api.catalogue import DisclosedField
from polyshare.core.api.common import Address, Id, Size


class Chain(Struct):
    chain_id: int
    registry: Address
    definitions: dict[str, Address]
    """Addresses of the contract definitions, by kind."""
    rpc: str | None = None
    """The node's URL for clients."""


class ValidatorsDocument(Struct):
    """The accounts that sealed the blocks of a QBFT network at this height."""

    block: Size
    addresses: Annotated[list[Address], Meta(min_length=1, max_length=100)]


class LogDocument(Struct):
    """The log that vouches for a chain without seals. Keys are verifier keys (https://c2sp.org/signed-note)."""

    key: str
    witnesses: Annotated[list[str], Meta(max_length=20)] = []
    quorum: Annotated[int, Meta(ge=0, le=20)] = 0
    """The number of witnesses that must have signed."""


class TrustRootDocument(Chain, omit_defaults=True):
    """What a verifier pins: the ledger, and who vouches for its blocks."""

    validators: ValidatorsDocument | None = None
    log: LogDocument | None = None


Encoded = Annotated[bytes, Meta(max_length=16_384)]


class SealedHeader(Struct):
    """A block header in RLP, with the public keys of its validators' seals, in their order."""

    header: Encoded
    keys: Annotated[list[bytes], Meta(max_length=100)] = []


class LogProof(Struct):
    """Shows that a header is a leaf of the log that a checkpoint signs."""

    checkpoint: Annotated[str, Meta(max_length=16_384)]
    index: Size
    hashes: Annotated[list[bytes], Meta(max_length=64)]
    growth: Annotated[list[bytes], Meta(max_length=64)] = []
    """Shows that the log extends the one that the request named by its size."""


class LedgerProof(Struct, kw_only=True):
    """The state of an asset's contract, and of those of all its ancestors, under one block header."""

    block: SealedHeader
    changes: Annotated[
        list[Annotated[list[SealedHeader], Meta(min_length=1, max_length=100)]], Meta(max_length=100)
    ] = []
    """For each change of the validators since the verifier pinned them, consecutive headers that show it."""
    log: LogProof | None = None
    """Only of chains without seals."""
    nodes: Annotated[list[Encoded], Meta(max_length=100_000)]
    """Nodes of the state's tries, and code of contracts, each once. They are found by their hash."""


class Disclosure(Struct, kw_only=True):
    """Some metadata of an asset, with their proof and nothing else. `polyshare disclose` writes it."""

    schema: Literal["polyshare/disclosure/1"]
    address: Address
    fields: Annotated[list[DisclosedField], Meta(min_length=1, max_length=256)]
    proof: LedgerProof


class Recorded(Struct):
    """The contract of an asset, and its number in the ledger's order of registrations."""

    number: Annotated[int, Meta(ge=1)]
    address: Address


class Records(Struct):
    """A page of the ledger's records, in any order."""

    records: list[Recorded]
    cursor: Id | None


class ContractState(Struct, kw_only=True):
    """The current state of the contract, read from a ledger node."""

    id: Id
    kind: str
    address: Address
    chain: Chain
    anchored: bool
    block: int
    schema: int | None = None
    commitment: str | None = None
    metadata_root: str | None = None
    parents: list[Address] = []
    supersedes: Address | None = None
    environment: str | None = None
    opset: int | None = None
    result: str | None = None
    revocation: str | None = None
