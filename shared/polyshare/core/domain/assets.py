"""Kinds, states, visibilities and references of assets; callers and their roles."""

from __future__ import annotations

import enum
import re
import uuid
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Protocol

from polyshare.errors import Invalid

LATEST_TIME = 1e11  # Unix seconds; the API has no later times
_NAME = re.compile(r"[a-z0-9](?:[a-z0-9._-]{0,62}[a-z0-9])?")
_ALIAS = re.compile(r"(?=[a-z])" + _NAME.pattern)  # begins with a letter, unlike a version
_VERSION = re.compile(r"[1-9][0-9]{0,8}")


class Kind(enum.IntEnum):
    """The kind of an asset. The number of its `definition` is part of its record on the ledger."""

    DATASET = 1
    MODEL = 2
    IMPORTED_MODEL = 3
    TRANSLATION = 4
    EVALUATION = 5

    @property
    def definition(self) -> Kind:
        """The kind of the asset's contract.

        An evaluation uses a model's contract, so that deployed ledgers accept it.
        """
        return Kind.MODEL if self is Kind.EVALUATION else self

    @property
    def is_made_by_job(self) -> bool:
        return self.definition in (Kind.MODEL, Kind.TRANSLATION)

    @property
    def label(self) -> str:
        """`dataset`, `model`, `imported_model`, `translation` or `evaluation`."""
        return self.name.lower()

    @property
    def noun(self) -> str:
        """`dataset`, `model`, `translation` or `evaluation`. All versions of a name have the same noun."""
        return "model" if self is Kind.IMPORTED_MODEL else self.label

    @property
    def with_article(self) -> str:
        return "an evaluation" if self is Kind.EVALUATION else f"a {self.noun}"


class State(enum.StrEnum):
    """The state of an asset. Revoked, erased and anchored are separate flags."""

    UPLOADING = "uploading"
    REGISTERING = "registering"  # in the catalogue but not in the journal yet, so not acknowledged
    REGISTERED = "registered"  # final state of datasets and imported models
    QUEUED = "queued"
    RUNNING = "running"
    PUBLISHING = "publishing"
    TRAINED = "trained"
    TRANSLATED = "translated"
    EVALUATED = "evaluated"
    FAILED = "failed"


# This prefix and an organisation's name form the owner of the datasets from its inbox. The organisation's admins can
# read what that owner can.
INBOX_OWNER = "inbox:"
UNACKNOWLEDGED = (State.UPLOADING, State.REGISTERING)
COMPLETE = (State.REGISTERED, State.TRAINED, State.TRANSLATED, State.EVALUATED)  # the asset has its files


class Action(enum.StrEnum):
    """The type of a job."""

    INGEST = "ingest"  # read a dataset from the inbox
    TRAIN = "train"
    TRANSLATE = "translate"
    EVALUATE = "evaluate"


COMPLETED_STATE = {Kind.MODEL: State.TRAINED, Kind.TRANSLATION: State.TRANSLATED, Kind.EVALUATION: State.EVALUATED}


class Visibility(enum.StrEnum):
    """The readers of an asset, in addition to its registrant and its grants."""

    PRIVATE = "private"
    ORGANISATION = "organisation"
    PUBLIC = "public"

    def exceeds(self, other: Visibility) -> bool:
        order = list(Visibility)
        return order.index(self) > order.index(other)


class Access(enum.StrEnum):
    """Says what decides the readers of a translation or a model, in addition to the asset's own grants.

    A stored translation can lack a value. Its readers then need access to both the translation and its
    model, so an upgrade adds no reader. A model without a value has a visibility that somebody chose.
    """

    MODEL = "model"  # a translation has the readers of its model
    OWN = "own"  # a translation's visibility was set on its own
    INPUTS = "inputs"  # a model has the default visibility, which narrows with that of its inputs
    LIKE = "like"  # a model has the wider visibility that somebody chose for the training that it repeats


AUDITOR = "auditor"
MEMBER_ROLES = "reader", AUDITOR, "publisher", "admin"


class Role(enum.IntEnum):
    """A role in an organisation. Each role includes the permissions of lower ones."""

    READER = 1
    PUBLISHER = 2
    ADMIN = 3

    @classmethod
    def named(cls, name: str) -> Role:
        """An auditor is a reader who also reads the audit log: see `Caller.audits`. Raises KeyError."""
        return cls.READER if name.lower() == AUDITOR else cls[name.upper()]


@dataclass(frozen=True, slots=True)
class Uploader:
    """A machine's token without a role. It gets a key that can only upload to one folder of the inbox."""

    organisation: str
    name: str
    folder: str
    token_digest: str

    @property
    def prefix(self) -> str:
        return f"{self.organisation}/{self.folder}/"


