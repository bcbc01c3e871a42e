"""Runs the chain of an embedded registry, which is an anvil `node`, and a `witness` for the log of another registry."""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.stack.ledger.anvil import ensure_anvil
    from polyshare.stack.ledger.witness import WitnessSigner, serve_witness
else:
    __getattr__, __dir__ = import_on_use(__file__)
