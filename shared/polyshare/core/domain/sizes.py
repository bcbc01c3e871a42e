"""Numbers of bytes, as people write and read them.

The library humanfriendly is too lenient for limits: it reads any word that begins with m as megabytes.
"""

from __future__ import annotations

import re

_SIZE = re.compile(r"(\d{1,18}(?:\.\d+)?|\.\d+)\s*(?:([kmgt])i?)?b?")


def read_bytes(text: str) -> int | None:
    """Read 2G, 2gb, 2Gi or 2 GiB, which are all 2^31. None if it is no size."""
    found = _SIZE.fullmatch(text.strip().lower())
    return int(float(found[1]) * 1024 ** "bkmgt".index(found[2] or "b")) if found else None


def show_bytes(count: float) -> str:
    """Write a size such as 512 bytes or 1.50 GiB."""
    for power, unit in ((4, "TiB"), (3, "GiB"), (2, "MiB"), (1, "KiB")):
        if count >= 1024**power:
            return f"{count / 1024**power:.2f} {unit}"
    return f"{count:.0f} bytes"
