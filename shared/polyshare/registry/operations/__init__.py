"""The registry's use cases, as plain functions of their ports and input.

The modules here are what all of them need: the rule of access, and the journal. docs/architecture.md has the order of
the folders.
"""
