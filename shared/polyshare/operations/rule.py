"""The rule of access: who can read an asset, who can govern it, and in what standing it is.

A translation is another form of its model. It has the model's readers (see `Access`), and is revoked and erased with
it. All of that is derived when it is read, so no crash or race can leave a translation behind.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.catalogue.assets import ERASED_COLUMNS, Asset, read_asset
from polyshare.catalogue.tables import assets, grants, parents
from polyshare.domain.assets import UNACKNOWLEDGED, Access, Caller, Kind, Role, Visibility

PARTNER = "requested_by"  # field of a translation or an evaluation that another organisation requested
REQUESTED_BY: sa.ColumnElement[str] = assets.c.fields[PARTNER].as_string()
models, _links = assets.alias("models"), parents.alias("links")
_IS_TRANSLATION = assets.c.kind == Kind.TRANSLATION
_IS_EVALUATION = assets.c.kind == Kind.EVALUATION
_TO_MODEL = sa.and_(_links.c.role == "model", _links.c.parent == models.c.id)


def its_model(*conditions: sa.ColumnElement[bool]) -> sa.ColumnElement[bool]:
    """An SQL condition: the asset is a translation, and its row of `models` meets these conditions."""
    found = sa.select(models.c.id).where(_links.c.asset == assets.c.id, _TO_MODEL, *conditions).correlate(assets)
    return _IS_TRANSLATION & found.limit(1).scalar_subquery().is_not(None)  # for EXISTS, PostgreSQL reads all models


def translates(model_ids: Sequence[str | sa.BindParameter[str]] | sa.Select[Any]) -> sa.ColumnElement[bool]:
    """An SQL condition that an index answers: the asset is a translation of one of these models."""
    linked = sa.select(_links.c.asset).where(_links.c.parent.in_(model_ids), _links.c.role == "model")
    return _IS_TRANSLATION & assets.c.id.in_(linked)


NOT_ERASED = assets.c.erased.is_(None) & ~its_model(models.c.erased.is_not(None))


def readable(caller: Caller, now: float) -> sa.ColumnElement[bool]:
    """An SQL condition: the caller has read access to the asset. For evaluations, see `evaluation_rule`."""
    return _readable(caller.subject, list(caller.organisations), now)


def _readable(subject: Any, member: Any, now: Any) -> sa.ColumnElement[bool]:
    """As `readable`, from values or bind parameters."""

    def admits(row: sa.FromClause) -> sa.ColumnElement[bool]:
        inside = (row.c.visibility == Visibility.ORGANISATION) | (row.c.owner == subject)
        return sa.or_(row.c.visibility == Visibility.PUBLIC, row.c.organisation.in_(member) & inside)

    def granted(row: sa.FromClause) -> sa.ColumnElement[bool]:
        return sa.exists().where(grants.c.asset == row.c.id, granted_to(member, now)).correlate(row)

    itself = admits(assets)
    alone = (~_IS_TRANSLATION | (assets.c.access == Access.OWN)) & itself
    # One partner must not learn of another.
    concerns = sa.or_(assets.c.organisation.in_(member), REQUESTED_BY.is_(None), REQUESTED_BY.in_(member))
    with_model = ((assets.c.access == Access.MODEL) | itself) & its_model(admits(models) | granted(models), concerns)
    mine = (assets.c.owner == subject) & assets.c.organisation.in_(member)
    is_known = assets.c.state.not_in(UNACKNOWLEDGED) | mine
    return sa.and_(~_IS_EVALUATION, is_known, alone | granted(assets) | with_model)


def meets(asset: sa.ColumnClause[str], *conditions: sa.ColumnElement[bool]) -> sa.ColumnElement[bool]:
    """Conditions on `assets`, for the asset whose id is in a column of another table or alias."""
    itself = sa.select(assets.c.id).where(assets.c.id == asset, *conditions).correlate(asset.table)
    return itself.scalar_subquery().is_not(None)


def granted_to(organisations: Any, now: Any) -> sa.ColumnElement[bool]:
    """An SQL condition: the grant is valid, and for one of these organisations."""
    return sa.and_(grants.c.organisation.in_(organisations), grants.c.expires.is_(None) | (grants.c.expires > now))


# `readable` for statements that are built once, with the parameters of `reader`.
BY_READER = _readable(sa.bindparam("reader"), sa.bindparam("reader_member", expanding=True), sa.bindparam("reader_now"))


def reader(caller: Caller, now: float) -> dict[str, Any]:
    return {"reader": caller.subject, "reader_member": list(caller.organisations), "reader_now": now}


def ways_to_read(caller: Caller, now: float) -> list[sa.ColumnElement[bool]]:
    """Conditions that an index can answer in order of time. Each readable asset meets at least one of them."""
    member = sorted(caller.organisations)
    granted = sa.select(grants.c.asset).where(granted_to(member, now))
    ways = [assets.c.visibility == Visibility.PUBLIC, *(assets.c.organisation == name for name in member)]
    if member:
        ways += [assets.c.id.in_(granted), translates(granted)]
    return ways


def governable(caller: Caller, now: float) -> sa.ColumnElement[bool]:
    """An SQL condition: the caller is an admin of the asset's organisation, or registered it or its model."""

    def has(role: Role) -> sa.ColumnElement[bool]:
        return assets.c.organisation.in_([name for name, actual in caller.organisations.items() if actual >= role])

    is_own_evaluation = _IS_EVALUATION & REQUESTED_BY.is_(None)
    registered = (assets.c.owner == caller.subject) & (readable(caller, now) | is_own_evaluation)
    return has(Role.ADMIN) | (has(Role.PUBLISHER) & (registered | its_model(models.c.owner == caller.subject)))


def standing(connection: sa.Connection, caller: Caller, rows: Sequence[Asset]) -> list[Asset]:
    """Rows as the caller sees them: translations with the visibility, revocation and erasure of their models.

    Outside its organisation, an erased asset has no name.
    """
    found = models_of(connection, rows)
    followed = [_following(row, found[row.id]) if row.id in found else row for row in rows]
    return [
        replace(row, name=None, version=None) if row.erased and not caller.role(row.organisation) else row
        for row in followed
    ]


def models_of(connection: sa.Connection, rows: Sequence[Asset]) -> dict[str, Asset]:
    """The model of each translation among these assets, by the translation's id."""
    ids = [row.id for row in rows if row.kind == Kind.TRANSLATION]
    if not ids:
        return {}
    query = sa.select(models, _links.c.asset).where(_TO_MODEL, _links.c.asset.in_(ids))
    return {row.asset: read_asset(row) for row in connection.execute(query)}


def _following(translation: Asset, model: Asset) -> Asset:
    values: dict[str, Any] = {}
    is_bounded = translation.access is None and translation.visibility.exceeds(model.visibility)
    if translation.access == Access.MODEL or is_bounded:
        values["visibility"] = model.visibility
    if translation.revoked is None:
        values |= {name: getattr(model, name) for name in ("revoked", "revocation_reason", "revocation_anchored")}
    if translation.erased is None and model.erased is not None:
        values |= {"erased": model.erased, **ERASED_COLUMNS}
    return replace(translation, **values)


def is_offered(fields: Mapping[str, object], caller: Caller) -> bool:
    """Whether a translation can stand for its model. A partner's choice of options holds only for that partner."""
    return PARTNER not in fields or fields[PARTNER] in caller.organisations
