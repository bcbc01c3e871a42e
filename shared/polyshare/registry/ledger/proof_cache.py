"""Caches proofs and lineages, because a fleet of devices that follow one model requests the same ones repeatedly.

No entry can become outdated: proofs are cached for each block, and a contract's ancestors never change.
"""

from __future__ import annotations

import copy
import threading
from dataclasses import dataclass, field
from functools import lru_cache

from polyshare.core.api import LedgerProof
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import NotFound
from polyshare.verify.ledger import REVOCATION, Rpc, hexadecimal, lineage_codes, prove_on_node

# The numbers of cached proofs and lineages, and of calls in one JSON-RPC batch.
_PROOFS, _LINEAGES, _BATCH = 32, 4096, 100


@dataclass(slots=True)
class _Slot:
    lock: threading.Lock = field(default_factory=threading.Lock)
    proof: LedgerProof | None = None


class CachingProver:
    """A proof is made once for each block, and a contract's ancestors are read once."""

    def __init__(self, rpc: Rpc, trust_root: TrustRoot) -> None:
        self._rpc, self._trust_root = rpc, trust_root
        self._slot_of = lru_cache(_PROOFS)(lambda *request: _Slot())
        self._lineage_of = lru_cache(_LINEAGES)(lambda address: list(lineage_codes(rpc, trust_root, address)))

    def prove(self, address: bytes, since: int, move: bytes | None) -> LedgerProof:
        """Return the proof of `prove_on_node`, from the cache if possible.

        The caller gets a copy that it may change.
        """
        block = self._rpc.call("eth_getBlockByNumber", "latest", False)
        slot = self._slot_of(block["hash"], address, since, move)
        with slot.lock:
            if slot.proof is None:
                slot.proof = prove_on_node(self._rpc, self._trust_root, address, since=since, move=move)
            return copy.deepcopy(slot.proof)

    def revoked_in_lineage(self, address: bytes) -> list[bytes]:
        try:
            lineage = self._lineage_of(address)
        except NotFound:
            return []
        calls = [("eth_getStorageAt", (hexadecimal(one), hexadecimal(REVOCATION), "latest")) for one in lineage]
        words = []
        for start in range(0, len(calls), _BATCH):
            words += self._rpc.batch(calls[start : start + _BATCH])
        return [one for one, word in zip(lineage, words, strict=True) if int(word, 16)]
