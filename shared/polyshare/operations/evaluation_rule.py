"""Who can see an evaluation, and who can request one on a dataset that they can't read.

Neither is part of `operations.rule.readable`, so no list or download shows an evaluation or such a dataset by default.
"""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.catalogue.assets import Asset
from polyshare.catalogue.tables import assets, evaluation_grants, parents
from polyshare.domain.assets import UNACKNOWLEDGED, Caller, Kind
from polyshare.domain.channels import TEST, TRANSLATION
from polyshare.operations.rule import PARTNER, REQUESTED_BY, governable, meets, readable

Condition = sa.ColumnElement[bool]
_IS_EVALUATION = (assets.c.kind == Kind.EVALUATION) & assets.c.state.not_in(UNACKNOWLEDGED)


def reads_evaluation(caller: Caller, now: float) -> Condition:
    """The asset is an evaluation, and the caller can read both of its inputs, or governs its dataset."""
    can_read = readable(caller, now)
    reads_both = _its_input(TEST, can_read) & _its_input(TRANSLATION, can_read)
    return _IS_EVALUATION & (reads_both | _its_input(TEST, governable(caller, now)))


def governs_with_evaluations(caller: Caller, now: float) -> Condition:
    """As `governable`. Those who govern a dataset also govern its evaluations, which can quote it."""
    governs = governable(caller, now)
    return governs | (_IS_EVALUATION & _its_input(TEST, governs))


def is_its_partner(caller: Caller, now: float) -> Condition:
    """The asset is an evaluation that the caller's organisation requested by a grant, of a model that they can read."""
    is_own = REQUESTED_BY.in_(list(caller.organisations))
    return _IS_EVALUATION & is_own & _its_input(TRANSLATION, readable(caller, now))


def requested_by(partner: str) -> Condition:
    return (assets.c.kind == Kind.EVALUATION) & (partner == REQUESTED_BY)


def has_input(*ids: str) -> Condition:
    """The asset scores one of these translations, or on one of these datasets. An index answers this."""
    is_scored = parents.c.role.in_([TRANSLATION, TEST])
    return assets.c.id.in_(sa.select(parents.c.asset).where(parents.c.parent.in_(ids), is_scored))


def evaluable(organisations: list[str], now: float) -> Condition:
    """The asset is a dataset with a valid grant to evaluate, for one of these organisations."""
    grant = evaluation_grants.c
    is_valid = grant.expires.is_(None) | (grant.expires > now)
    granted = sa.exists().where(grant.asset == assets.c.id, grant.organisation.in_(organisations), is_valid)
    return granted.correlate(assets)


def partner_of_evaluation(asset: Asset) -> str | None:
    """The organisation that requested an evaluation without being able to read its dataset."""
    return asset.fields.get(PARTNER) if asset.kind == Kind.EVALUATION else None


def _its_input(role: str, condition: Condition) -> Condition:
    link = parents.alias()
    found = sa.exists().where(link.c.asset == assets.c.id, link.c.role == role, meets(link.c.parent, condition))
    return found.correlate(assets)
