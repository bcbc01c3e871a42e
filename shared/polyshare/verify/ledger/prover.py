"""Builds the proof that an asset's records are on the ledger, from the answers of a ledger node."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Any

from polyshare.core.api import LedgerProof, SealedHeader
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.metadata import keccak256
from polyshare.core.domain.trust_root import TrustRoot, Validators
from polyshare.errors import Invalid, NotFound, Unavailable
from polyshare.verify.ledger import moves
from polyshare.verify.ledger.headers import Header, confirms, faulty, seal_keys
from polyshare.verify.ledger.record import (
    ATTESTATIONS,
    MOST_ATTESTATIONS,
    RESULT,
    REVOCATION,
    SUCCESSOR,
    Record,
    attestation_slot,
    record_of,
)
from polyshare.verify.ledger.rpc import NodeRefused, Rpc, hexadecimal, octets

MOST_ANCESTORS = 1000
_MAX_VERSIONS = 10  # later ones in a proof
_MAX_CHANGES = 100  # of the validators: verifiers accept no more
_ATTEMPTS = 20
_EMPTY_TRIE = "0x80"
_BATCH = 100
_MOST_HEADERS = 99  # after a change of the validators, to confirm it


def prove_on_node(
    rpc: Rpc, trust_root: TrustRoot, address: bytes, *, since: int = 0, move: bytes | None = None
) -> LedgerProof:
    """Prove an asset, its ancestors and its next versions, or the registry, under the newest block.

    For QBFT networks, also the changes of the validators after block `since`. With the address of an alias's `move`,
    also that move and the one before it. Raises NotFound, Unavailable.
    """
    codes = lineage_codes(rpc, trust_root, address)
    versions = _next_versions(rpc, trust_root, address) if address != trust_root.registry else {}
    if move is not None:
        versions |= _moves(rpc, move)
    for _ in range(_ATTEMPTS):  # the embedded chain only has the state of its newest block
        block = rpc.call("eth_getBlockByNumber", "latest", False)
        try:
            proofs = _account_proofs(rpc, trust_root, address, codes, versions, at=block["number"])
        except NodeRefused:
            continue
        header = Header.of_node(block)
        roots = {keccak256(octets(proof["accountProof"][0])) for proof in proofs}
        if header.hash == octets(block["hash"]) and roots == {header.state_root}:
            return LedgerProof(
                block=_sealed(header),
                changes=_changes(rpc, since, header) if header.is_sealed else [],
                nodes=[*_trie_nodes(proofs), *dict.fromkeys((codes | versions).values())],
            )
    raise Unavailable("the ledger gets new blocks too fast to prove its state")


def _account_proofs(
    rpc: Rpc, trust_root: TrustRoot, address: bytes, contracts: Iterable[bytes], versions: Iterable[bytes], *, at: str
) -> list[Any]:
    """The node's proofs (EIP-1186) of the contracts and the next versions, each with the slots that verifiers read."""
    slots = [hexadecimal(RESULT), hexadecimal(REVOCATION)]
    own_slots = [*slots, *_more_slots(rpc, address, at, is_asset=address != trust_root.registry)]
    wanted = [(one, own_slots if one == address else slots) for one in contracts]
    wanted += [(one, [*slots, hexadecimal(SUCCESSOR)]) for one in versions]
    calls = [("eth_getProof", (hexadecimal(one), its_slots, at)) for one, its_slots in wanted]
    proofs = []
    for start in range(0, len(calls), _BATCH):
        proofs += rpc.batch(calls[start : start + _BATCH])
    return proofs


def _trie_nodes(proofs: Sequence[Any]) -> list[bytes]:
    """The nodes of all proofs of accounts and slots, each once."""
    paths = [proof["accountProof"] for proof in proofs]
    paths += [slot["proof"] for proof in proofs for slot in proof["storageProof"]]
    nodes = [octets(node) for path in paths for node in path if node != _EMPTY_TRIE]
    return list(dict.fromkeys(nodes))


def newest_header(rpc: Rpc) -> Header:
    return Header.of_node(rpc.call("eth_getBlockByNumber", "latest", False))


def validators_of(rpc: Rpc) -> Validators | None:
    """The validators of the newest block; None if the chain has none, or keeps them in a contract."""
    header = newest_header(rpc)
    if not header.is_sealed or not header.validators:
        return None
    return Validators(header.number, frozenset(header.validators))


def lineage_codes(rpc: Rpc, trust_root: TrustRoot, address: bytes) -> dict[bytes, bytes]:
    """The code of an asset's contract and of its ancestors' contracts. Raises NotFound."""
    kinds = {definition: kind for kind, definition in trust_root.definitions.items()}
    codes: dict[bytes, bytes] = {}
    ahead = [address]
    while ahead and len(codes) <= MOST_ANCESTORS:
        some, ahead = ahead[:_BATCH], ahead[_BATCH:]
        found = [octets(code) for code in rpc.batch([("eth_getCode", (hexadecimal(one), "latest")) for one in some])]
        codes |= dict(zip(some, found, strict=True))
        parents: dict[bytes, None] = {}
        for code in found:
            try:
                definition, record = record_of(code)
                parents |= dict.fromkeys(Record.decode(kinds.get(definition, 0), record).parents)
            except Invalid:
                continue  # not on the ledger, or not an asset: its proof shows that
        ahead += [parent for parent in parents if parent not in codes and parent not in ahead]
    if not codes[address]:
        raise NotFound(f"the ledger has no contract at {hexadecimal(address)} yet")
    return codes


