"""Converts a registry of format 1. Only the command `polyshare upgrade` imports this package.

`former` reads the old registry, `check` compares it with its records, and `convert` writes each asset to a new journal.
`fill` rebuilds a new catalogue from that journal, and `history` adds the rest. `embedded` does all this to a copy
of a data folder.
"""
