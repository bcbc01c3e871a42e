"""Resolves a job's own Python packages on this machine."""
