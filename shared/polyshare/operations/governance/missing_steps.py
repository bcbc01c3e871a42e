"""For `check`: the aliases whose translations don't give their programs' answers."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from polyshare.catalogue.assets import get_asset
from polyshare.catalogue.moves import CURRENT_MOVES
from polyshare.context import Ports
from polyshare.domain.assets import alias_reference
from polyshare.operations.evaluations.pins import served_translation
from polyshare.operations.usable import why_other_answers


class Unanswering(msgspec.Struct, frozen=True):
    """An alias whose predictions are refused."""

    alias: str
    model: str
    owner: str
    problem: str


def unanswering_aliases(ports: Ports) -> Iterator[Unanswering]:
    with ports.catalogue.reading() as connection:
        for move in connection.execute(CURRENT_MOVES).all():
            model = get_asset(connection, move.asset)
            if problem := why_other_answers(served_translation(connection, model, ports.clock.now())):
                yield Unanswering(alias_reference(model, move.alias), model.reference, model.owner, problem)