def _next_versions(rpc: Rpc, trust_root: TrustRoot, address: bytes) -> dict[bytes, bytes]:
    """The code of an asset's next versions, up to one that is certainly usable: a training may have failed."""

    def word(contract: bytes, slot: bytes) -> int:
        return int(rpc.call("eth_getStorageAt", hexadecimal(contract), hexadecimal(slot), "latest"), 16)

    codes: dict[bytes, bytes] = {}
    for _ in range(_MAX_VERSIONS):
        if not 0 < (successor := word(address, SUCCESSOR)) < 2**160:
            break
        address = successor.to_bytes(20, "big")
        code = _code(rpc, address)
        try:
            definition, _ = record_of(code)
        except Invalid:
            break  # not an asset, or the node lags behind
        codes[address] = code
        if definition != trust_root.definitions.get(Kind.MODEL) and not word(address, REVOCATION):
            break
    return codes


def _moves(rpc: Rpc, move: bytes) -> dict[bytes, bytes]:
    """The code of a move and of the one that it supersedes. It is empty for a move that is not on the ledger."""
    codes = {move: _code(rpc, move)}
    with suppress(Invalid):
        if previous := Record.decode(moves.MOVE_KIND, record_of(codes[move])[1]).supersedes:
            codes[previous] = _code(rpc, previous)
    return codes


def _code(rpc: Rpc, address: bytes) -> bytes:
    return octets(rpc.call("eth_getCode", hexadecimal(address), "latest"))


def _more_slots(rpc: Rpc, address: bytes, block: str, *, is_asset: bool) -> list[str]:
    """The storage slots that are proven only for the requested contract, and not for its ancestors.

    For an asset, these are its successor and its attestations. For the registry, they are its head and its count.
    """
    count = int(rpc.call("eth_getStorageAt", hexadecimal(address), hexadecimal(ATTESTATIONS), block), 16)
    digests = [attestation_slot(index) for index in range(min(count, MOST_ATTESTATIONS))] if is_asset else []
    return [hexadecimal(slot) for slot in (SUCCESSOR, ATTESTATIONS, *digests)]


def _sealed(header: Header) -> SealedHeader:
    return SealedHeader(header.encoded, seal_keys(header) if header.is_sealed else [])


def _changes(rpc: Rpc, since: int, newest: Header) -> list[list[SealedHeader]]:
    """Headers that lead from the validators at block `since` to those that sealed the newest block.

    They may be incomplete, such as right after a change: those who pinned newer validators don't need them.
    """
    changes: list[list[SealedHeader]] = []
    number, known = since, set(_header(rpc, since).validators)
    while known and known != set(newest.validators) and len(changes) < _MAX_CHANGES:
        found = _change(rpc, _first_change(rpc, number, newest.number, known), newest.number, known)
        if not found:
            break
        changes.append([_sealed(header) for header in found])
        number, known = found[0].number, set(found[0].validators)
    return changes


def _first_change(rpc: Rpc, low: int, high: int, known: set[bytes]) -> int:
    """Bisect for a block whose validators differ from `known`, while the block before it still has these."""
    while high - low > 1:
        middle = (low + high) // 2
        if set(_header(rpc, middle).validators) == known:
            low = middle
        else:
            high = middle
    return high


def _change(rpc: Rpc, first: int, newest: int, known: set[bytes]) -> list[Header]:
    """The first headers that `confirms` accepts as a change of the validators; or none."""
    headers: list[Header] = []
    signers: list[set[bytes]] = []
    for header in _headers(rpc, first, min(newest, first + _MOST_HEADERS)):
        if len(headers) <= faulty(len(known)) and headers and header.validators != headers[0].validators:
            headers, signers = [], []
        headers.append(header)
        signers.append(header.signers(seal_keys(header)))
        if confirms(signers, known):
            return headers
    return []


def _headers(rpc: Rpc, first: int, last: int) -> Iterator[Header]:
    for start in range(first, last + 1, _BATCH):
        numbers = range(start, min(start + _BATCH, last + 1))
        for block in rpc.batch([("eth_getBlockByNumber", (hex(number), False)) for number in numbers]):
            yield Header.of_node(block)


def _header(rpc: Rpc, number: int) -> Header:
    block = rpc.call("eth_getBlockByNumber", hex(number), False)
    if block is None:
        raise Unavailable(f"the ledger's node has no block {number}")
    return Header.of_node(block)
