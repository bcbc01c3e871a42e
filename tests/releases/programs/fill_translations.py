"""With release 2ee372d and its test world: translations that differ from their models. Saves database and journal."""

import pickle
import sys
from pathlib import Path

from polyshare.operations.status import status
from polyshare.ports import Bucket
from tests.support.world import ALICE, World

world, ids = World(settings={"database": sys.argv[1]}), {}
for case in ("same", "narrowed", "widened", "shared", "published", "revoked", "erased"):
    model = world.model(world.dataset().id, parameters={"framework": "scikit-learn"}).id
    world.settle()
    ids[case] = model, status(world.ports, ALICE, model).translation
world.govern("visibility", ids["narrowed"][0], {"visibility": "private"})
world.govern("visibility", ids["widened"][0], {"visibility": "public"})
world.govern("share", ids["shared"][0], {"organisation": "other"})
world.govern("visibility", ids["published"][1], {"visibility": "public"})
world.govern("revoke", ids["revoked"][0], {"reason": "backdoor"})
world.govern("erase", ids["erased"][0], {"confirm": ids["erased"][0]})
world.settle()
objects = [
    (bucket.value, one.key, world.store.get(bucket, one.key)) for bucket in Bucket for one in world.store.list(bucket)
]
Path("stored").write_bytes(pickle.dumps((ids, objects)))
