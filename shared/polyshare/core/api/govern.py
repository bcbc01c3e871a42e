"""Bodies of the function govern, which handles tokens, roles, sharing, aliases, revocations and erasures."""

from __future__ import annotations

from typing import Annotated, Any, Literal, get_args

from msgspec import Meta, Struct

from polyshare.core.api.common import (
    NAME,
    Address,
    Hex32,
    Id,
    Name,
    Organisation,
    Ref,
    Request,
    Size,
    Text,
    Time,
    Version,
)
from polyshare.core.api.scorer import Scorer
from polyshare.core.domain.assets import Visibility
from polyshare.core.domain.row_values import Reveal


class CreateToken(Request):
    name: Annotated[str, Meta(extra_json_schema={"pattern": NAME})]
    role: Literal["reader", "auditor", "publisher", "admin"] = "publisher"
    organisation: Organisation | None = None
    seconds: float = 90 * 86_400.0
    inbox: str | None = None
    """A folder below the organisation's inbox. The token then has no role, and only gets a key to upload there."""
    for_organisation: bool = False
    """The token belongs to the organisation, and stays valid when its creator leaves. Only for admins."""


class MachineToken(Struct):
    organisation: Name
    name: Name
    role: str
    by: str
    at: Time
    expires: Time
    token: str = ""
    """Only in the answer that creates it."""
    inbox: str | None = None
    """If set, the token can only upload to this folder of the inbox."""
    for_organisation: bool = False
    """Whether the token stays valid when its creator leaves."""


class MachineTokens(Struct):
    tokens: list[MachineToken]
    warnings: list[str] = []
    """After a revocation: the retraining rules that have stopped with the token."""


RoleName = Literal["none", "reader", "auditor", "publisher", "admin"]
ROLE_NAMES: tuple[RoleName, ...] = get_args(RoleName)


class SetRole(Request):
    """Lower or remove a person, with all their logins, tokens, invitations and inbox keys."""

    person: Annotated[str, Meta(min_length=1, max_length=255)]
    role: RoleName
    organisation: Organisation | None = None
    force: bool = False
    """Accept a person whose login the registry has not seen yet."""


class Person(Struct):
    name: str
    role: RoleName
    logged_in: Time | None
    """When the newest login that the registry has seen was issued. It may have expired."""


class People(Struct):
    people: list[Person]
    warnings: list[str] = []
    """After a change: the retraining rules that have stopped, and the secrets that stay valid."""


LEAST_ROWS = 100
Column = Annotated[str, Meta(min_length=1, max_length=200)]
ReadingParameters = Annotated[dict[Column, Annotated[str, Meta(max_length=1000)]], Meta(max_length=20)]


class EvaluationTerms(Request, kw_only=True):
    """What a partner gets of a dataset that it can't read."""

    evaluations: Annotated[int, Meta(ge=1, le=10_000)]
    """The number of evaluations in all. Failed and erased ones count, and so do those of earlier grants."""
    least_rows: Annotated[int, Meta(ge=10, le=10**9)] = LEAST_ROWS
    """An evaluation fails if the dataset has fewer labelled rows."""
    parameters: ReadingParameters = {}
    """How the dataset is read, such as `target`. Only with `columns`, the partner sees those about columns."""
    columns: Annotated[dict[Column, Column], Meta(max_length=2000)] = {}
    """The names and types of the columns, if the partner may see them."""
    scorer: Scorer | None = None
    """The program that scores the partner's models. The partner gets only its named scores."""


class Share(Request, omit_defaults=True):
    organisation: Organisation
    expires: Time | None = None
    """Unix seconds; never, if null."""
    evaluate_only: EvaluationTerms | None = None
    """Let the organisation evaluate models on this dataset, instead of reading it."""
    reveal: list[Reveal] = []
    """The kinds of row values that a model may reveal to this organisation, if it can't read the model's data."""


class Unshare(Request):
    organisation: Organisation


SameFiles = Annotated[
    Literal["all", "this"] | None,
    Meta(description="Needed if other versions of the name have the same files: `all` of them, or only `this` one."),
]


class SetVisibility(Request, omit_defaults=True):
    visibility: Visibility
    reveal: list[Reveal] = []
    """The kinds of row values that a model may reveal to new readers who can't read its data."""
    same_files: SameFiles = None
    fewer_readers: bool = False
    """Narrow several versions, even if an alias of one of them then loses readers."""


