"""The write-ahead log of the embedded chain: each signed transaction is written to disk before it is sent.

Each line has sender, nonce, transaction hash and raw transaction. A line truncated by a crash does not match its hash
and is skipped; its transaction was never sent.
"""

from __future__ import annotations

import collections
import fcntl
import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from polyshare.core.disk.full import unavailable_if_full
from polyshare.core.domain.metadata import keccak256


@dataclass(frozen=True, slots=True)
class JournalledTransaction:
    sender: bytes
    nonce: int
    hash: bytes
    raw: bytes = field(repr=False)


class Journal:
    """An append-only file, shared by processes. Only the process that holds its lock can send transactions."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._noted: collections.deque[bytes] = collections.deque(maxlen=256)

    @contextmanager
    def noting(self, sender: bytes, nonce: int, raw: bytes) -> Iterator[None]:
        """Write a transaction to disk, and hold the lock while the `with` block sends it.

        So transactions are sent in the order in which the journal has them.
        """
        digest = keccak256(raw)
        with unavailable_if_full("the ledger"), self.locked() as descriptor:
            if digest not in self._noted:
                size = os.fstat(descriptor).st_size
                torn = size > 0 and os.pread(descriptor, 1, size - 1) != b"\n"
                line = f"{sender.hex()} {nonce} {digest.hex()} {raw.hex()}\n".encode()
                _write_all(descriptor, b"\n" * torn + line)
                os.fsync(descriptor)
                self._noted.append(digest)
            yield

    @contextmanager
    def locked(self) -> Iterator[int]:
        """Lock the journal, which blocks sending; yields the file descriptor."""
        self.path.parent.mkdir(parents=True, exist_ok=True)
        descriptor = os.open(self.path, os.O_RDWR | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX)
            yield descriptor
        finally:
            os.close(descriptor)

    def read(self, offset: int = 0) -> Iterator[JournalledTransaction]:
        """The entries after the first `offset` bytes, in order."""
        if not self.path.exists():
            return
        with self.path.open("rb") as file:
            file.seek(offset)
            for line in file:
                entry = _parse(line)
                if entry is not None:
                    yield entry


def _parse(line: bytes) -> JournalledTransaction | None:
    try:
        sender, nonce, digest, raw = line.decode("ascii").split()
        entry = JournalledTransaction(bytes.fromhex(sender), int(nonce), bytes.fromhex(digest), bytes.fromhex(raw))
    except ValueError:
        return None
    return entry if keccak256(entry.raw) == entry.hash else None


def _write_all(descriptor: int, data: bytes) -> None:
    view = memoryview(data)
    while view:
        view = view[os.write(descriptor, view) :]
