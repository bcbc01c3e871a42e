"""The object store: `s3.S3Store` on anything that speaks S3."""

from __future__ import annotations

from polyshare.errors import TooLarge


def check_size(data: bytes, limit: int, key: str) -> bytes:
    """Return the data unchanged; raises TooLarge above `limit` bytes."""
    if len(data) > limit:
        raise TooLarge(f"{key} has more than {limit} bytes")
    return data
