"""Remembers what was seen of a ledger last, to notice a registry that rewrites it or shows another one."""

from __future__ import annotations

import os
import time
from contextlib import suppress
from pathlib import Path

import msgspec

from polyshare.api import LogProof
from polyshare.disk.private_files import write_private
from polyshare.domain import decoding
from polyshare.domain.tree import check_growth
from polyshare.errors import Mismatch
from polyshare.ledger.proofs.headers import Header
from polyshare.ledger.proofs.notes import Checkpoint, VerifierKey, check_checkpoint, signing_log
from polyshare.ports import TrustRoot
from polyshare.verify.proof import Rewritten

WAY_FORWARD = "If its operator confirms a restore from a backup, run polyshare trust accept"
_ACCEPTED = ".accepted-"  # in the name of a file that was set aside, before the time


class Seen(msgspec.Struct, frozen=True):
    """The size of something that only grows, and the hash over it. Of a log, also the newest block."""

    size: int = 0
    root: str = ""
    time: int = 0
    block: int = 0
    state_root: str = ""


class Remembered:
    """What was seen last, in a file."""

    def __init__(self, name: str) -> None:
        folder = Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state") / "polyshare" / "logs"
        self.path = folder / name
        try:
            self.seen = decoding.decode(self.path.read_bytes(), Seen)
        except (OSError, ValueError, msgspec.MsgspecError):
            self.seen = Seen()

    @classmethod
    def of_audits(cls, trust_root: TrustRoot) -> Remembered:
        """The number of a ledger's records at the last audit, and the head of their hash chain."""
        return Remembered(f"{trust_root.chain_id}-{trust_root.registry.hex()}")

    @property
    def size(self) -> int:
        return self.seen.size

    @property
    def root(self) -> bytes:
        return bytes.fromhex(self.seen.root)

    def save(self, seen: Seen) -> None:
        with suppress(OSError):  # containers may have no writable home
            self.path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            write_private(self.path, msgspec.json.encode(seen))
        self.seen = seen

    def set_aside(self) -> None:
        """Begin anew, and keep what was seen as a record of the rewrite. Raises OSError."""
        self.path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        kept = self.path.with_name(f"{self.path.name}{_ACCEPTED}{int(time.time())}")
        write_private(kept, msgspec.json.encode(self.seen))
        self.path.unlink(missing_ok=True)
        self.seen = Seen()

    def accepted(self) -> list[int]:
        """The times of all calls of `set_aside`, in Unix seconds."""
        kept = self.path.parent.glob(f"{self.path.name}{_ACCEPTED}*")
        return sorted(int(path.name.rpartition("-")[2]) for path in kept)


class Memory(Remembered):
    """The newest checkpoint of a log, by its key."""

    def __init__(self, key: str) -> None:
        self._key = VerifierKey(key)
        super().__init__(self._key.key.hex())

    def extend(self, proof: LogProof, header: Header) -> None:
        """Remember a new proof. Raises Rewritten unless it continues what is known of the log."""
        log = signing_log(proof.checkpoint, self._key)
        checkpoint, _ = check_checkpoint(proof.checkpoint, log, [])
        if log.since != self._key.since:
            raise Rewritten(f"the registry REWROTE its ledger, and replaced the log that you trust. {WAY_FORWARD}")
        state_root = header.state_root.hex()
        if self.size and state_root != self.seen.state_root:  # an equal state has all records, whatever its blocks
            self._check_later(checkpoint, proof, header)
        self.save(Seen(checkpoint.size, checkpoint.root.hex(), header.time, header.number, state_root))

    def _check_later(self, checkpoint: Checkpoint, proof: LogProof, header: Header) -> None:
        try:
            check_growth(self.size, self.root, checkpoint.size, checkpoint.root, proof.growth)
        except Mismatch as error:
            detail = f"entries that you saw before are missing or changed ({error.message}), see {self.path}"
            problem = f"the registry REWROTE its ledger, or shows you another one: {detail}"
            raise Rewritten(f"{problem}. {WAY_FORWARD}") from error
        block = self.seen.block or header.number + 1  # earlier releases saved only the time, which then decides
        if header.is_before(block, self.seen.time):
            raise Rewritten(f"the registry shows an older state of its ledger than before, see {self.path}")
