"""Every operation looks up assets here, under the rule of `operations.rule`.

Without read access, an asset appears not to exist: both cases raise the same NotFound.
"""

from __future__ import annotations

from collections.abc import Collection
from functools import cache
from typing import Any, TypeAlias

import sqlalchemy as sa

from polyshare.core.domain.assets import COMPLETE, UNACKNOWLEDGED, Caller, Kind, Reference, Role, State, check_name
from polyshare.core.domain.channels import CODE, TEST, TRANSLATION
from polyshare.core.domain.recall import FETCH_ANYWAY
from polyshare.core.domain.saved import RESUMED
from polyshare.core.earlier.format_1 import FORMER_ADDRESS, is_address
from polyshare.errors import Conflict, Erased, Forbidden, Invalid, NotFound
from polyshare.registry.catalogue import roles
from polyshare.registry.catalogue.assets import Asset, find_asset, get_asset, read_asset
from polyshare.registry.catalogue.jobs import JobRow
from polyshare.registry.catalogue.skipped import SKIPPED
from polyshare.registry.catalogue.statements import in_list, one_of, opaque
from polyshare.registry.catalogue.tables import aliases, assets, field_values, grants, parents
from polyshare.registry.operations.evaluation_rule import GOVERNABLE_WITH_EVALUATIONS, READABLE_EVALUATION
from polyshare.registry.operations.rule import (
    NOT_ERASED,
    READABLE,
    caller_values,
    is_valid,
    meets,
    models,
    models_of,
    reads_inputs,
    standing,
)
from polyshare.registry.operations.usable import check_usable

_Named: TypeAlias = tuple[tuple[sa.Select[Any], ...], dict[str, Any]]  # queries and their parameters


def has_address(address: str | sa.BindParameter[str]) -> sa.ColumnElement[bool]:
    """An SQL condition: the asset's contract has this address (lower case), or had it before `polyshare upgrade`."""
    current, field = assets.alias(), field_values.alias().c
    migrated = sa.select(field.asset).where(field.name == FORMER_ADDRESS, field.text == address)
    found = sa.select(current.c.id).where(current.c.address == address), migrated
    return assets.c.id == sa.func.coalesce(*(query.limit(1).scalar_subquery() for query in found))


_BY_ID = sa.select(assets).where(assets.c.id == sa.bindparam("named_id"))
_BY_ADDRESS = sa.select(assets).where(has_address(sa.bindparam("named_address")))
_BY_NAME = sa.select(assets).where(
    assets.c.organisation == sa.bindparam("named_organisation"), assets.c.name == sa.bindparam("named_name")
)
_BY_VERSION = _BY_NAME.where(assets.c.version == sa.bindparam("named_version"))
_NEWEST = _BY_NAME.where(~SKIPPED).order_by(assets.c.version.desc().nulls_last(), assets.c.created.desc()).limit(1)
_NEWEST_USABLE = _NEWEST.where(one_of(assets.c.state, COMPLETE), assets.c.revoked.is_(None), assets.c.erased.is_(None))
_UNFINISHED = (
    _BY_NAME.where(assets.c.state.not_in((*COMPLETE, State.FAILED))).order_by(assets.c.created.desc()).limit(1)
)
_MOVE = (
    sa.select(aliases.c.asset, aliases.c.removed)
    .where(
        aliases.c.organisation == sa.bindparam("named_organisation"),
        aliases.c.name == sa.bindparam("named_name"),
        aliases.c.alias == sa.bindparam("named_alias"),
    )
    .order_by(aliases.c.at.desc())
    .limit(1)
    .subquery()
)
_BY_ALIAS = sa.select(assets).join(_MOVE, _MOVE.c.asset == assets.c.id).where(~_MOVE.c.removed)
_PLAIN = (_NEWEST_USABLE, _NEWEST)  # for a name without a version, in this order
_READABLE_AMONG = sa.select(assets.c.id).where(in_list(assets.c.id, "ids"), READABLE)
_WITH_READ_INPUTS = sa.select(models.c.id).where(models.c.id == opaque("asset"), reads_inputs(models.c.id))
READS_INPUTS = _WITH_READ_INPUTS.scalar_subquery().is_not(None)  # for the parameter `asset`
_READS_INPUTS = sa.select(READS_INPUTS)
# A scoring program's log can quote the model's answers, the dataset and the program.
_HIDDEN_FROM_LOG_READER = sa.select(parents.c.parent).where(
    parents.c.asset == sa.bindparam("evaluation"),
    one_of(parents.c.role, (TRANSLATION, TEST, CODE)),
    ~meets(parents.c.parent, READABLE, NOT_ERASED),
)
_FIRST_PARTNER = sa.select(sa.func.min(grants.c.organisation)).where(
    in_list(grants.c.asset, "shared"), in_list(grants.c.organisation, "partners"), is_valid(grants)
)


