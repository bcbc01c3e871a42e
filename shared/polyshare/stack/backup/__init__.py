"""Backups of the embedded stack: copies of all that a registry can't make again.

`folder` defines what a backup is. `write` makes one, `inspect` checks it, and `restore` makes a registry from it.
"""
