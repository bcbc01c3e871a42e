"""The same rows get the same answers in every form and at every door: one for each row, in order."""

import random
from functools import partial
from pathlib import Path

import numpy as np
import pytest

from harness.predictions import forms, models
from harness.predictions.doors import MEDIA_TYPES, Doors, Refusal
from harness.seed import SEED
from polyshare.toolkit.data.cells import categories, zones
from polyshare.toolkit.inference import tensors
from polyshare.toolkit.inference.pretrained import text_tables

SIZES = (1, 2, 3, 40)  # rows


@pytest.fixture(scope="module")
def opened(tmp_path_factory):
    made = [kind(tmp_path_factory.mktemp(kind.__name__)) for kind in forms.BY_MODEL]
    return {type(model): (model, Doors(model.folder)) for model in made}


def calls(doors, found, labels):
    """Each call with its name, the labels that its rows must have, and the words with which it may be refused."""
    for name, data in found.objects.items():
        yield f"Python, {name}", partial(doors.python, data), None, None
    for name, data in found.labelled.items():
        yield f"Python, {name}", partial(doors.python, data), labels, None
        yield f"MLflow, {name}", partial(doors.mlflow, data), labels if hasattr(data, "columns") else None, None
    for name, content in found.files.items():
        yield f"run, {name}", partial(doors.run, name, content), None, None
        if Path(name).suffix in MEDIA_TYPES:
            yield f"serve, {name}", partial(doors.serve, name, content), None, None
    for inputs in found.tensors:
        yield f"Open Inference, {list(inputs)}", partial(doors.open_inference, inputs), None, None
    for name, (data, words) in found.traps.items():
        yield f"Python, {name}", partial(doors.python, data), None, words


def faults(model, doors, size, seed):
    chance = random.Random(f"{seed} {size}")
    rows = [model.row(chance) for _ in range(size)]
    labels = chance.sample(range(100, 999), size)
    wanted = np.array(list(map(model.answer, rows)))
    found = forms.BY_MODEL[type(model)](rows, labels, chance)
    for name, call, wanted_labels, words in calls(doors, found, labels):
        try:
            answers = call()
        except Refusal as refusal:
            if words is None or words not in str(refusal):
                yield f"{name}: refused: {refusal}"
            continue
        if answers.shape != wanted.shape or not np.allclose(answers, wanted, rtol=0, atol=1e-3):
            yield f"{name}: {np.asarray(answers)[:3]} instead of {wanted[:3]}"
        elif wanted_labels and list(answers.index) != wanted_labels:
            yield f"{name}: the row labels are lost"
    if size > 1:
        count, error = doors.evaluate(found.to_evaluate(wanted))
        if count != size or error > 1e-3:
            yield f"evaluate: an error of {error} in {count} rows"


@pytest.mark.slow
@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("kind", forms.BY_MODEL)
def test_every_form_gets_the_right_answers_at_every_door(opened, kind, size):
    assert list(faults(*opened[kind], size, SEED)) == []


@pytest.mark.parametrize(
    ("kind", "owner", "name", "fault"),
    [
        (models.Table, zones, "local_time", lambda moment, _: moment.replace(tzinfo=None)),
        (models.Table, categories.Categories, "position_of_value", lambda *_: categories.UNKNOWN),
        (models.Window, tensors, "_is_row", lambda shape, wanted: np.prod(shape) == np.prod(wanted)),
        (models.Text, text_tables, "columns", lambda table, *_: list(table.columns)[:1]),
    ],
    ids=["zones are ignored", "types hide categories", "axes are mixed", "the first column is the text"],
)
def test_a_planted_fault_is_found(opened, kind, owner, name, fault, monkeypatch):
    monkeypatch.setattr(owner, name, fault)
    assert any("instead of" in found for size in SIZES for found in faults(*opened[kind], size, 0))