@dataclass(frozen=True, slots=True)
class Caller:
    """The caller from the token: a subject and its role in each of its organisations."""

    subject: str
    organisations: Mapping[str, Role] = field(default_factory=dict)
    is_machine: bool = False
    # When a person's webhooks end, unless the person logs in again.
    access_until: float = field(default=LATEST_TIME, compare=False)
    uploader: Uploader | None = None
    token_digest: bytes | None = field(default=None, compare=False)  # of a machine's token
    issued: float = field(default=LATEST_TIME, compare=False)  # when a person's login was issued, in Unix seconds
    is_embedded: bool = field(default=False, compare=False)  # whether the registry's own issuer signed that login
    audits: frozenset[str] = frozenset()  # the organisations in which the caller is an auditor
    is_rule: bool = False  # whether a retraining rule acts, with the rights of its admin

    def role(self, organisation: str) -> Role | None:
        return self.organisations.get(organisation)

    def reads_audit_log(self, organisation: str) -> bool:
        return organisation in self.audits or self.role(organisation) == Role.ADMIN

    def is_behind(self, subject: str) -> bool:
        """Whether a subject is this person, or one of their machines' tokens."""
        return subject == self.subject or subject.startswith(f"{self.subject} (")

    def organisations_as(self, role: Role) -> list[str]:
        """The organisations in which the caller has at least this role."""
        return [name for name, actual in self.organisations.items() if actual >= role]

    @property
    def read_access(self) -> list[str]:
        """The requester's read access, in the form that a job stores.

        The list has the caller's organisations, and the inbox owner (see INBOX_OWNER) of each organisation in which the
        caller is an admin.
        """
        return sorted([*self.organisations, *(INBOX_OWNER + name for name in self.organisations_as(Role.ADMIN))])

    @classmethod
    def of_job(cls, subject: str, read_access: Collection[str]) -> Caller:
        """Rebuilds a job's requester from the stored `read_access`, as a publisher or an admin of each organisation."""
        names = (name for name in read_access if not name.startswith(INBOX_OWNER))
        roles = {name: Role.ADMIN if INBOX_OWNER + name in read_access else Role.PUBLISHER for name in names}
        return cls(subject, roles)


ANONYMOUS = Caller("")


def check_name(text: str, what: str = "name") -> str:
    """Return a valid name of an organisation or asset unchanged; raises Invalid."""
    if not _NAME.fullmatch(text):
        raise Invalid(
            f"invalid {what} {text[:100]!r}: use 1 to 64 of a-z 0-9 . _ -, with a letter or digit at both ends"
        )
    return text


def check_alias(text: str) -> str:
    """Return a valid alias unchanged; raises Invalid."""
    if not _ALIAS.fullmatch(text):
        raise Invalid(
            f"invalid alias {text[:100]!r}: use 1 to 64 of a-z 0-9 . _ -, beginning with a letter"
            " and ending with a letter or digit"
        )
    return text


def alias_in(reference: str) -> str | None:
    """The alias in a valid reference of any form, if it has one."""
    _, _, which = reference.partition("@")
    return which if _ALIAS.fullmatch(which) else None


def split_path(path: str) -> tuple[str, str]:
    """Split org/name[@version]/path or uuid/path into the reference of an asset and a path in it."""
    first, _, rest = path.strip("/").partition("/")
    if len(first) == 36 and first.count("-") == 4:  # a UUID
        return first, rest.strip("/")
    name, _, inner = rest.strip("/").partition("/")
    return f"{first}/{name}", inner


@dataclass(frozen=True, slots=True)
class Reference:
    """A reference to an asset: a UUID, `org/name` (the newest usable version), `org/name@3` or `org/name@alias`."""

    id: str | None = None
    organisation: str | None = None
    name: str | None = None
    version: int | None = None
    alias: str | None = None

    def __str__(self) -> str:
        """The text that `parse` reads."""
        if self.id is not None:
            return self.id
        which = self.alias or self.version
        full_name = f"{self.organisation}/{self.name}"
        return f"{full_name}@{which}" if which else full_name

    @classmethod
    def parse(cls, text: str) -> Reference:
        """Reads a reference in any of its forms. Raises Invalid."""
        try:
            is_id = len(text) == 36 and "/" not in text
            return cls(id=str(uuid.UUID(text))) if is_id else cls._named(text)
        except ValueError as error:
            raise Invalid(
                f"invalid reference {text[:200]!r}: use a UUID, org/name, org/name@version or org/name@alias"
            ) from error

    @classmethod
    def _named(cls, text: str) -> Reference:
        organisation, slash, rest = text.partition("/")
        name, at, which = rest.partition("@")
        is_version = _VERSION.fullmatch(which) is not None
        if not slash or (at and not is_version and not _ALIAS.fullmatch(which)):
            raise ValueError(text)
        return cls(
            organisation=check_name(organisation, "organisation"),
            name=check_name(name),
            version=int(which) if is_version else None,
            alias=which if at and not is_version else None,
        )


class Named(Protocol):
    """Any description of an asset, such as its row, its document or its status."""

    @property
    def id(self) -> str | None: ...
    @property
    def organisation(self) -> str | None: ...
    @property
    def name(self) -> str | None: ...
    @property
    def version(self) -> int | None: ...


def reference_of(asset: Named) -> str:
    """The reference to exactly this asset: `org/name@version`, or its UUID if it has no name or no version yet."""
    if asset.name and asset.version:
        return str(Reference(organisation=asset.organisation, name=asset.name, version=asset.version))
    return str(asset.id)


def shown_state(state: str, is_cancelled: bool) -> str:
    """The state for people. In the API, a cancelled asset has failed."""
    return "cancelled" if is_cancelled else state


def alias_reference(asset: Named, alias: str) -> str:
    """`org/name@alias` for the name of an asset."""
    return str(Reference(organisation=asset.organisation, name=asset.name, alias=alias))
