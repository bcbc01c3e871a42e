"""Verifies assets that were migrated from format 1, the first format of a registry's data.

The migration gave each asset a new record, which names its former address. A folder that was fetched in format 1 has no
proof. Its files are verified against the new record, which must name the folder's address.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgspec

from polyshare.core.api import Address, AssetDocument, Id
from polyshare.core.domain import decoding
from polyshare.core.domain.metadata import Metadata
from polyshare.core.earlier.format_1 import FIELDS, FORMER_ADDRESS, FORMER_TIME
from polyshare.errors import Invalid, Mismatch, PolyshareError, Undecided


class _Relative(msgspec.Struct):
    content_root: str | None  # only format 1 has this field


class FormerDocument(msgspec.Struct):
    """The fields of a polyshare.json of format 1 that are compared with the new record."""

    id: Id
    address: Address
    kind: str
    organisation: str
    name: str | None
    version: int | None
    registrant: str
    metadata: dict[str, Any]
    lineage: list[_Relative]


def migration(document: AssetDocument) -> str | None:
    """The former address and registration time in words; None unless the asset was migrated."""
    try:
        sealed = Metadata.from_json(document.metadata).values()
    except Invalid:
        return None
    if FORMER_ADDRESS not in sealed:
        return None
    return f"from {sealed[FORMER_ADDRESS]}, registered {sealed.get(FORMER_TIME)}, according to the registry"


def read_former(data: bytes) -> FormerDocument | None:
    """A polyshare.json, if it has format 1."""
    try:
        former = decoding.decode(data, FormerDocument)
    except msgspec.MsgspecError:
        return None
    # Only the lineage's entries reveal the format. In format 1, the lineage is never empty: it starts with the asset.
    return former if former.lineage else None


def current_document(former: FormerDocument, fetch: Callable[[str], AssetDocument] | None) -> AssetDocument:
    """Fetch the asset's new document from the upgraded registry, and compare it with the former one.

    Raises Undecided if it can't be fetched, and Mismatch or Invalid if it doesn't fit.
    """
    needs = "these files were fetched in format 1, so their new record is needed"
    if fetch is None:
        raise Undecided(f"{needs}: ask the upgraded registry, or pass --proof with a file from polyshare prove")
    try:
        document = fetch(former.id)
    except PolyshareError as error:
        raise Undecided(f"{needs}: {error.message}") from error
    sealed = Metadata.from_json(document.metadata).values()
    names = "kind", "organisation", "name", "version", "registrant"
    wrong = [name for name in names if getattr(former, name) != getattr(document, name)]
    if sealed.get(FORMER_ADDRESS) != former.address.lower():
        wrong.append("address")
    if Metadata.from_json(former.metadata).values() != {name: sealed[name] for name in sealed.keys() - FIELDS}:
        wrong.append("metadata")
    if wrong:
        raise Mismatch(f"these fields of the folder's document differ from the migrated record: {', '.join(wrong)}")
    return document
