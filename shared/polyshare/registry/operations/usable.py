"""The rule of recalls: an asset is usable unless it is revoked, or was made from a revoked asset.

A translation is revoked too if its answers differ from its owner's examples. Every route that delivers, runs, promotes
or builds on an asset calls `check_usable`. Records, statuses, proofs and histories stay readable.
tests/security/test_recalled.py and test_rule.py list all these routes.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare.core.domain.assets import Kind
from polyshare.core.domain.metadata import stored_values
from polyshare.core.domain.recall import USE_ANYWAY, why_unusable
from polyshare.core.domain.translations import REFUTED
from polyshare.core.earlier.warnings import missing_step
from polyshare.errors import Conflict
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.statements import in_list, opaque
from polyshare.registry.catalogue.tables import assets, parents
from polyshare.toolkit.reports import TRANSLATE_AGAIN

_sources = assets.alias("sources")


def _with_revoked_source(is_candidate: sa.ColumnElement[bool]) -> sa.Select[Any]:
    """The ids of the assets that have a revoked ancestor. The condition on `parents` chooses the candidates."""
    above = sa.select(parents.c.asset, parents.c.parent).where(is_candidate).cte(recursive=True)
    above = above.union(sa.select(above.c.asset, parents.c.parent).where(parents.c.asset == above.c.parent))
    revocation = sa.select(_sources.c.revoked).where(_sources.c.id == above.c.parent).scalar_subquery()
    return sa.select(above.c.asset).where(revocation.is_not(None))


_WITH_REVOKED_SOURCE = _with_revoked_source(in_list(parents.c.asset, "made"))
HAS_REVOKED_SOURCE = _with_revoked_source(parents.c.asset == opaque("asset")).exists()
_HAS_REVOKED_SOURCE = sa.select(HAS_REVOKED_SOURCE)
_RECALLED = sa.select(_sources.c.id).where(_sources.c.revoked.is_not(None)).cte("recalled", recursive=True)
_RECALLED = _RECALLED.union(sa.select(parents.c.asset).where(parents.c.parent == _RECALLED.c.id))
RECALLED = assets.c.id.in_(
    _RECALLED.select()
)  # the rule as an SQL condition, for the page's filters: it reads all assets


class AnswerProblem(msgspec.Struct, frozen=True):
    """A fault of a model's predictions, for `check`."""

    found: str
    remedy: str
    refused: bool = False  # predictions are refused; otherwise they may be wrong


class Unusable(Conflict):
    """An asset is revoked, or was made from a revoked asset."""


def check_usable(connection: sa.Connection, asset: Asset, reference: str, way_out: str = USE_ANYWAY) -> None:
    """Raises Unusable if the asset or an ancestor is revoked. `way_out` is the advice in the message.

    The message names no ancestor, because the caller may not be able to read it.
    """
    if not is_usable(connection, asset):
        raise Unusable(why_unusable(reference, asset.revocation_reason, way_out))


def check_answers(translation: Asset | None, reference: str) -> None:
    """Raises Unusable if a model's served translation is known to answer differently than the training program."""
    if problem := why_other_answers(translation):
        raise Unusable(
            f"the translation of {reference} doesn't give its program's answers: {problem}. {TRANSLATE_AGAIN}"
        )


def why_other_answers(translation: Asset | None) -> str:
    """Why a translation answers differently than the training program; empty if nothing shows that.

    Either examples have refuted the translation, or its stored warnings show a missing step.
    """
    if translation is None or not translation.result_metadata:
        return ""
    if translation.revocation_reason == REFUTED:
        return REFUTED
    result = stored_values(translation.result_metadata)
    warnings = [line for line in str(result.get("notes", "")).splitlines() if line.startswith("warning: ")]
    return missing_step(
        warnings, str(result.get("framework")), takes_prepared=result.get("preprocessing") == "prepared"
    )


def is_usable(connection: sa.Connection, asset: Asset) -> bool:
    return asset.revoked is None and not has_revoked_source(connection, asset)


def has_revoked_source(connection: sa.Connection, asset: Asset) -> bool:
    has_sources = asset.kind != Kind.DATASET
    return has_sources and bool(connection.scalar(_HAS_REVOKED_SOURCE, {"asset": asset.id}))


def with_revoked_source(connection: sa.Connection, ids: Collection[str]) -> set[str]:
    """The ids of those assets that were made from a revoked one, in any number of steps."""
    return set(connection.scalars(_WITH_REVOKED_SOURCE, {"made": ids})) if ids else set()
