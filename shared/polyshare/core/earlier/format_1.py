"""The remains of format 1 in an asset after `polyshare upgrade`: two metadata fields, and digests in its files."""

from __future__ import annotations

import re
from collections.abc import Sequence
from hashlib import sha256

RELEASE = "0.1.0"  # the release that stored format 1
FORMER_ADDRESS = "polyshare_former_address"
FORMER_TIME = "polyshare_former_time"  # of the registration, in RFC 3339
FIELDS = (FORMER_ADDRESS, FORMER_TIME)


def is_address(reference: str) -> bool:
    """Whether a reference is the address of a contract, current or former."""
    return re.fullmatch("0x[0-9a-fA-F]{40}", reference) is not None


def former_digest(parts: Sequence[bytes]) -> str:
    """A file's digest in format 1, from the digests of its parts. It differs from today's if there are several."""
    if len(parts) == 1:
        return f"sha256:{parts[0].hex()}"
    return f"sha256-{len(parts)}:{sha256(b''.join(parts)).hexdigest()}"