class SignedMove(Request):
    """The caller's SSH signature of a move, with the values that it covers besides the alias and the version."""

    previous: Address | None
    """The `address` of the alias's newest move; null for its first move."""
    salt: Hex32
    signature: Annotated[str, Meta(max_length=1000)]


Reason = Annotated[str, Meta(min_length=1, max_length=1000)]


class SetAlias(Request, omit_defaults=True):
    alias: Annotated[str, Meta(extra_json_schema={"pattern": NAME})]
    reason: Reason | None = None
    """The alias's history and the move's proof show it to all readers of the version. It can't be erased."""
    signed: SignedMove | None = None
    fewer_readers: bool = False
    """Move the alias even if some of its present readers can't read this version."""
    allow_revoked: bool = False
    """Accept revoked sources. The version itself must not be revoked."""


class RemoveAlias(Request, omit_defaults=True):
    reason: Reason | None = None


class SealedMove(Struct, kw_only=True):
    """A move of an alias. These values give its record on the ledger, which shows none of them but `previous`."""

    reference: Annotated[str, Meta(max_length=200, pattern=r"^[a-z0-9._-]+/[a-z0-9._-]+@[a-z0-9._-]+$(?!\n)")]
    """org/name@alias."""
    asset: Address | None
    """The contract of the chosen version; null if the move removed the alias."""
    number: Version
    """1 for the alias's first move on the ledger."""
    previous: Address | None
    """The contract of the move before."""
    salt: Hex32
    signature: Annotated[str, Meta(max_length=1000)] | None = None
    reason: Reason | None = None
    approved_by: Annotated[str, Meta(min_length=1, max_length=255)] | None = None
    """The admin who approved the version for this alias, if it needed that. A rollback keeps the earlier approval."""


class HeldScores(Struct, kw_only=True):
    """An evaluation of a version that had an alias."""

    dataset: str
    evaluation: Id
    scores: dict[str, float]
    warnings: list[str] = []


class AliasMove(Struct, kw_only=True):
    """From this time until its next move, the alias pointed at this version, or was removed."""

    alias: Name
    asset: Id
    version: Version
    removed: bool
    by: str
    at: Time
    address: Address | None = None
    """The contract of its record. Null if the move has no record on the ledger."""
    reason: str | None = None
    approved_by: str | None = None
    """The admin who approved the version for this alias, if it needed that. A rollback keeps the earlier approval."""
    scores: list[HeldScores] = []
    """The overall scores that met the alias's requirements. Only for admins and auditors. They outlast an erasure."""


class Holding(Struct, kw_only=True):
    """The version that had an alias at a given time."""

    move: AliasMove
    model: str
    """org/name@version."""
    data: list[str]
    """The version's inputs that the caller can read."""
    evaluations: list[HeldScores]
    """For each dataset, the one that earned the move, or else the newest one at that time that the caller can read."""


class Require(Request, kw_only=True):
    """Let an alias move only to versions with good scores on a dataset. It replaces a requirement on that dataset."""

    alias: Annotated[str, Meta(extra_json_schema={"pattern": NAME})]
    dataset: Ref | None = None
    """The requirement keeps the version that this means now. Only a demand for approvals needs none."""
    where: Annotated[list[Column], Meta(max_length=10)] = []
    """Bounds, such as f1>=0.9."""
    no_worse: Annotated[list[Column], Meta(max_length=10)] = []
    """Metrics in which a version must be at least as good as the one that had the alias last."""
    parameters: ReadingParameters = {}
    """Only evaluations with exactly these parameters count."""
    scorer: Scorer | None = None
    """Only the scores of this program count. `where` and `no_worse` then use their names."""
    approval: bool = False
    """Let only an admin who didn't register a version by hand give it the alias. This holds until `unrequire`."""
    max_origin_age: Annotated[int, Meta(ge=1, le=10**10)] | None = None
    """Accept only delivered versions whose origin's proof is at most this many seconds old. This needs no dataset."""


class Unrequire(Request):
    alias: Annotated[str, Meta(extra_json_schema={"pattern": NAME})]
    dataset: Ref | None = None
    """Only the requirement on this dataset."""
    approval: bool = False
    """Only the demand for approvals."""
    max_origin_age: bool = False
    """Only the limit on the age of the origin's proof. Without any of these three fields, all requirements end."""


