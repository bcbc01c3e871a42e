"""Lists for people: the versions of each name that matter, with their metrics, licence and aliases."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

import sqlalchemy as sa

from polyshare.core.api import Listed, Status
from polyshare.core.domain.assets import COMPLETE, State
from polyshare.errors import Invalid
from polyshare.registry.catalogue.moves import CURRENT_MOVES, current_aliases
from polyshare.registry.catalogue.skipped import SKIPPED
from polyshare.registry.catalogue.statements import in_list, one_of
from polyshare.registry.catalogue.tables import aliases, assets, field_values
from polyshare.registry.context import Ports
from polyshare.registry.operations.rule import NOT_ERASED, READABLE, its_model, meets, models
from polyshare.registry.operations.usable import RECALLED

Condition = sa.ColumnElement[bool]
_METRIC = "metric_"
STATES: dict[str, Condition] = {
    "usable": one_of(assets.c.state, COMPLETE) & ~RECALLED & NOT_ERASED,
    "unfinished": ~one_of(assets.c.state, (*COMPLETE, State.FAILED)),
    "failed": assets.c.state == State.FAILED,
    "revoked": RECALLED,
}
ORDERS: dict[str, list[Any]] = {
    "name": [assets.c.organisation, assets.c.name.nulls_last()],
    "name:desc": [assets.c.organisation.desc(), assets.c.name.desc().nulls_last()],
    "created:asc": [assets.c.created],
}
_OWN_MOVES = CURRENT_MOVES.with_only_columns(aliases.c.row).where(aliases.c.asset == assets.c.id).correlate(assets)
_HAS_ALIAS = _OWN_MOVES.limit(1).scalar_subquery().is_not(None)  # no EXISTS, for which PostgreSQL may read all moves
_SUMMARISED = sa.select(field_values).where(
    in_list(field_values.c.asset, "assets"),
    field_values.c.name.startswith(_METRIC, autoescape=True) | one_of(field_values.c.name, ("licence", "license")),
)


@dataclass(frozen=True, slots=True)
class View:
    """Further choices for `listing.listing`. Raises Invalid."""

    per_name: bool = False  # only the newest matching version, and those with an alias
    translations: bool = True  # also those whose model the caller can read
    state: str = ""  # of STATES
    by: str = ""  # of ORDERS
    start: int = 0  # rows to skip: sorted lists have no cursor

    def __post_init__(self) -> None:
        if self.state and self.state not in STATES:
            raise Invalid(f"unknown state {self.state[:50]!r}; supported: {', '.join(STATES)}")

    def order(self) -> list[Any]:
        return [*ORDERS.get(self.by, ()), assets.c.created.desc(), assets.c.id.desc()]

    def conditions(self, wanted: Sequence[Condition]) -> list[Condition]:
        """The conditions to add to those of a search."""
        found = [STATES[self.state]] if self.state else []
        if self.per_name:
            found.append(self._is_newest([*wanted, *found]) | _HAS_ALIAS)
        if not self.translations:
            found.append(~its_model(meets(models.c.id, READABLE)))
        return found

    def _is_newest(self, wanted: Sequence[Condition]) -> Condition:
        """Whether no later version of the name meets these conditions. A skipped version counts only in its state."""
        counts = [~SKIPPED] if self.state in ("", "usable") else []
        later = assets.alias("later")
        same = later.c.organisation == assets.c.organisation, later.c.name == assets.c.name
        matches = meets(later.c.id, *wanted, *counts, READABLE, NOT_ERASED)
        newer = sa.select(later.c.id).where(*same, later.c.version > assets.c.version, matches).correlate(assets)
        return sa.and_(*counts, newer.limit(1).scalar_subquery().is_(None))


@dataclass(slots=True)
class Summary:
    """The details that a list shows of an asset. A metric is text if it is NaN, infinite or huge."""

    metrics: dict[str, float | str] = field(default_factory=dict)
    licence: str = ""
    aliases: list[str] = field(default_factory=list)


def summaries(ports: Ports, shown: Sequence[Listed | Status]) -> dict[str, Summary]:
    """The summaries of assets that a listing or `status` returned to the caller, by id. An erased asset's is empty."""
    found = {one.id: Summary() for one in shown}
    ids = [one.id for one in shown if not one.erased]
    with ports.catalogue.reading() as connection:
        for row in connection.execute(_SUMMARISED, {"assets": ids}):
            if row.name.startswith(_METRIC):
                found[row.asset].metrics[row.name.removeprefix(_METRIC)] = (
                    row.text if row.number is None else row.number
                )
            else:
                found[row.asset].licence = row.text
        for row in sorted(current_aliases(connection, ids), key=lambda row: row.alias):
            found[row.asset].aliases.append(row.alias)
    return found
