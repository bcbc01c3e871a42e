"""Checks and advice that the adapters of all stores share."""

from __future__ import annotations

from polyshare.errors import TooLarge

CHECK_STORE = ": check that it runs, and that the registry can reach it"


def check_size(data: bytes, limit: int, key: str) -> bytes:
    """Return the data unchanged; raises TooLarge above `limit` bytes."""
    if len(data) > limit:
        raise TooLarge(f"{key} has more than {limit} bytes")
    return data
