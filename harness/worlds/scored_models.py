"""Real translations of different quality for the table of parcels, on the fakes of world.py."""

import json
import os
import re

import sqlalchemy as sa

from harness.paths import VECTORS
from harness.samples.parcels import changed, parcels, text
from harness.worlds.world import ALICE
from polyshare.core.domain.metadata import Metadata
from polyshare.registry.catalogue.tables import assets

STORED = VECTORS / "translation-format-2"
_FLIPPED = 12  # of 150 labels
ROWS = parcels(150, 5)
ROWS = changed(ROWS, "late", {"yes": "no", "no": "yes"}.get, set(range(_FLIPPED)))
GOOD_ACCURACY = 1 - _FLIPPED / len(ROWS)


def translation(weight="weight", positive=None, price="price", **inputs):
    """The files of a translation. It is good if it reads the weights from the right column."""
    certificate = json.loads((STORED / "certificate.json").read_bytes())
    certificate["inputs"]["encoding"][6]["column"] = weight
    certificate["inputs"]["encoding"][7]["column"] = price
    certificate["inputs"] |= inputs
    if positive:
        certificate["positive_class"] = positive
    return {"model.onnx": (STORED / "model.onnx").read_bytes(), "certificate.json": json.dumps(certificate).encode()}


def retrained(**columns):
    """The files of a model that is no copy of the others, because it has weights of its own."""
    return translation(**columns) | {"head.bin": bytes(200)}


def add_model(world, caller=ALICE, files=None, name="late", **more):
    """The next version of a model, with its translation."""
    model = world.imported(files or translation(), caller, name=name, metadata={"framework": "onnx"}, **more)
    world.post("translate", "/", {"model": model.id}, caller)
    world.settle()
    return model


def add_bad_model(world, caller=ALICE, **more):
    return add_model(world, caller, translation(weight="price"), **more)


def add_rows(world, caller=ALICE, rows=ROWS, name="march", **more):
    return world.dataset({"rows.csv": text(rows).encode()}, caller, name=name, **more)


def with_released_metrics(world, evaluation):
    """Leave only the fields of an evaluation's result that version 0.4 stored."""
    row = assets.c.id == evaluation.id
    with world.catalogue.transaction() as connection:
        fields = Metadata.from_json(connection.scalar(sa.select(assets.c.result_metadata).where(row))).values()
        kept = {name: value for name, value in fields.items() if not re.search("roc_auc|precision|recall|class", name)}
        connection.execute(assets.update().where(row).values(result_metadata=Metadata.seal(kept, os.urandom).to_json()))


def evaluate(world, model, dataset, caller=ALICE, **more):
    """The finished evaluation, as the caller sees it."""
    queued = world.post("evaluate", "/", {"model": model.id, "dataset": dataset.id, **more}, caller)
    world.settle()
    return world.get("evaluate", f"/{queued.id}", caller)
