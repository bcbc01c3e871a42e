"""Metadata and parameters in Python can be what a training program has at hand, such as numpy's numbers."""

import math
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from harness.samples.folders import write
from harness.worlds.served_model import REF, ROWS
from harness.worlds.world import IMAGE
from polyshare.client import Client
from polyshare.client.registration.next_metadata import fields_of
from polyshare.errors import Invalid

SCORES = {"accuracy": np.float64(0.75), "rows": np.int64(12), "is_best": np.True_, "loss": math.inf}
PLAIN = {"accuracy": 0.75, "rows": 12, "is_best": True, "loss": "inf"}


@pytest.fixture
def client(late):
    with Client() as client:
        yield client


@pytest.fixture
def dataset(late):
    with late.server.lock:
        return late.world.dataset().id


def test_metadata_keep_their_values(client, dataset, tmp_path):
    folder = write(tmp_path / "files", {"rows.csv": "a\n1\n"})
    client.add_dataset(folder, name="bare")
    registrations = [
        client.add_dataset(folder, name="rows", metadata=SCORES),
        client.import_model(folder, name="imported", metadata=SCORES),
        client.edit("acme/bare", metadata=SCORES),
        client.add_model(dataset=dataset, image=IMAGE, metadata=SCORES),
    ]
    for registered in registrations:
        assert fields_of(client.document(registered.id)).items() >= PLAIN.items()


def test_parameters_keep_their_values(client, dataset):
    def recorded(parameters):
        model = client.add_model(dataset=dataset, image=IMAGE, parameters=parameters)
        return client.document(model.id).request.request["parameters"]

    assert recorded(SCORES) == PLAIN
    assert recorded({"sizes": np.array([8, 4])}) == recorded({"sizes": [np.int64(8), 4]}) == recorded({"sizes": [8, 4]})


def test_limits_keep_their_values(client, dataset):
    model = client.add_model(dataset=dataset, image=IMAGE, seconds=np.int64(60))
    assert client.document(model.id).request.request["limits"]["wall_seconds"] == 60


@pytest.mark.parametrize("value", [object(), b"ab", np.longdouble(1.5)], ids=lambda value: type(value).__name__)
def test_other_values_are_refused_by_name(client, dataset, value):
    with pytest.raises(Invalid, match="'scale' "):
        client.add_model(dataset=dataset, image=IMAGE, parameters={"scale": value})


def test_a_name_is_a_text(client, tmp_path):
    with pytest.raises(Invalid, match="the name 1 "):
        client.add_dataset(write(tmp_path / "files", {"rows.csv": "a"}), metadata={1: 2})


@pytest.mark.parametrize("inputs", [{"dataset": Path("digits")}, {"inputs": {"train": Path("digits")}}])
def test_a_folder_is_no_input(client, inputs):
    with pytest.raises(Invalid, match="add_dataset"):
        client.add_model(image=IMAGE, **inputs)


@pytest.mark.parametrize("code", [7, np.int64(7), np.float32(7), [np.int64(7)], np.array([7, 8]), {7, 8}], ids=repr)
def test_a_prediction_knows_a_missing_code_in_any_form(client, code):
    with pytest.raises(Invalid, match="'weight' has no value"):
        client.predict(REF, ROWS[0] | {"weight": 7}, missing=code)


@pytest.mark.parametrize("column", ["float32", "float64"])
@pytest.mark.parametrize("code", [np.float32(55.3), pd.Index([55.3, None], dtype="Float32")], ids=["numpy", "pandas"])
def test_a_code_in_float32_is_the_number_that_it_shows(client, column, code):
    rows = pd.DataFrame([ROWS[0] | {"weight": 55.3}]).astype({"weight": column})
    with pytest.raises(Invalid, match="'weight' has no value"):
        client.predict(REF, rows, missing=code)


@pytest.mark.parametrize(
    "code", [np.array([[7]]), np.array([b"7"]), pd.Series({"price": 7})], ids=["2-D", "bytes", "labels"]
)
def test_a_prediction_refuses_codes_that_are_no_flat_list(client, code):
    with pytest.raises(Invalid, match="'missing' must be one value or a flat list"):
        client.predict(REF, ROWS, missing=code)


def test_none_is_no_parameter_of_a_prediction(client):
    assert client.predict(REF, ROWS, dates=None).records() == client.predict(REF, ROWS).records()


@pytest.mark.parametrize(
    ("parameters", "typed"),
    [
        ({"missing": np.array([7, 8])}, {"missing": "[7, 8]"}),
        ({"missing": [np.int64(7)], "skip": np.int64(2)}, {"missing": "[7]", "skip": "2"}),
        ({"missing": {"x", "NA", "y", 7}}, {"missing": '[7, "NA", "x", "y"]'}),
        (pd.Series({"missing": 7}), {"missing": "7"}),
        ({"header": np.True_}, {"header": "true"}),
        ({"files": Path("rows.csv"), "target": None}, {"files": "rows.csv"}),
    ],
)
def test_evaluations_get_their_parameters_as_on_the_command_line(client, dataset, parameters, typed):
    grants = client.share_to_evaluate(dataset, "partner", 1, parameters=parameters)
    assert grants.evaluate_only[0].terms.parameters == typed


def test_other_arguments_can_be_numbers_of_numpy(client, dataset):
    grants = client.share_to_evaluate(dataset, "partner", np.int64(3), expires=np.float64(4e9))
    (grant,) = grants.evaluate_only
    assert (grant.terms.evaluations, grant.expires) == (3, 4e9)


@pytest.mark.parametrize("field", ["metadata", "parameters"])
def test_a_number_that_cant_be_signed_is_refused_by_name(client, late, tmp_path, field):
    training = {"dataset": late.dataset.id, "image": "uv:sklearn", "organisation": "acme", field: {"steps": 2**60}}
    with pytest.raises(Invalid, match=r"'steps' is beyond ±2\^53"):
        client.add_model(**training, sign=tmp_path / "key")
