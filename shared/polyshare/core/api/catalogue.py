"""The function catalogue: lists and lineage."""

from __future__ import annotations

import html
from typing import Annotated, Any

from msgspec import Meta, Struct

from polyshare.core.api.common import Address, Hex32, Id, Name, Shown, Skipped, Time, Version
from polyshare.core.domain.metadata import Field, Metadata, check_fields, verify_field
from polyshare.core.domain.notebook_tables import table
from polyshare.errors import Invalid


class Listed(Shown, kw_only=True):
    _shown = "organisation name version kind state revoked sources_revoked skipped visibility created translation_of id"

    id: Id
    kind: str
    organisation: Name
    name: Name | None
    version: Version | None
    state: str
    visibility: str
    created: Time
    address: Address | None
    revoked: bool
    erased: bool
    sources_revoked: bool = False
    """Whether it was made from a revoked asset."""
    translation_of: str | None = None
    """org/name@version of a translation's model, if the caller can read it."""
    fields: dict[str, Any] = {}
    """The metadata fields, metrics and parameters that the request names."""
    validation_scores: list[str] = []
    """The names in `fields` that have the value of the metric validation_NAME, because there is no test score."""
    cancelled: bool = False
    """Whether the state is `failed` because somebody cancelled the asset."""
    skipped: Skipped | None = None
    """Why the plain name skips this model of a retraining rule."""

    def labelled_fields(self) -> dict[str, Any]:
        """`fields` for display, with a label on each validation score."""
        return self.fields | {name: f"{self.fields.get(name)} (validation)" for name in self.validation_scores}


class Listing(Struct):
    assets: list[Listed]
    cursor: str | None
    truncated: bool = False
    """A sorted list has more assets, but no next page."""
    notice: str | None = None
    """Set if the list ranks scores that were not measured on the same rows."""

    def _repr_html_(self) -> str:
        rows = table([asset.to_row() | asset.labelled_fields() for asset in self.assets])
        return f"{rows}<p>{html.escape(self.notice)}</p>" if self.notice else rows


class DisclosedField(Struct):
    """A metadata field with its salt, and the hashes that lead from it to the record's metadata root."""

    name: str
    value: str | int | float | bool | None
    salt: Hex32
    proof: Annotated[list[Hex32], Meta(max_length=8)]

    @classmethod
    def of(cls, sealed: Metadata, name: str) -> DisclosedField:
        """Raises Invalid if there is no such field."""
        field, path = sealed.prove(name)
        return cls(field.name, field.value, field.salt.hex(), [one.hex() for one in path])

    def is_proven(self, root: bytes) -> bool:
        """Whether the metadata with this root has the field."""
        try:
            check_fields({self.name: self.value})
            field = Field(self.name, self.value, bytes.fromhex(self.salt))
            return verify_field(field, [bytes.fromhex(one) for one in self.proof], root)
        except (Invalid, ValueError):
            return False


class RelativeResult(Struct):
    """The values whose digest is in the result slot of an ancestor's contract."""

    outcome: int
    commitment: str
    metadata_root: str
    provenance: str


class Relative(Struct, kw_only=True):
    """An asset in a lineage. If the caller may not read it, it has only an address and a kind."""

    address: Address
    kind: str
    withheld: bool = False
    id: Id | None = None
    organisation: Name | None = None
    name: Name | None = None
    version: Version | None = None
    named: Annotated[list[DisclosedField], Meta(max_length=3)] = []
    """The organisation, name and version, with their proofs."""
    state: str | None = None
    revoked: bool = False
    record: str | None = None
    """The record in hexadecimal. Its links are the addresses of the parents."""
    result: RelativeResult | None = None
    """Only of trained models."""
    parents: list[Address] = []
    """Addresses of the parents' contracts."""
    roles: list[str] = []
    """Of each parent: the channel of an input, or its kind."""

    def __post_init__(self) -> None:
        if len(self.roles) != len(self.parents):
            raise ValueError("each parent has one role")


class Lineage(Struct):
    address: Address
    assets: list[Relative]
    """The asset first, then its ancestors, nearest first."""
    children: list[Relative] = []
    truncated: bool = False
    """There are more ancestors or children than an answer can have."""
    aliases: dict[Address, list[str]] = {}
    """The aliases that point to the readable ones among these assets."""
    sources_revoked: list[Address] = []
    """The readable ones that were made from a revoked asset."""

    def marks(self, relative: Relative) -> list[str]:
        """The labels of an asset's recall and aliases, such as `source revoked` and `@production`."""
        aliases = [f"@{alias}" for alias in self.aliases.get(relative.address, ())]
        if relative.revoked:
            return ["revoked", *aliases]
        if relative.address in self.sources_revoked:
            return ["source revoked", *aliases]
        return aliases
