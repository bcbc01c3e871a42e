"""Isolated processes, and the environments in which they run."""
