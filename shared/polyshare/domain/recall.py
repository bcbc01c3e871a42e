"""The words in which the registry and the client refuse a recalled asset."""

from __future__ import annotations

from polyshare.domain.translations import REFUTED

USE_ANYWAY = "add --allow-revoked (allow_revoked in Python and HTTP)"
IMPORT_ANYWAY = "import its files anyway with polyshare model import --allow-revoked"
FETCH_ANYWAY = "get it for an audit with polyshare fetch --allow-revoked"


def why_unusable(reference: str, reason: str | None, way_out: str) -> str:
    """`reason` is that of the asset's own revocation, or None if only a source is revoked."""
    if reason == REFUTED:
        return (
            f"examples of its owner have refuted the translation of {reference}: add the missing step with polyshare "
            f"translate (docs/answers.md), or {way_out}"
        )
    if reason is None:
        problem = f"was made from a revoked source, which polyshare lineage {reference} shows"
    else:
        problem = f"is revoked ({reason or 'the reason is not available'})"
    return f"{reference} {problem}: use another version, or {way_out}"