def find(connection: sa.Connection, caller: Caller, reference: str, now: float) -> Asset:
    """The referenced asset as the caller sees it (`rule.standing`). Raises NotFound without read access, or Invalid."""
    if found := find_where(connection, caller, reference, now, READABLE):
        return standing(connection, caller, [found])[0]
    if found := find_where(connection, caller, reference, now, READABLE_EVALUATION):
        return found
    raise _not_found(reference)


def find_where(
    connection: sa.Connection, caller: Caller, reference: str, now: float, rule: sa.ColumnElement[bool]
) -> Asset | None:
    """The referenced asset as it is stored, if it meets a rule: a constant of `rule` or `evaluation_rule`."""
    statements, values = _named(reference)
    for statement in statements:
        if found := find_asset(connection, _meeting(statement, rule), values | caller_values(caller, now)):
            return found
    return None


def find_at_address(
    connection: sa.Connection, caller: Caller, address: str, kinds: Collection[Kind], now: float
) -> Asset | None:
    """The asset of one of these kinds whose contract has this address, if the caller has read access."""
    wanted = has_address(address.lower()), assets.c.kind.in_(kinds), READABLE
    return find_asset(connection, sa.select(assets).where(*wanted), caller_values(caller, now))


def find_content(
    connection: sa.Connection, caller: Caller, reference: str, now: float, *, allow_revoked: bool
) -> Asset:
    """As `find`, for every route that returns an asset's files or metadata. Raises as `check_content` too."""
    asset = find(connection, caller, reference, now)
    check_content(connection, asset, reference, allow_revoked=allow_revoked)
    return asset


def check_content(connection: sa.Connection, asset: Asset, reference: str, *, allow_revoked: bool) -> None:
    """Raises Erased, and Conflict if an asset that `find` returned is not usable or not registered.

    Set `allow_revoked` only in a route that returns the asset's record, or if the user accepts a revocation.
    """
    if asset.erased is not None:
        raise Erased(f"{reference} was erased: its record {asset.address} stays on the ledger, its bytes are gone")
    if not allow_revoked:
        check_usable(connection, asset, reference, FETCH_ANYWAY)
    if asset.state in UNACKNOWLEDGED or asset.record is None:
        raise Conflict(f"{reference} is {asset.state}: it can be used when it is registered")


def check_work_reader(connection: sa.Connection, caller: Caller, model: Asset, now: float) -> None:
    """Raises Forbidden unless `is_work_reader`."""
    if not is_work_reader(connection, caller, model, now):
        raise Forbidden(
            f"only readers of {model.reference} and of all its inputs can read its log, report and work files:"
            " you can't read one of its inputs, or it was erased"
        )


def is_work_reader(connection: sa.Connection, caller: Caller, model: Asset, now: float) -> bool:
    """Whether a reader of this model may read its log, report and work files, whether it has any or not.

    A translation's work files can quote those of its model, and a resumed training has the files of the earlier one.
    """
    return _reads_inputs(connection, caller, model, now) and _reads_earlier_work(connection, caller, model, now)


def is_report_reader(
    connection: sa.Connection, caller: Caller, asset: Asset, now: float, *, reads_inputs: bool | None = None
) -> bool:
    """Whether a reader of this asset may read its job's log and report.

    The log of a training or of a scoring program can quote the job's inputs, so it needs read access to them too. A
    caller that has selected READS_INPUTS with other facts passes its value, which spares a query.
    """
    if "scorer" in (asset.evaluation_request or {}):
        values = {"evaluation": asset.id, **caller_values(caller, now)}
        return connection.scalar(_HIDDEN_FROM_LOG_READER, values) is None
    if asset.kind != Kind.MODEL:
        return True
    if reads_inputs is None:
        return is_work_reader(connection, caller, asset, now)
    return reads_inputs and _reads_earlier_work(connection, caller, asset, now)


def _reads_inputs(connection: sa.Connection, caller: Caller, model: Asset, now: float) -> bool:
    return bool(connection.scalar(_READS_INPUTS, {"asset": model.id, **caller_values(caller, now)}))


def _reads_earlier_work(connection: sa.Connection, caller: Caller, model: Asset, now: float) -> bool:
    """Whether the caller reads the inputs of all jobs whose work files this model's job has received."""
    while (request := model.job_request) and ("examples" in request or RESUMED in request["inputs"]):
        earlier = sa.select(parents.c.parent).where(parents.c.asset == model.id, parents.c.role.in_(("model", RESUMED)))
        model = get_asset(connection, connection.scalars(earlier).one())
        if not _reads_inputs(connection, caller, model, now):
            return False
    return True


def find_to_govern(
    connection: sa.Connection, caller: Caller, reference: str, now: float, *, unfinished: bool = False
) -> Asset:
    """The referenced asset as it is stored, if the caller can govern it. Raises NotFound or Forbidden.

    With `unfinished`, a plain name means its newest unfinished version or upload, if there is one.
    """
    statements, values = _named(reference)
    if unfinished and statements is _PLAIN:
        statements = (_UNFINISHED, *_PLAIN)
    for statement in statements:
        if row := connection.execute(_to_govern(statement), values | caller_values(caller, now)).first():
            if not row.governs:
                raise Forbidden(f"only its registrant or an admin of {row.organisation} may do this to {reference}")
            return read_asset(row)
    raise _not_found(reference)


