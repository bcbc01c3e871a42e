"""Decides whether to trust a registry: accepts an invitation, audits the ledger, and handles a rewritten ledger."""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.client.proofs.memory import CheckpointMemory
    from polyshare.client.trust.audit import audit_registry
    from polyshare.client.trust.definitions import stored_definitions
    from polyshare.client.trust.join import accept_invitation
    from polyshare.client.trust.rewrite import accept_rewrite, find_rewrite
else:
    __getattr__, __dir__ = import_on_use(__file__)
