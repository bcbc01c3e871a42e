"""Measures a running job, and enforces its limits."""
