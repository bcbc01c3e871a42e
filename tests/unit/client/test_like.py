"""`like` keeps the inputs that the user doesn't replace."""

from functools import partial

import pytest

from polyshare.client.registration.like import has_test_folder
from polyshare.core.domain.like import training_fields
from polyshare.errors import Invalid


def inputs_like(connection, earlier, dataset, inputs):
    chosen = {"image": "uv:sklearn", "dataset": dataset, "inputs": inputs, "parameters": {}}
    fields = training_fields({"inputs": earlier}, chosen, partial(has_test_folder, connection))
    return fields["inputs"] | ({"dataset": fields["dataset"]} if fields["dataset"] else {})


@pytest.mark.parametrize(
    ("earlier", "dataset", "chosen", "expected"),
    [
        ({"dataset": "d", "base": "b"}, None, {"test": "new"}, {"dataset": "d", "base": "b", "test": "new"}),
        ({"train": "d", "test": "old"}, None, {"test": "new"}, {"train": "d", "test": "new"}),
        ({"dataset": "d", "base": "b"}, None, {"base": "new"}, {"dataset": "d", "base": "new"}),
        ({"dataset": "d", "test": "t"}, None, {"train": "new"}, {"train": "new", "test": "t"}),
        ({"train": "d", "base": "b"}, "new", {}, {"dataset": "new", "base": "b"}),
        ({"dataset": None}, "new", {}, {"dataset": "new"}),
    ],
)
def test_other_inputs_are_kept(earlier, dataset, chosen, expected):
    assert inputs_like(None, earlier, dataset, chosen) == expected


@pytest.mark.parametrize("has_folder", [True, False])
def test_test_data_stay_unless_a_new_dataset_has_some(registry, client, has_folder):
    served = registry.add_document({"test/a.csv" if has_folder else "a.csv": b"1"})
    registry.act = lambda *request: (200, served)
    ref = served["id"]
    new_training_data = inputs_like(client._connection, {"dataset": ref}, None, {"train": "new"})
    new_dataset = inputs_like(client._connection, {"train": "old", "test": "kept"}, ref, {})
    if has_folder:
        assert (new_training_data, new_dataset) == ({"train": "new", "test": ref}, {"dataset": ref})
    else:
        assert (new_training_data, new_dataset) == ({"train": "new"}, {"dataset": ref, "test": "kept"})


def test_input_that_stays_must_be_readable():
    with pytest.raises(Invalid, match="you can't read the input dataset"):
        inputs_like(None, {"dataset": None}, None, {"test": "new"})
