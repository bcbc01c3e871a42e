"""What the registry has done. It is read after every event, so it comes from the tables: `alias list` is too slow."""

import sqlalchemy as sa

from harness.worlds.retrained import NAME
from harness.worlds.world import ADMIN
from polyshare.errors import Erased, NotFound
from polyshare.registry.catalogue.retraining import RULE
from polyshare.registry.catalogue.tables import aliases, assets, parents, retraining

_data = assets.alias("data")
_TRAININGS = (
    sa.select(assets.c.version, _data.c.version)
    .join(parents, parents.c.asset == assets.c.id)
    .join(_data, _data.c.id == parents.c.parent)
    .where(assets.c.name == "late", _data.c.name == "parcels")
    .order_by(assets.c.version)
)
_MOVES = sa.select(assets.c.version).join(aliases, aliases.c.asset == assets.c.id).order_by(aliases.c.at)
_ROUNDS = sa.select(retraining.c.state).where(retraining.c.topic != RULE).order_by(retraining.c.at)


def trainings(world):
    """The number of each model's version, with that of its version of the rule's dataset."""
    return world.rows(_TRAININGS)


def holders(world):
    """The version of each move of the alias. The oldest comes first."""
    return [row.version for row in world.rows(_MOVES)]


def rounds(world):
    """The version of each round's dataset, with the round's outcome and its reason. The oldest comes first."""
    return [(state["version"], state["outcome"], state["reason"]) for (state,) in world.rows(_ROUNDS)]


def plain_version(world):
    """The version that the plain name means, unless that is unfinished or withdrawn."""
    try:
        status = world.get("query_status", f"/{NAME}", ADMIN)
    except (Erased, NotFound):
        return None
    is_withdrawn = status.revoked or status.sources_revoked or status.erased
    return status.version if status.state == "trained" and not is_withdrawn else None
