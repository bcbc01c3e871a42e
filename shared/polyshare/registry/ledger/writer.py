"""The ledger port for a real chain: writes to the contracts through JSON-RPC.

Transactions are legacy transactions (type 0) with a gas price of zero, the default of GoQuorum and Besu networks with
QBFT and of the embedded chain. On these chains a mined block is final.

Only the methods for writing import `contract`, and with it web3.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import nullcontext

from polyshare.core.api import LedgerProof
from polyshare.core.domain.metadata import keccak256
from polyshare.core.domain.trust_root import AssetState, Log, TrustRoot, Validators
from polyshare.errors import Misconfigured, Mismatch
from polyshare.registry.ledger import gateway
from polyshare.registry.ledger.gas import gas_of_all
from polyshare.registry.ledger.journal import Journal
from polyshare.registry.ledger.keys import Signer
from polyshare.registry.ledger.log import HeaderLog
from polyshare.registry.ledger.node_folder import NodeFolder
from polyshare.registry.ledger.proof_cache import CachingProver
from polyshare.registry.ledger.signing import find_signer, nonce_of, sign_transaction
from polyshare.registry.ports import Entries, Receipt, SignedTransaction
from polyshare.registry.settings import Settings
from polyshare.verify.ledger import (
    COUNT,
    NodeRefused,
    Nodes,
    Rpc,
    asset_state,
    check_contracts,
    hexadecimal,
    octets,
    read_trust_root,
    validators_of,
)

_ENTRIES = (4).to_bytes(32, "big")  # the registry's slot of the map from ids to contracts and numbers


class ChainLedger:
    """A registry on a chain. Writing needs the key of an allowed writer.

    With a `journal`, each transaction is written to disk before it is sent; the embedded chain recovers from that file.
    With a `log`, proofs carry the log's signature, for chains whose blocks are not signed by validators.
    """

    def __init__(
        self,
        rpc: Rpc,
        trust_root: TrustRoot,
        key: Signer | None = None,
        *,
        journal: Journal | None = None,
        log: HeaderLog | None = None,
    ) -> None:
        self._rpc, self._trust_root, self._key, self._journal, self._log = rpc, trust_root, key, journal, log
        self._prover = CachingProver(rpc, trust_root)

    @classmethod
    def from_settings(cls, settings: Settings) -> ChainLedger:
        """The ledger in the settings, with a key if one is configured. Raises Misconfigured."""
        if not settings.ledger_rpc:
            raise Misconfigured("POLYSHARE_LEDGER_RPC is missing: set it to the URL of a node of the ledger's chain")
        root = read_trust_root(settings.trust_root)

        def admit(node: Rpc) -> None:
            try:
                check_contracts(node, root)
            except Mismatch as error:
                fix = "check that POLYSHARE_LEDGER_RPC and POLYSHARE_TRUST_ROOT belong to the same ledger"
                raise Misconfigured(f"{error.message}; {fix}") from error

        return cls(
            Nodes(settings.ledger_rpc, admit=admit),
            root,
            find_signer(settings.ledger_key_file, settings.ledger_kms_key),
            journal=NodeFolder.of(settings.data).journal if settings.data else None,
            log=NodeFolder.of(settings.data).log if settings.data else None,
        )

    def trust_root(self) -> TrustRoot:
        return self._trust_root

    def writer(self) -> bytes:
        return self._writer().address

    def sign(self, entries: Entries, nonce: int) -> SignedTransaction:
        """Raises Misconfigured if the key is not an allowed writer."""
        from polyshare.registry.ledger.contract import call_data, is_writer

        key, registry = self._writer(), self._trust_root.registry
        if not is_writer(self._rpc, registry, key.address):
            raise Misconfigured(
                f"the registry {hexadecimal(registry)} does not let {hexadecimal(key.address)} write: its owner must "
                f"allow this writer (polyshare ledger allow {hexadecimal(key.address)})"
            )
        return sign_transaction(
            key,
            chain_id=self._trust_root.chain_id,
            nonce=nonce,
            gas=gas_of_all(entries),
            to=registry,
            data=call_data(entries),
        )

    def send(self, raw: bytes) -> None:
        from polyshare.registry.ledger.contract import send_raw

        noting = self._journal.noting(self.writer(), nonce_of(raw), raw) if self._journal else nullcontext()
        with noting:
            send_raw(self._rpc, raw)

    def receipt(self, transaction: bytes, *, wait: float = 0) -> Receipt | None:
        from polyshare.registry.ledger.contract import rejected, wait_for_receipt

        found = wait_for_receipt(self._rpc, transaction, wait)
        if found is None:
            return None
        succeeded = found["status"] == 1
        if not succeeded and not self._was_writer(octets(found["from"]), found["blockNumber"]):
            return None
        block = self._rpc.call("eth_getBlockByNumber", hex(found["blockNumber"]), False)
        return Receipt(
            succeeded=succeeded,
            block=found["blockNumber"],
            time=float(int(block["timestamp"], 16)),
            rejected=rejected(self._trust_root.registry, found),
        )

    def next_nonce(self, sender: bytes | None = None) -> int:
        from polyshare.registry.ledger.contract import nonce_at

        return nonce_at(self._rpc, sender or self._writer().address)

    def capacity(self) -> int:
        block = self._rpc.call("eth_getBlockByNumber", "latest", False)
        return int(block["gasLimit"], 16) * 6 // 10

    def asset(self, address: bytes) -> AssetState:
        return asset_state(self._rpc, address)

    def revoked_in_lineage(self, address: bytes) -> list[bytes]:
        return self._prover.revoked_in_lineage(address)

    def numbers(self, ids: Sequence[bytes]) -> list[int]:
        registry = hexadecimal(self._trust_root.registry)
        slots = [hexadecimal(keccak256(one + bytes(16) + _ENTRIES)) for one in ids]
        entries = self._rpc.batch([("eth_getStorageAt", (registry, slot, "latest")) for slot in slots]) if ids else []
        # The asset's number is stored above the lowest 168 bits of its entry.
        return [int(entry, 16) >> 168 for entry in entries]

    def record_count(self) -> int:
        registry = hexadecimal(self._trust_root.registry)
        return int(self._rpc.call("eth_getStorageAt", registry, hexadecimal(COUNT), "latest"), 16)

    def finality(self) -> Validators | Log | None:
        return self._log.trust() if self._log else validators_of(self._rpc)

    def prove(self, address: bytes, since: int = 0, logged: int = 0, move: bytes | None = None) -> LedgerProof:
        now = int(time.time())  # before the block is read, so that no later block is older
        proof = self._prover.prove(address, since, move)
        if self._log is not None:
            if not proof.block.keys:  # the keys of validators' seals fit only their own header
                proof.block.header = self._log.header_for(proof.block.header)
            proof.log = self._log.prove(proof.block.header, logged, newest_at=now)
        return proof

    def forward(self, request: object) -> object:
        return gateway.forward(self._rpc, request)

    def _writer(self) -> Signer:
        if self._key is None:
            raise Misconfigured(
                "this process has no ledger key, so it can't write: set POLYSHARE_LEDGER_KEY_FILE, or "
                "POLYSHARE_LEDGER_KMS_KEY"
            )
        return self._key

    def _was_writer(self, address: bytes, block: int) -> bool:
        """Whether an account was an allowed writer at a block, or is now if the node has pruned that block's state."""
        from polyshare.registry.ledger.contract import is_writer

        try:
            return is_writer(self._rpc, self._trust_root.registry, address, block)
        except NodeRefused:
            return is_writer(self._rpc, self._trust_root.registry, address)
