"""Remembers the last seen state of a ledger in files, to notice a registry that rewrites it or shows another one."""

from __future__ import annotations

import os
import time
from contextlib import suppress
from hashlib import sha256
from pathlib import Path

import msgspec

from polyshare.core.api import LogProof
from polyshare.core.disk.private_files import write_private
from polyshare.core.disk.state_folder import state_folder
from polyshare.core.domain import decoding
from polyshare.core.domain.tree import check_growth
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Mismatch
from polyshare.verify.checks import Rewritten
from polyshare.verify.ledger import Checkpoint, Header, VerifierKey, check_checkpoint, signing_log

_ALIASES = "-aliases"  # in the name of a ledger's folder with a file for each alias
_ACCEPTED = ".accepted-"  # in the name of a file that was set aside, before the time
_unsaved: dict[Path, Seen] = {}  # containers may have no writable home: a process then remembers until it ends


class Seen(msgspec.Struct, frozen=True):
    """The size and the hash (`root`) of something that only grows, such as a log or an alias's history.

    For a ledger, `time`, `block` and `state_root` describe its newest block.
    """

    size: int = 0
    root: str = ""
    time: int = 0
    block: int = 0
    state_root: str = ""


class Remembered:
    """One `Seen` value, which is stored in a file in the user's state folder."""

    def __init__(self, name: str) -> None:
        self.path = _folder() / name
        self.seen = self._read()

    @classmethod
    def of_audits(cls, trust_root: TrustRoot) -> Remembered:
        """The number of a ledger's records at the last audit, and the head of their hash chain."""
        return Remembered(_name_of(trust_root))

    @classmethod
    def of_alias(cls, trust_root: TrustRoot, reference: str) -> Remembered:
        """The number of an alias's newest proven move, and its address."""
        return Remembered(f"{_name_of(trust_root)}{_ALIASES}/{sha256(reference.encode()).hexdigest()}")

    @classmethod
    def of_all_aliases(cls, trust_root: TrustRoot) -> list[Remembered]:
        folder = _name_of(trust_root) + _ALIASES
        names = (path.name for path in (_folder() / folder).glob("*"))
        return [Remembered(f"{folder}/{name}") for name in names if name.isalnum()]

    @property
    def size(self) -> int:
        return self.seen.size

    @property
    def root(self) -> bytes:
        return bytes.fromhex(self.seen.root)

    def save(self, seen: Seen) -> None:
        if seen == self.seen:
            return
        self.seen = seen
        try:
            self.path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            write_private(self.path, msgspec.json.encode(seen))
            _unsaved.pop(self.path, None)
        except OSError:
            _unsaved[self.path] = seen

    def advance(self, seen: Seen) -> None:
        """Save, unless another thread or process has seen more in the meantime."""
        if seen.size > self._read().size:
            self.save(seen)

    def set_aside(self) -> None:
        """Forget the value after an accepted rewrite, and keep it in another file as a record. Raises OSError."""
        self.path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        kept = self.path.with_name(f"{self.path.name}{_ACCEPTED}{int(time.time())}")
        write_private(kept, msgspec.json.encode(self.seen))
        self.path.unlink(missing_ok=True)
        _unsaved.pop(self.path, None)
        self.seen = Seen()

    def accepted(self) -> list[int]:
        """The times of all calls of `set_aside`, in Unix seconds."""
        kept = self.path.parent.glob(f"{self.path.name}{_ACCEPTED}*")
        return sorted(int(path.name.rpartition("-")[2]) for path in kept)

    def _read(self) -> Seen:
        if unsaved := _unsaved.get(self.path):
            return unsaved
        with suppress(OSError, ValueError, msgspec.MsgspecError):
            return decoding.decode(self.path.read_bytes(), Seen)
        return Seen()


class SealedMemory(Remembered):
    """The newest block of a ledger with validators. Its `size` is the block's number."""

    def __init__(self, trust_root: TrustRoot) -> None:
        super().__init__(f"{_name_of(trust_root)}-blocks")

    def extend(self, header: Header) -> None:
        """Remember a block that the validators sealed. Raises Rewritten if it shows an older state than before."""
        state_root = header.state_root.hex()
        if state_root != self.seen.state_root and header.is_before(self.size, self.seen.time):
            blocks = f"block {header.number} after block {self.size}"
            raise Rewritten(f"the registry shows an older state of its ledger than before ({blocks}), see {self.path}")
        self.advance(Seen(header.number, time=header.time, state_root=state_root))


class CheckpointMemory(Remembered):
    """The newest checkpoint of a log, by its key."""

    def __init__(self, key: str) -> None:
        self._key = VerifierKey(key)
        super().__init__(self._key.key.hex())

    def extend(self, proof: LogProof, header: Header) -> None:
        """Remember a new proof. Raises Rewritten unless it continues what is known of the log."""
        log = signing_log(proof.checkpoint, self._key)
        checkpoint, _ = check_checkpoint(proof.checkpoint, log, [])
        if log.since != self._key.since:
            raise Rewritten("the registry REWROTE its ledger, and replaced the log that you trust")
        state_root = header.state_root.hex()
        if self.size and state_root != self.seen.state_root:  # an equal state has all records, whatever its blocks
            self._check_later(checkpoint, proof, header)
        self.save(Seen(checkpoint.size, checkpoint.root.hex(), header.time, header.number, state_root))

    def _check_later(self, checkpoint: Checkpoint, proof: LogProof, header: Header) -> None:
        try:
            check_growth(self.size, self.root, checkpoint.size, checkpoint.root, proof.growth)
        except Mismatch as error:
            detail = f"entries that you saw before are missing or changed ({error.message}), see {self.path}"
            raise Rewritten(f"the registry REWROTE its ledger, or shows you another one: {detail}") from error
        block = self.seen.block or header.number + 1  # without a saved block, the time decides
        if header.is_before(block, self.seen.time):
            raise Rewritten(f"the registry shows an older state of its ledger than before, see {self.path}")


def is_memory_saved() -> bool:
    """Whether this process keeps its memory in files, where another process can set it aside."""
    if any(path.is_relative_to(_folder()) for path in list(_unsaved)):
        return False
    nearest = next(path for path in (_folder(), *_folder().parents) if os.path.exists(path))
    return nearest.is_dir() and os.access(nearest, os.W_OK)


def _folder() -> Path:
    return state_folder() / "logs"


def _name_of(trust_root: TrustRoot) -> str:
    return f"{trust_root.chain_id}-{trust_root.registry.hex()}"
