"""Frozen values without I/O: assets, digests, manifests, metadata."""
