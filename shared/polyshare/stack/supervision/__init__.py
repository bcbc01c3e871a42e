"""Starts the stack's processes, gives them ports, and keeps them running."""
