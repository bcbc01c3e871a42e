"""Remembers what was seen of a ledger last, to notice a registry that rewrites it or shows another one."""

from __future__ import annotations

import json
import os
from contextlib import suppress
from pathlib import Path

from polyshare.api import LogProof
from polyshare.domain.tree import check_growth
from polyshare.errors import Mismatch
from polyshare.ledger.proofs.notes import VerifierKey, check_checkpoint
from polyshare.private_files import write_private
from polyshare.verify.proof import Rewritten


class Remembered:
    """The size of something that only grows, the hash over it, and the time of the newest state."""

    def __init__(self, name: str) -> None:
        folder = Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state") / "polyshare" / "logs"
        self.path = folder / name
        try:
            known = json.loads(self.path.read_bytes())
            self.size, self.root, self.time = int(known["size"]), bytes.fromhex(known["root"]), known.get("time", 0)
        except (OSError, ValueError, KeyError, TypeError):
            self.size, self.root, self.time = 0, b"", 0

    def save(self, size: int, root: bytes, time: int = 0) -> None:
        with suppress(OSError):  # containers may have no writable home
            self.path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            write_private(self.path, json.dumps({"size": size, "root": root.hex(), "time": time}))
        self.size, self.root, self.time = size, root, time


class Memory(Remembered):
    """The newest checkpoint of a log, by its key."""

    def __init__(self, key: str) -> None:
        self._key = VerifierKey(key)
        super().__init__(self._key.key.hex())

    def extend(self, proof: LogProof, time: int) -> None:
        """Raises Rewritten unless the log in a proof begins with what is known of it, and its state is not older."""
        checkpoint, _ = check_checkpoint(proof.checkpoint, self._key, [])
        if self.size:
            try:
                check_growth(self.size, self.root, checkpoint.size, checkpoint.root, proof.growth)
            except Mismatch as error:
                detail = f"entries that you saw before are missing or changed ({error.message}), see {self.path}"
                raise Rewritten(f"the registry REWROTE its ledger, or shows you another one: {detail}") from error
        if time < self.time:
            raise Rewritten(f"the registry shows an older state of its ledger than before, see {self.path}")
        self.save(checkpoint.size, checkpoint.root, time)