class Requirement(Struct, kw_only=True):
    alias: Name
    dataset: str
    dataset_id: Id
    where: list[str]
    no_worse: list[str]
    parameters: dict[str, str]
    rounded_for: Name | None
    """If the admin could not read the dataset: the partner whose rounded scores count."""
    by: str
    at: Time
    met_by: Id | None = None
    """The translation that the alias serves, if its evaluation meets this requirement."""
    scorer: Scorer | None = None
    """The program whose scores count."""


class Retrain(Request, kw_only=True):
    """Train on each new version of a dataset, and move an alias if the model meets its requirements."""

    alias: Annotated[str, Meta(extra_json_schema={"pattern": NAME})]
    dataset: Ref | None
    """org/name. Null removes the rule."""
    like: Ref | None = None
    """The model whose training is repeated. Default: the version that has the alias now, or else the newest."""
    charset: Annotated[str, Meta(min_length=1, max_length=50)] | None = None
    """The character set of the new data, if they are not Unicode, such as cp1252."""


Outcome = Literal["running", "promoted", "not good enough", "needs approval", "superseded", "failed"]


class RoundScore(Struct, kw_only=True):
    """A required metric of a round's model, and of the version that had the alias before."""

    dataset: str
    metric: str
    value: float
    evaluation: Id
    previous: float | None = None
    previous_model: str | None = None
    unseen_rows: Size | None = None
    """If a model has seen rows of the dataset: the number of the others, on which both values were measured."""


class RetrainingRound(Struct, kw_only=True):
    """The work of a retraining rule on one version of its dataset."""

    dataset: str
    model: str | None
    started: Time
    outcome: Outcome
    """`superseded` if somebody moved the alias after these data came, or changed the rule."""
    reason: str | None
    scores: list[RoundScore]
    """Only from the evaluations that the caller can read."""
    approved_by: str | None = None
    """The admin who has approved its model since the round ended."""


class RetrainingRule(Struct, kw_only=True):
    alias: Name
    dataset: str
    like: str
    charset: str | None = None
    by: str
    at: Time
    stopped: str | None
    """Why it trains no more."""
    rounds: list[RetrainingRound]
    """The newest 30, newest first."""


class Aliases(Struct):
    moves: list[AliasMove]
    """Changes of all aliases of a name, newest first."""
    truncated: bool = False
    """There are older changes."""
    requirements: list[Requirement] = []
    """Only for members of the name's organisation."""
    warnings: list[str] = []
    """Problems of the translation that an alias serves: of the alias that was set, or else of all with requirements.

    A move also warns if the new version needs other inputs than the previous one.
    """
    rules: list[RetrainingRule] = []
    """Only for members, in the answers of `aliases` and `retrain`."""
    need_approval: list[Name] = []
    """The aliases that demand approvals. Only for members."""
    max_origin_ages: dict[Name, int] = {}
    """By alias, the limit on the age of the origin's proof, in seconds. Only for members."""
    held: list[Holding] = []
    """If the request has a time: the versions that had the aliases then, if the caller can read them."""


class Revoke(Request, omit_defaults=True):
    reason: Reason
    descendants: bool = False
    """Also revoke all descendants that the caller can govern. The default of `same_files` is then `all`."""
    same_files: SameFiles = None


class Erase(Request, omit_defaults=True):
    confirm: Annotated[str, Meta(description="repeat the asset's UUID")]
    descendants: bool = False
    """Also erase all that was made from it and that the caller can govern, and end their jobs. `impact` lists them."""
    same_files: SameFiles = None
    containing: Annotated[list[Annotated[str, Meta(min_length=1, max_length=1024)]], Meta(max_length=100)] = []
    """Erase all versions of a name that have one of these files, folders or patterns. Confirm `impact`'s `id`."""
    remove_scores: bool = False
    """Don't keep the overall scores of erased evaluations for the histories of aliases."""


class Descendant(Struct, kw_only=True):
    """An asset that was made from another, in any number of steps."""

    id: Id
    kind: str
    organisation: Name
    name: Name | None
    version: Version | None
    revoked: bool
    erased: bool
    governable: bool
    """Whether the caller can revoke or erase it."""


class InboxCopy(Struct):
    """The objects that the erasure of a dataset deletes in the inbox."""

    source: str
    """The folder or file there."""
    objects: Size | None
    """Their number; null if the inbox can't be listed."""
    keys: list[str] = []
    """The first 1,000."""


