"""Real translations of different quality for the table of parcels, on the fakes of world.py."""

import json

from tests.support.parcels import changed, parcels, text
from tests.support.paths import VECTORS
from tests.support.world import ALICE

STORED = VECTORS / "translation-format-2"
_FLIPPED = 12  # of 150 labels
ROWS = parcels(150, 5)
ROWS = changed(ROWS, "late", {"yes": "no", "no": "yes"}.get, set(range(_FLIPPED)))
GOOD_ACCURACY = 1 - _FLIPPED / len(ROWS)


def translation(weight="weight", **inputs):
    """The files of a translation. It is good if it reads the weights from the right column."""
    certificate = json.loads((STORED / "certificate.json").read_bytes())
    certificate["inputs"]["encoding"][6]["column"] = weight
    certificate["inputs"] |= inputs
    return {"model.onnx": (STORED / "model.onnx").read_bytes(), "certificate.json": json.dumps(certificate).encode()}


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


def evaluate(world, model, dataset, caller=ALICE, **more):
    """The finished evaluation, as the caller sees it."""
    queued = world.post("evaluate", "/", {"model": model.id, "dataset": dataset.id, **more}, caller)
    world.settle()
    return world.get("evaluate", f"/{queued.id}", caller)
