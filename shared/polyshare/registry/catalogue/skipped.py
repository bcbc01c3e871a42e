"""Finds the versions that are skipped when a name without a version or an alias is resolved.

These are models that a retraining rule trained, and that never had an alias or were rolled back. Nobody has chosen such
a version, and the rule may have rejected it. The version keeps its number and its UUID.
"""

from __future__ import annotations

from collections.abc import Sequence

import sqlalchemy as sa

from polyshare.core.api import Skipped
from polyshare.registry.catalogue.assets import BriefAsset
from polyshare.registry.catalogue.retraining import round_of
from polyshare.registry.catalogue.statements import in_list
from polyshare.registry.catalogue.tables import aliases, assets

_gain = aliases.alias("gain")
_back = aliases.alias("back")
_older = assets.alias("older")
_GAINS = sa.select(_gain.c.row).where(_gain.c.asset == assets.c.id).correlate(assets)
_LAST_GAIN = _GAINS.with_only_columns(sa.func.max(_gain.c.at)).where(_gain.c.alias == assets.c.retrained_for)
_ROLLBACKS = (
    sa.select(_back.c.row)
    .join(_older, _older.c.id == _back.c.asset)
    .where(_back.c.organisation == assets.c.organisation, _back.c.name == assets.c.name)
    .where(_back.c.alias == assets.c.retrained_for, _older.c.version < assets.c.version)
    .where(_back.c.at > _LAST_GAIN.scalar_subquery())
    .correlate(assets)
)
# These conditions avoid EXISTS, for which PostgreSQL may read all moves of aliases.
_HAD_ALIAS = _GAINS.limit(1).scalar_subquery().is_not(None)
_WAS_ROLLED_BACK = _ROLLBACKS.limit(1).scalar_subquery().is_not(None)
SKIPPED = assets.c.retrained_for.is_not(None) & (~_HAD_ALIAS | _WAS_ROLLED_BACK)
_SKIPPED_AMONG = sa.select(assets.c.id, _HAD_ALIAS).where(in_list(assets.c.id, "ids"), SKIPPED)


def why_skipped(connection: sa.Connection, versions: Sequence[BriefAsset]) -> dict[str, Skipped]:
    """Return, by id, the reason why each skipped version among `versions` is skipped."""
    retrained = {version.id: version for version in versions if version.retrained_for}
    if not retrained:
        return {}
    causes: dict[str, Skipped] = {}
    for skipped, had_alias in connection.execute(_SKIPPED_AMONG, {"ids": list(retrained)}).all():
        causes[skipped] = "rolled back" if had_alias else _outcome(connection, retrained[skipped])
    return causes


def _outcome(connection: sa.Connection, model: BriefAsset) -> Skipped:
    """Return why a retrained model never got an alias, from the outcome of the retraining round that trained it.

    A model has no round if its rule was changed at the moment of the model's registration.
    """
    state = round_of(connection, model)
    if state is None or state.outcome == "promoted":
        return "superseded"
    return "not judged yet" if state.outcome == "running" else state.outcome
