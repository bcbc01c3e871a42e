"""The usage of the store, and pruning."""

from __future__ import annotations

from typing import Annotated

from msgspec import Meta, Struct

from polyshare.core.api.common import Id, Name, Request, Size, Time, Version

MAX_PRUNED = 20  # versions that one request erases


class NameUsage(Struct):
    """The versions of a name, with their translations."""

    name: Name | None
    """None for all assets without a name."""
    versions: Size
    bytes: Size
    """A file that several names share counts for the name of the oldest asset."""
    uploading_bytes: Size


class OrganisationUsage(Struct, kw_only=True):
    organisation: Name
    bytes: Size
    """Of all its assets. A file that several of them share counts once."""
    uploading_bytes: Size
    """Of its open uploads, which count for the quota too."""
    quota_bytes: Size | None
    unlisted_bytes: Size
    """The part of `bytes` that only assets have which you can neither read nor govern."""
    names: list[NameUsage]
    """The largest first."""


class Usage(Struct):
    organisations: list[OrganisationUsage]
    free_bytes: Size | None = None
    """What uploads can still take of the disk of the registry's own SeaweedFS. None for other stores."""


class Prune(Request, omit_defaults=True):
    """With both `keep` and `older_than`, a version is erased only if both allow it."""

    keep: Annotated[int, Meta(ge=1, le=10**9)] | None = None
    """The number of newest usable versions to keep."""
    older_than: Annotated[float, Meta(ge=0, le=1e11)] | None = None
    """Erase only versions that are older than this many seconds."""
    confirm: Annotated[list[Id], Meta(max_length=MAX_PRUNED)] | None = None
    """The UUIDs to erase, from an earlier answer. Without it, nothing changes."""
    work: bool = False
    """Delete only the versions' work files, such as spare checkpoints. The models and their proofs stay."""


class PrunedVersion(Struct):
    id: Id
    version: Version
    created: Time
    reason: str | None = None
    """Why it is kept."""


class Pruned(Struct, kw_only=True):
    """The versions of a name that you can read or govern, oldest first."""

    erased: bool
    """False if this only shows what would be erased."""
    versions: list[PrunedVersion]
    """The versions that are erased with their translations, or would be."""
    kept: list[PrunedVersion]
    bytes: Size
    """The size of their files that no other asset has."""
