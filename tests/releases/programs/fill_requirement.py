"""With release 0.4.0 and its test world, which pinned no translation: an alias with a requirement."""

import pickle
import sys
from pathlib import Path

from polyshare.operations.reading.status import status
from polyshare.ports import Bucket
from tests.support.scored_models import add_model, add_rows, evaluate
from tests.support.world import ADMIN, ALICE, World

world = World(settings={"database": sys.argv[1]})
model, dataset = add_model(world), add_rows(world)
world.govern("require", "acme%2Flate", {"alias": "production", "dataset": dataset.id, "where": ["f1>=0.9"]}, ADMIN)
evaluate(world, model, dataset)
world.govern("alias", model.id, {"alias": "production"})
world.post("translate", "/", {"model": model.id, "opset": 15}, ADMIN)
world.settle()
served = status(world.ports, ALICE, model.id).translation
objects = [
    (bucket.value, one.key, world.store.get(bucket, one.key)) for bucket in Bucket for one in world.store.list(bucket)
]
Path("stored").write_bytes(pickle.dumps(((model.id, served), objects)))
