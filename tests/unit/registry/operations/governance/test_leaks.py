"""The registry tells the values of rows in a model, whichever release has trained it."""

import json

import pytest

from harness.worlds.manual_job import ManualJob
from polyshare.registry.catalogue.assets import get_asset
from polyshare.registry.operations.governance.leaks import models_with_rows, row_values_of
from polyshare.runner.sandbox.run import Finished

DESCRIPTION = "polyshare-observed/models.json"
SCALER = {DESCRIPTION: json.dumps({"models": [{"signature": {}, "extremes": ["MinMaxScaler"]}]}).encode()}
SEARCHED = {"finished": Finished("done", "", 0, 1, 1, 1), "is_searched_for_row_values": True}


def findings(world, files, parameters=None, **result):
    model = world.model(world.dataset().id, image="uv:sklearn", translate=False, parameters=parameters or {}).id
    ManualJob(world).complete({"model.skops": b"weights", **files}, **result)
    with world.catalogue.reading() as connection:
        asset = get_asset(connection, model)
    return list(map(str, row_values_of(world.ports, asset)))


def test_searched_training_has_only_its_own_findings(world):
    recorded = "categories: rare classes in model.skops"
    assert findings(world, SCALER, recorded=SEARCHED, metadata={"row_values": recorded}) == [recorded]
    assert findings(world, SCALER, recorded=SEARCHED) == []


@pytest.mark.parametrize(
    ("files", "more", "kind", "path"),
    [
        (SCALER, {}, "extremes", DESCRIPTION),
        ({"polyshare-examples.csv": b"1"}, {}, "rows", "polyshare-examples.csv"),
        ({"net.pt2": b"1"}, {}, "rows", "net.pt2"),
        ({}, {"metadata": {"warnings": "net.pt contains the whole tensor that a weight was"}}, "rows", "net.pt"),
        ({"signature.json": b"{}"}, {"parameters": {"estimator": "k_neighbors_regressor"}}, "rows", "model.skops"),
        ({}, {"parameters": {"estimator": "svc"}}, "rows", "model.skops"),
    ],
)
def test_stored_training_is_judged_by_its_records(world, files, more, kind, path):
    (finding,) = findings(world, files, **more)
    assert finding.startswith(f"{kind}: ")
    assert finding.endswith(f" in {path}")


@pytest.mark.parametrize("path", ["worst.csv", "out/Test.XLSX", "scored.tsv.gz"])
def test_table_counts_by_its_name_unless_the_training_has_compared_it(world, path):
    files = {path: b"a,b", "vocab.txt": b"a", "model.onnx.data": b"1"}
    assert findings(world, files, recorded=SEARCHED) == []
    assert findings(world, files) == [f"rows: a table, which may be rows, in {path}"]


def test_import_with_a_table_has_rows(world):
    imported = [world.imported({"model.onnx": b"1", name: b"a,b"}).id for name in ("worst.csv", "labels.txt")]
    with world.catalogue.reading() as connection:
        models = [get_asset(connection, model) for model in imported]
    assert models_with_rows(world.ports, models) == models[:1]


def test_stored_forest_has_no_finding(world):
    assert findings(world, {}, {"estimator": "random_forest"}) == []
