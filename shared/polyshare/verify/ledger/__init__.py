"""The ledger. Here: what all its parts share, which is records, compiled contracts and JSON-RPC."""
