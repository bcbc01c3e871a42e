"""The rule of access: who can read an asset, who can govern it, and how a caller sees it.

A translation is another form of its model. It has the model's readers (see `Access`), and is revoked and erased with
it. All of that is derived when it is read, so no crash or race can leave a translation behind.

The conditions name the caller by bound parameters. Run a statement that has one of them with `caller_values`.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, TypeVar

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.domain.assets import INBOX_OWNER, UNACKNOWLEDGED, Access, Caller, Kind, Role, Visibility
from polyshare.registry.catalogue.assets import BRIEF_COLUMNS, ERASED_COLUMNS, Asset, BriefAsset, read_asset, read_brief
from polyshare.registry.catalogue.statements import in_list, one_of, written
from polyshare.registry.catalogue.tables import assets, grants, parents

_A = TypeVar("_A", bound=BriefAsset)
PARTNER = "requested_by"  # field of a translation or an evaluation that another organisation requested
REQUESTED_BY: sa.ColumnElement[str] = assets.c.fields[PARTNER].as_string()
models, _links = assets.alias("models"), parents.alias("links")
_IS_TRANSLATION = assets.c.kind == written(Kind.TRANSLATION)
_IS_EVALUATION = assets.c.kind == written(Kind.EVALUATION)
_TO_MODEL = sa.and_(_links.c.role == written("model"), _links.c.parent == models.c.id)
_MODELS_OF = sa.select(models, _links.c.asset).where(_TO_MODEL, in_list(_links.c.asset, "translations"))
_BRIEF_MODELS_OF = _MODELS_OF.with_only_columns(*models.c[BRIEF_COLUMNS], _links.c.asset)
CALLER: sa.BindParameter[str] = sa.bindparam("caller")  # the subject
ACKNOWLEDGED = ~one_of(assets.c.state, UNACKNOWLEDGED)


def its_model(*conditions: sa.ColumnElement[bool]) -> sa.ColumnElement[bool]:
    """An SQL condition: the asset is a translation, and its row of `models` meets these conditions."""
    found = sa.select(models.c.id).where(_links.c.asset == assets.c.id, _TO_MODEL, *conditions).correlate(assets)
    return _IS_TRANSLATION & found.limit(1).scalar_subquery().is_not(None)  # for EXISTS, PostgreSQL reads all models


def translates(model_ids: Sequence[str | sa.BindParameter[str]] | sa.Select[Any]) -> sa.ColumnElement[bool]:
    """An SQL condition that an index answers: the asset is a translation of one of these models."""
    linked = sa.select(_links.c.asset).where(_links.c.parent.in_(model_ids), _links.c.role == written("model"))
    return _IS_TRANSLATION & assets.c.id.in_(linked)


NOT_ERASED = assets.c.erased.is_(None) & ~its_model(models.c.erased.is_not(None))
LEFT_REPORTS = assets.c.erased.is_not(None) & assets.c.erases_reports.is_(None)  # erased without its readers' reports


def caller_values(caller: Caller, now: float) -> dict[str, Any]:
    """The parameters of the conditions here and in `evaluation_rule`."""
    return {
        "caller": caller.subject,
        "caller_reads_in": caller.organisations.keys(),
        "caller_publishes_in": caller.organisations_as(Role.PUBLISHER),
        "caller_is_admin_in": caller.organisations_as(Role.ADMIN),
        "caller_time": now,
    }


def is_callers(organisation: sa.ColumnElement[str]) -> sa.ColumnElement[bool]:
    """An SQL condition: the caller is a member of this organisation."""
    return in_list(organisation, "caller_reads_in")


def is_valid(grant: sa.Table) -> sa.ColumnElement[bool]:
    """An SQL condition: the row of a table of grants has not expired."""
    return grant.c.expires.is_(None) | (grant.c.expires > sa.bindparam("caller_time"))


def meets(asset: sa.ColumnClause[str], *conditions: sa.ColumnElement[bool]) -> sa.ColumnElement[bool]:
    """Conditions on `assets`, for the asset whose id is in a column of another table or alias."""
    itself = sa.select(assets.c.id).where(assets.c.id == asset, *conditions).correlate(asset.table)
    return itself.scalar_subquery().is_not(None)


def _readable() -> sa.ColumnElement[bool]:
    def admits(row: sa.FromClause) -> sa.ColumnElement[bool]:
        is_from_inbox = row.c.owner == sa.literal_column(f"'{INBOX_OWNER}'", sa.String) + row.c.organisation
        is_version = row.c.version.is_not(None)  # a rebuild hides a duplicate version by removing its number
        is_admin = in_list(row.c.organisation, "caller_is_admin_in")
        owns = (row.c.owner == CALLER) | (is_from_inbox & is_version & is_admin)
        inside = (row.c.visibility == written(Visibility.ORGANISATION)) | owns
        return sa.or_(row.c.visibility == written(Visibility.PUBLIC), is_callers(row.c.organisation) & inside)

    def granted(row: sa.FromClause) -> sa.ColumnElement[bool]:
        return sa.exists().where(grants.c.asset == row.c.id, _IS_GRANTED).correlate(row)

    itself, is_member = admits(assets), is_callers(assets.c.organisation)
    alone = (~_IS_TRANSLATION | (assets.c.access == written(Access.OWN))) & itself
    # One partner must not learn of another.
    concerns = sa.or_(is_member, REQUESTED_BY.is_(None), is_callers(REQUESTED_BY))
    with_model = ((assets.c.access == written(Access.MODEL)) | itself) & its_model(
        admits(models) | granted(models), concerns
    )
    is_known = ACKNOWLEDGED | ((assets.c.owner == CALLER) & is_member)
    return sa.and_(~_IS_EVALUATION, is_known, alone | granted(assets) | with_model)


def _governable() -> sa.ColumnElement[bool]:
    is_admin = in_list(assets.c.organisation, "caller_is_admin_in")
    is_publisher = in_list(assets.c.organisation, "caller_publishes_in")
    is_own_evaluation = _IS_EVALUATION & REQUESTED_BY.is_(None)
    registered = (assets.c.owner == CALLER) & (READABLE | is_own_evaluation)
    return is_admin | (is_publisher & (registered | its_model(models.c.owner == CALLER)))


_IS_GRANTED = is_callers(grants.c.organisation) & is_valid(grants)
READABLE = _readable()  # the caller has read access to the asset; for evaluations, see `evaluation_rule`
GOVERNABLE = _governable()  # the caller is an admin of the asset's organisation, or registered it or its model


def reads_inputs(model: sa.ColumnClause[str]) -> sa.ColumnElement[bool]:
    """An SQL condition: the caller can read all inputs of the model whose id is in a column, and none is erased.

    A model's log, report and work files can contain copies of its inputs, so their readers must meet this condition
    too. If an erasure has left a report, the model's owner can still read it.
    """
    inputs = parents.alias("inputs")
    is_left_to_owner = meets(inputs.c.parent, LEFT_REPORTS) & meets(inputs.c.asset, assets.c.owner == CALLER)
    is_hidden = ~meets(inputs.c.parent, READABLE, NOT_ERASED) & ~is_left_to_owner
    return ~sa.exists().where(inputs.c.asset == model, is_hidden).correlate(model.table)


def ways_to_read(organisations: Sequence[sa.BindParameter[str]]) -> list[sa.ColumnElement[bool]]:
    """Conditions that an index can answer in order of time, for a caller with these organisations.

    Each readable asset meets at least one of them.
    """
    granted = sa.select(grants.c.asset).where(_IS_GRANTED)
    ways = [
        assets.c.visibility == written(Visibility.PUBLIC),
        *(assets.c.organisation == name for name in organisations),
    ]
    if organisations:
        ways += [assets.c.id.in_(granted), translates(granted)]
    return ways


def standing(connection: sa.Connection, caller: Caller, rows: Sequence[_A]) -> list[_A]:
    """Rows as the caller sees them: translations with the visibility, revocation and erasure of their models.

    Outside its organisation, an erased asset has no name.
    """
    found = {row.asset: read_brief(row) for row in _model_rows(connection, _BRIEF_MODELS_OF, rows)}
    followed = [_following(row, found[row.id]) if row.id in found else row for row in rows]
    return [
        replace(row, name=None, version=None) if row.erased and not caller.role(row.organisation) else row
        for row in followed
    ]


def models_of(connection: sa.Connection, rows: Sequence[Asset]) -> dict[str, Asset]:
    """The model of each translation among these assets, by the translation's id."""
    return {row.asset: read_asset(row) for row in _model_rows(connection, _MODELS_OF, rows)}


def _model_rows(connection: sa.Connection, query: sa.Select[Any], rows: Sequence[BriefAsset]) -> Sequence[sa.Row[Any]]:
    ids = [row.id for row in rows if row.kind == Kind.TRANSLATION]
    return connection.execute(query, {"translations": ids}).all() if ids else []


def _following(translation: _A, model: BriefAsset) -> _A:
    values: dict[str, Any] = {}
    is_bounded = translation.access is None and translation.visibility.exceeds(model.visibility)
    if translation.access == Access.MODEL or is_bounded:
        values["visibility"] = model.visibility
    if translation.revoked is None:
        values |= {name: getattr(model, name) for name in ("revoked", "revocation_reason", "revocation_anchored")}
    if translation.erased is None and model.erased is not None:
        values["erased"] = model.erased
        if isinstance(translation, Asset):
            values |= ERASED_COLUMNS
    return replace(translation, **values)


def is_offered(fields: Mapping[str, object], caller: Caller) -> bool:
    """Whether a model's name can mean this translation for the caller.

    A translation that a partner requested is offered only to that partner.
    """
    return PARTNER not in fields or fields[PARTNER] in caller.organisations
