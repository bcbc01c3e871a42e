"""The error messages with which the registry and the client refuse a recalled asset, or an incomplete withdrawal.

An asset is *recalled* if it is revoked, or was made from a revoked asset. A withdrawal, such as a revocation, is
incomplete if other versions have the same files.
"""

from __future__ import annotations

from collections.abc import Sequence

from polyshare.core.domain.selection import few
from polyshare.core.domain.translations import REFUTED
from polyshare.errors import Conflict

_MOST_TWINS = 1000
USE_ANYWAY = "add --allow-revoked (allow_revoked in Python and HTTP)"
IMPORT_ANYWAY = "import its files anyway with polyshare model import --allow-revoked"
ADD_ANYWAY = "register them anyway with polyshare dataset add --allow-revoked"
FETCH_ANYWAY = "get it for an audit with polyshare fetch --allow-revoked"


def why_unusable(reference: str, reason: str | None, way_out: str) -> str:
    """Returns the message that refuses a recalled asset.

    `reason` is the reason of the asset's own revocation, or None if only a source is revoked. `way_out` says how to use
    the asset anyway.
    """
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


def choice_needed(reference: str, twins: Sequence[str]) -> Conflict:
    """Returns the error that asks whether to withdraw the `twins` too: the other versions that have the same files."""
    return Conflict(
        f"the files of {reference} are also those of {few(twins, 10)}, so they would stay available:"
        " add --same-files all to take these versions too, or --same-files this (same_files in Python and HTTP)",
        same_files=list(twins[:_MOST_TWINS]),
    )
