"""The files of the embedded chain. The stack runs the node there, and the functions use its journal and its log."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote

from polyshare.registry.ledger.journal import Journal
from polyshare.registry.ledger.log import HeaderLog

SOCKET = "node.sock"


@dataclass(frozen=True, slots=True)
class NodeFolder:
    """The durable files of the embedded chain."""

    path: Path

    @classmethod
    def of(cls, data: str | Path) -> NodeFolder:
        """Return the node's folder inside the data folder of an embedded stack."""
        return cls(Path(data) / "ledger")

    @property
    def url(self) -> str:
        """The URL of the node's socket, percent-encoded because commas separate node URLs."""
        return f"unix:{quote(str(self.path / SOCKET))}"

    @property
    def home(self) -> Path:
        """anvil's HOME, so that it doesn't write to the user's."""
        return self.path / "home"

    @property
    def journal(self) -> Journal:
        """The write-ahead log of signed transactions, from which the chain is restored after a restart."""
        return Journal(self.path / "journal")

    @property
    def log(self) -> HeaderLog:
        """The signed, append-only log of block headers. Verifiers need it, because no validators sign these blocks."""
        return HeaderLog(self.path / "log")

    @property
    def owner_key(self) -> Path:
        return self.path / "owner.key"

    @property
    def writer_key(self) -> Path:
        return self.path / "writer.key"

    def checkpoints(self) -> list[tuple[int, Path]]:
        """List the node's complete snapshots, newest first, each with the length of the journal that it covers."""
        found = [(int(p.stem.partition("-")[2]), p) for p in self.path.glob("checkpoint-*.json")]
        return sorted(found, reverse=True)
