"""The hint that the function prove sends to a waiting follower.

A follower is a running `polyshare serve` or `polyshare fetch --watch`. A hint tells it to request a new proof.
"""

from __future__ import annotations

from typing import Annotated

from msgspec import Meta, Struct

from polyshare.core.api.common import Address
from polyshare.core.api.fetch_asset import RevokedDocument


class Hint(Struct, kw_only=True):
    """Says that something has changed, and proves nothing. Only `revoked_contracts` needs no read access."""

    cursor: Annotated[str, Meta(min_length=1, max_length=100)]
    target: str = ""
    """Changes when the reference stands for other files."""
    spread: Annotated[float, Meta(ge=0, le=3600)] = 0.0
    """Wait for a random part of these seconds before you fetch a new target."""
    contract: str = ""
    """As in the request. The other fields are about this contract."""
    revoked_contracts: list[Address] = []
    """Those of the contract and its ancestors that are revoked on the ledger."""
    revoked: RevokedDocument | None = None
    """The revocation of the contract's asset, also before it is on the ledger."""
    sources_revoked: bool = False
