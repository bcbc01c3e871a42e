"""Names the retraining rules that a change of an admin, a token or a requirement has stopped."""

from __future__ import annotations

from collections.abc import Iterator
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
    before = _stopped(ports, caller)
    yield warnings
    warnings += [f"{alias}: {cause}" for alias, cause in _stopped(ports, caller).items() if alias not in before]


def _stopped(ports: Ports, caller: Caller) -> dict[str, str]:
    """The reason why each stopped rule of the caller's organisations has stopped, by org/name@alias."""
    found = {}
    query = RULES.where(retraining.c.organisation.in_(list(caller.organisations))).order_by(*retraining.primary_key)
    with ports.catalogue.reading() as connection:
        for rule in map(read_rule, connection.execute(query).all()):
            try:
                acting_admin(connection, ports, rule)
            except Conflict as error:
                found[f"{rule.organisation}/{rule.name}@{rule.alias}"] = error.message
    return found