def find_to_audit(connection: sa.Connection, caller: Caller, reference: str, now: float) -> Asset:
    """As `find_to_govern`, but auditors also find all assets of their organisations."""
    statements, values = _named(reference)
    for statement in statements if caller.audits else ():
        if found := find_asset(connection, statement.where(assets.c.organisation.in_(caller.audits)), values):
            return found
    return find_to_govern(connection, caller, reference, now)


def readable_among(connection: sa.Connection, caller: Caller, ids: Collection[str], now: float) -> set[str]:
    """The ids of those assets that the caller can read."""
    return set(connection.scalars(_READABLE_AMONG, {"ids": ids, **caller_values(caller, now)}))


def hold_source(connection: sa.Connection, source: str) -> None:
    """Lock a source asset that is about to get a child, so that pruning waits and then finds the new link.

    Raises Erased if an erasure came first.

    A translation is pruned with its model, so the model is locked too.
    """
    its_model = sa.select(parents.c.parent).where(parents.c.asset == source, parents.c.role == "model")
    for asset in (*connection.scalars(its_model), source):
        erased = sa.select(assets.c.erased).where(assets.c.id == asset).with_for_update(read=True)
        if connection.scalar(erased) is not None:
            raise Erased(f"{source} was erased in the meantime: use another version")


def requester(job: JobRow, asset: Asset) -> Caller:
    """The caller who registered a job, as the catalogue has stored them. The job has this caller's read access."""
    return Caller.of_job(asset.owner, job.organisations or [asset.organisation])


def partner_of(
    connection: sa.Connection, caller: Caller, asset: Asset, now: float, role: Role = Role.READER
) -> str | None:
    """An organisation in which the caller has the role, and with which the asset or its model is shared."""
    shared = [one.id for one in (asset, *models_of(connection, [asset]).values())]
    values = {"shared": shared, "partners": caller.organisations_as(role), **caller_values(caller, now)}
    return connection.execute(_FIRST_PARTNER, values).scalar()


def organisation_of(caller: Caller, organisation: str | None, *, role: Role = Role.PUBLISHER) -> str:
    """The organisation to act for; by default the only one in which the caller has the role.

    Raises Invalid if there is no such default, Forbidden if the caller lacks the role in the organisation.
    """
    if caller.uploader:
        raise Forbidden(f"this token can only get a key for {caller.uploader.prefix} in the inbox")
    if organisation is None:
        choices = caller.organisations_as(role)
        if not choices:
            raise Forbidden(f"you are {role.name.lower()} in no organisation: ask an admin for the role")
        if len(choices) > 1:
            raise Invalid(f"you are {role.name.lower()} in {len(choices)} organisations: name one with organisation")
        organisation = choices[0]
    check_name(organisation, "organisation")
    actual = caller.role(organisation)
    if actual is None or actual < role:
        raise Forbidden(f"this needs the role {role.name.lower()} in {organisation}")
    return organisation


def audited_organisation(caller: Caller, organisation: str | None) -> str:
    """The organisation whose audit log the caller reads; by default the only one. Raises Forbidden or Invalid."""
    choices = [name for name in caller.organisations if caller.reads_audit_log(name) and organisation in (None, name)]
    if not choices:
        raise Forbidden(f"this needs the role admin or auditor in {organisation or 'an organisation'}"[:200])
    if len(choices) > 1:
        raise Invalid(f"you read the audit logs of {len(choices)} organisations: name one with organisation")
    return choices[0]


def check_role_again(connection: sa.Connection, caller: Caller, organisation: str, role: Role) -> None:
    """Before a request creates lasting access: raise Forbidden if the person has lost the role since it began."""
    roles.lock_roles(connection, organisation)
    organisation_of(roles.limited(connection, caller), organisation, role=role)


@cache
def _meeting(statement: sa.Select[Any], condition: sa.ColumnElement[bool]) -> sa.Select[Any]:
    return statement.where(condition)


@cache
def _to_govern(statement: sa.Select[Any]) -> sa.Select[Any]:
    governs = GOVERNABLE_WITH_EVALUATIONS
    return statement.add_columns(governs.label("governs")).where(governs | READABLE)


def _not_found(reference: str) -> NotFound:
    return NotFound(f"there is no asset {reference[:200]!r} that you can read")


def _named(text: str) -> _Named:
    """Queries for a referenced asset, to be tried in order, and their parameters. They don't check read access."""
    if is_address(text):
        return (_BY_ADDRESS,), {"named_address": text.lower()}
    reference = Reference.parse(text)
    if reference.id is not None:
        return (_BY_ID,), {"named_id": reference.id}
    values = {"named_organisation": reference.organisation, "named_name": reference.name}
    if reference.version is not None:
        return (_BY_VERSION,), {**values, "named_version": reference.version}
    if reference.alias is not None:
        return (_BY_ALIAS,), {**values, "named_alias": reference.alias}
    return _PLAIN, values
