"""SQL conditions that decide who can see an evaluation, and who can request one on a dataset that they can't read.

Neither is part of `operations.rule.READABLE`, so no list or download shows an evaluation or such a dataset by default.
An evaluation can have a *champion*: a second translation, with which it compares the evaluated one.
"""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.domain.assets import Kind
from polyshare.core.domain.channels import CHAMPION, TEST, TRANSLATION
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.statements import in_list, one_of
from polyshare.registry.catalogue.tables import assets, evaluation_grants, parents
from polyshare.registry.operations.rule import (
    ACKNOWLEDGED,
    GOVERNABLE,
    PARTNER,
    READABLE,
    REQUESTED_BY,
    is_callers,
    is_valid,
    meets,
)

Condition = sa.ColumnElement[bool]
_IS_EVALUATION = (assets.c.kind == Kind.EVALUATION) & ACKNOWLEDGED


def _its_input(role: str, condition: Condition) -> Condition:
    link = parents.alias()
    found = sa.exists().where(link.c.asset == assets.c.id, link.c.role == role, meets(link.c.parent, condition))
    return found.correlate(assets)


_READS_MODEL = _its_input(TRANSLATION, READABLE)
_CHAMPION_IS_HIDDEN = _its_input(CHAMPION, sa.true()) & ~_its_input(CHAMPION, READABLE)
_READS_DATASET = _its_input(TEST, READABLE)
_GOVERNS_DATASET = _its_input(TEST, GOVERNABLE)

READABLE_EVALUATION = _IS_EVALUATION & ((_READS_DATASET & _READS_MODEL & ~_CHAMPION_IS_HIDDEN) | _GOVERNS_DATASET)
# Those who govern a dataset also govern its evaluations, which can quote it.
GOVERNABLE_WITH_EVALUATIONS = GOVERNABLE | (_IS_EVALUATION & _GOVERNS_DATASET)
# An evaluation that the caller's organisation requested by a grant.
REQUESTED_AS_PARTNER = _IS_EVALUATION & is_callers(REQUESTED_BY) & _READS_MODEL


def evaluable_by(is_grantee: Condition) -> Condition:
    """The asset is a dataset with a valid grant to evaluate, and that grant meets the condition."""
    its_grant = evaluation_grants.c.asset == assets.c.id
    return sa.exists().where(its_grant, is_grantee, is_valid(evaluation_grants)).correlate(assets)


EVALUABLE = evaluable_by(is_callers(evaluation_grants.c.organisation))


def requested_by(partner: str) -> Condition:
    return (assets.c.kind == Kind.EVALUATION) & (partner == REQUESTED_BY)


def has_input(*ids: str) -> Condition:
    """An indexed SQL condition: the asset evaluates one of these translations, or on one of these datasets."""
    return _has_link(parents.c.parent.in_(ids))


def _has_link(condition: Condition) -> Condition:
    is_scored = one_of(parents.c.role, [TRANSLATION, TEST])
    return assets.c.id.in_(sa.select(parents.c.asset).where(condition, is_scored))


HAS_INPUT = _has_link(in_list(parents.c.parent, "inputs"))  # as `has_input`, for the parameter `inputs`


def partner_of_evaluation(asset: Asset) -> str | None:
    """The organisation that requested an evaluation without being able to read its dataset."""
    return asset.fields.get(PARTNER) if asset.kind == Kind.EVALUATION else None
