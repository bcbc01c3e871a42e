"""The bodies that the clients of the Hugging Face Hub send to upload files."""

from __future__ import annotations

from typing import Annotated

from msgspec import Meta, Struct

from polyshare.core.api.common import Hex32, Size
from polyshare.core.domain.assets import Visibility

_MOST_COMPARISONS = 50_000_000  # characters of a .gitignore, times names in paths


class Object(Struct):
    """A file to upload, as Git LFS describes it."""

    oid: Hex32
    size: Size


class Create(Struct):
    """A new repository."""

    name: str
    organization: str | None = None
    type: str | None = None
    visibility: str | None = None
    private: bool | None = None

    @property
    def wanted_visibility(self) -> Visibility | None:
        """The visibility that the client requests, or None if it requests none.

        "Private" becomes `organisation`, because on the Hub, an organisation's members read its private repositories.
        """
        if self.private or self.visibility not in (None, "public"):
            return Visibility.ORGANISATION
        if self.private is False or self.visibility == "public":
            return Visibility.PUBLIC
        return None


class Planned(Struct):
    """A file that a client wants to commit."""

    path: Annotated[str, Meta(max_length=1024)]
    size: Size


class Preupload(Struct):
    files: list[Planned]
    gitIgnore: Annotated[str, Meta(max_length=65_536)] | None = None

    def __post_init__(self) -> None:
        if len(self.gitIgnore or "") * sum(1 + file.path.count("/") for file in self.files) > _MOST_COMPARISONS:
            raise ValueError("too many files for a .gitignore of this size: shorten it")


class Batch(Struct):
    objects: Annotated[list[Object], Meta(max_length=1000)]


class Change(Struct):
    """The fields of all operations together."""

    path: Annotated[str, Meta(max_length=1024)] = ""
    content: str = ""
    oid: str = ""
    size: Size = 0
    parentCommit: str | None = None
    summary: str | None = None
    description: str | None = None


class Operation(Struct):
    """A line of a commit."""

    key: str
    value: Change