class WorkLoss(Struct):
    """The trainings and translations whose work files an erasure deletes, because they may contain the asset's data."""

    trainings: list[str]
    """References to the first 1,000 that the caller can read."""
    unlisted: Size = 0
    """The number of the others."""


class MadeDelivery(Struct, kw_only=True):
    """The deliveries of one translation. The audit log names their makers."""

    model: str
    translation: Id
    count: Size
    last: Time


class Governed(Struct):
    """An asset, and what its revocation or erasure affects."""

    id: Id
    descendants: list[Descendant] = []
    """The first 1,000 that the caller can read or govern."""
    unlisted: Size = 0
    """The number of other descendants."""
    ungoverned: Size = 0
    """The number of descendants, listed or not, that are not erased and that the caller can't erase."""
    aliases: list[str] = []
    """Those that point to the asset or a descendant, as org/name@alias."""
    fetched_by: list[Name] = []
    """Organisations that read the asset, or a descendant that the caller can govern, while it was not public."""
    fetched_by_users: list[str] = []
    """Readers whose organisation is not in the audit log."""
    inbox: InboxCopy | None = None
    """Only in the answer of `impact`, for a dataset from the inbox."""
    work: WorkLoss | None = None
    """Only in the answer of `impact`, if an erasure would delete work files."""
    versions: list[Descendant] = []
    """The other versions of its name that have the same files, or the paths of `containing`."""
    with_rows: list[str] = []
    """Only in the answer of `impact`: the listed descendants that are known to contain rows of their data."""
    warnings: list[str] = []
    """Imports that `descendants` leaves out, and retraining rules that the request has stopped."""
    deliveries: list[MadeDelivery] = []
    """Of the asset and the descendants that the caller governs. An erasure can't reach them, but a recall can."""


class Grant(Struct):
    organisation: Name
    by: str
    at: Time
    expires: Time | None
    aliases: list[Name] = []
    """The next version of each of these aliases gets the grant too."""


class EvaluationGrant(Grant, kw_only=True):
    terms: EvaluationTerms
    used: Size
    """The number of evaluations so far."""


class Grants(Struct):
    visibility: str
    grants: list[Grant]
    follows: Id | None = None
    """The model whose readers can read this translation."""
    wider_translations: dict[Id, str] = {}
    """Translations that were shared or published on their own, with the readers that this model lacks."""
    evaluate_only: list[EvaluationGrant] = []
    """The organisations that can evaluate models on this dataset, but can't read it."""
    warnings: list[str] = []
    """Reasons not to give this asset more readers: it is a model that contains values of its data's rows."""
    row_values: list[Reveal] = []
    """The kinds of those values, as `reveal` confirms them."""
    narrowed: list[str] = []
    """The models of this asset that have lost readers by this change, if the caller can read them."""
    narrowed_unlisted: Size = 0
    """The number of the others."""
    same_files: list[str] = []
    """The other versions of its name that have the same files. Only in the answer of `grants`."""
    versions: list[str] = []
    """The other versions of its name that have lost readers by this change."""


class Audited(Struct):
    at: Time
    organisation: str
    subject: str
    action: str
    asset: Id | None
    detail: dict[str, Any] | None


class AuditLog(Struct):
    entries: list[Audited]
    cursor: str | None


Repeated = Literal["MATCH", "SAME-MODEL", "MISMATCH", "DIFFERENT-ENVIRONMENT"]
Machine = Annotated[dict[Text, Text], Meta(min_length=1, max_length=20)]


class Attest(Request, kw_only=True):
    """State the outcome of a repeated training, or of a translation's test on some hardware."""

    outcome: Repeated
    """MISMATCH if files or answers differ from the registered ones; DIFFERENT-ENVIRONMENT if the machines differ too,
    so that this proves nothing. SAME-MODEL if a training gave the same model in other bytes."""
    machine: Machine
    """The class of the machine, by property."""
    detail: Text = ""
    organisation: Organisation | None = None
    """Required for members of several organisations."""
    signature: Annotated[str, Meta(max_length=1000)] = ""
    """SSH signature of the statement, see polyshare.verify.checks.attestations."""


class Attestation(Struct, kw_only=True):
    """A statement of an organisation. The ledger has its SHA-256, in the form of RFC 8785."""

    organisation: Name
    outcome: Repeated
    machine: Machine
    detail: Text
    signature: str
    at: Annotated[int, Meta(ge=0, le=10**11)]
    salt: Hex32
