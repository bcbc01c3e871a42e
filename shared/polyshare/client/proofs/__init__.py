"""Proofs from the ledger, and the checks of documents against them."""
