"""Deliveries: writing one, importing one, and the origins that an organisation trusts.

A delivery is a folder that moves a model, with its proofs, to another registry. The registry that wrote the folder is
its origin.
"""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Meta, Struct

from polyshare.core.api.common import Address, Id, Name, Organisation, Request, Size, Time
from polyshare.core.api.fetch_asset import Delivered, RevokedDocument
from polyshare.core.api.prove import Chain, LedgerProof, TrustRootDocument
from polyshare.core.api.register import File, Registered, Registration
from polyshare.core.domain.row_values import Reveal

MOST_RECALLS = 100  # in one delivery


class Recall(Struct, kw_only=True):
    """Shows that an asset or one of its sources is revoked. It needs only the ledger, so the asset can be erased."""

    address: Address
    revoked: RevokedDocument | None
    """The reason, unless only a source is revoked."""
    proof: LedgerProof


class Delivery(Struct, kw_only=True):
    """The file polyshare-delivery.json. The folders `model` and `onnx` beside it have the files."""

    schema: Literal["polyshare/delivery/1"]
    chain: Chain
    delivered: Delivered | None
    """Null if the model is recalled. The delivery then has no files."""
    recalls: Annotated[list[Recall], Meta(max_length=MOST_RECALLS)]
    """Of the model, and of the versions of its name that were delivered before."""


class Deliver(Request, omit_defaults=True):
    reveal: list[Reveal] = []
    """The kinds of row values that the model may reveal to receivers, who can't read its data."""
    same_proofs: bool = False
    """Repeat the proofs of the first such request with the same contents, so that the bytes are the same too."""


class ImportDelivery(Registration, kw_only=True):
    """Without `folder`, this applies the delivery's recalls and newer proofs, and asks what is missing."""

    delivery: Delivery | None = None
    """The content of polyshare-delivery.json. In a form, it comes with the files."""
    folder: Literal["model", "onnx"] | None = None
    """Register the files of this folder. `model` comes first."""
    files: list[File] = []
    """With their paths inside that folder."""
    allow_revoked: bool = False
    """Accept the files of another version that is revoked here. A recalled model is refused all the same."""


class Imported(Struct, kw_only=True):
    """What a registry has of a delivery."""

    model: Registered | None = None
    """Null until it is imported, and if the delivery has only recalls."""
    translation: Id | None = None
    missing: list[Literal["model", "onnx"]] = []
    """The folders whose files are not registered yet."""
    origin: str | None = None
    """The model's reference at its origin."""
    proven_at: Time | None = None
    """The time until which the origin's newest proof shows that the model was not recalled."""
    recalled: list[str] = []
    """The imported assets that the delivery recalls, if you can read them. They are revoked now."""
    recalled_unlisted: Size = 0
    """The number of the others."""


class TrustOrigin(Request, kw_only=True):
    """Accept deliveries of an organisation on another ledger. This replaces its earlier trust root."""

    trust_root: TrustRootDocument
    origin: Organisation
    """The organisation on that ledger."""
    signers: Annotated[dict[str, str], Meta(max_length=20)] = {}
    """SSH keys by name. If there are any, one of them must have signed each model."""
    trusted: bool = True
    """False ends the trust. Imported models stay."""
    organisation: Organisation | None = None
    """Your own organisation. Required for admins of several."""


class TrustedOrigin(Struct, kw_only=True):
    ledger: str
    """The chain's id and the registry's contract."""
    origin: Name
    by: str
    at: Time


class TrustedOrigins(Struct):
    origins: list[TrustedOrigin]
