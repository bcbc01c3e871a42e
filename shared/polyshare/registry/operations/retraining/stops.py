"""Finds the retraining rules that have stopped, for example after a change of an admin, a token or a requirement."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import contextmanager

from polyshare.core.domain.assets import Caller
from polyshare.errors import Conflict
from polyshare.registry.catalogue.retraining import RULES, read_rule
from polyshare.registry.catalogue.tables import retraining
from polyshare.registry.context import Ports
from polyshare.registry.operations.retraining.rules import acting_admin


@contextmanager
def noticing_stops(ports: Ports, caller: Caller) -> Iterator[list[str]]:
    """Yield a list that, after the block, has a warning for each rule of the caller's organisations that it stopped."""
    warnings: list[str] = []
    before = stopped_rules(ports, caller.organisations)
    yield warnings
    after = stopped_rules(ports, caller.organisations)
    warnings += [f"{alias}: {cause}" for alias, cause in after.items() if alias not in before]


def stopped_rules(ports: Ports, organisations: Collection[str] | None = None) -> dict[str, str]:
    """Why each stopped or paused rule doesn't run, by org/name@alias. Without `organisations`, all rules count."""
    query = RULES.order_by(*retraining.primary_key)
    if organisations is not None:
        query = query.where(retraining.c.organisation.in_(list(organisations)))
    found = {}
    with ports.catalogue.reading() as connection:
        for rule in map(read_rule, connection.execute(query).all()):
            try:
                acting_admin(connection, ports, rule)
            except Conflict as error:
                found[f"{rule.organisation}/{rule.name}@{rule.alias}"] = error.message
    return found
