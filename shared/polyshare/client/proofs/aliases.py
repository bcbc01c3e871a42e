"""Detects a registry that rolls an alias back, by comparing its answer with the newest move that this user saw.

A move is one change of an alias. The ledger numbers the moves, and links each move to the next.
"""

from __future__ import annotations

from contextlib import suppress

from polyshare.client.calls.connection import Connection
from polyshare.client.proofs.ledger import prove, proven_state
from polyshare.client.proofs.memory import Remembered, Seen
from polyshare.core.api import AssetDocument, SealedMove
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Mismatch, NotFound, Unavailable
from polyshare.verify.ledger import move_address


class AliasMemory:
    """The newest proven move of one alias that this user has seen.

    Create it before the request: another process may see a later move while the answer is on its way.
    """

    def __init__(self, connection: Connection, root: TrustRoot, reference: str) -> None:
        self._connection, self._root, self._reference = connection, root, reference
        self._last = Remembered.of_alias(root, reference)

    @property
    def was_proven(self) -> bool:
        return self._last.size > 0

    def check_not_older(self, document: AssetDocument) -> None:
        """Raises Mismatch unless the document has the remembered move, or claims a later one."""
        if not self.was_proven:
            return
        if document.alias is None:
            raise self._contradiction("has no proof of the alias")
        move = document.alias.move
        if move.number < self._last.size:
            raise self._contradiction(f"has the older move {move.number}")
        if move.number == self._last.size and move_address(move, self._root) != self._last.root:
            raise self._contradiction("has another move with that number")

    def extend(self, move: SealedMove) -> None:
        """Remember a proven move. Raises Mismatch unless the ledger leads to it from the remembered one."""
        address = move_address(move, self._root)
        if self.was_proven and not self._leads_to(move, address):
            raise self._contradiction("is from a second chain of moves")
        self._last.advance(Seen(move.number, address.hex()))

    def _leads_to(self, move: SealedMove, address: bytes) -> bool:
        """Whether the ledger's links lead from the remembered move to `move`, whose contract is at `address`.

        The move's own proof covers the last link. Each link before it takes a request.
        """
        at = self._last.root
        if at == address:
            return True
        for _ in range(move.number - self._last.size - 1):
            at = proven_state(self._connection, self._root, at).successor(at)
            if not any(at):
                return False
        return move.previous == f"0x{at.hex()}"

    def _contradiction(self, problem: str) -> Mismatch:
        """The error for an answer that contradicts the remembered move.

        Raises Rewritten instead if the whole ledger has lost entries, because that error tells the user how to
        continue.
        """
        with suppress(NotFound, Unavailable):
            prove(self._connection, f"0x{self._root.registry.hex()}")
        seen = f"you saw move {self._last.size} of {self._reference} on the ledger"
        return Mismatch(f"nothing was fetched: {seen}, but the registry's answer {problem}; see {self._last.path}")
