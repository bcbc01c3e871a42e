"""The tests of client/serving/test_load.py on the command line."""

import pytest

import polyshare
from harness.worlds.served_model import LABELS, REF, ROWS
from polyshare.cli import main


def test_fetched_folder_is_loaded_offline(late, monkeypatch):
    monkeypatch.chdir(late.home)
    assert main(["fetch", REF, "--onnx"]) == main(["fetch", REF]) == 0
    late.server.http.shutdown()
    model = polyshare.load("late-onnx")
    assert (model.version, model.predict(ROWS).outputs["label"].tolist()) == ("acme/late@1", LABELS)

    with pytest.raises(polyshare.Invalid, match="polyshare fetch acme/late@1 --onnx"):
        polyshare.load("late")  # it has a model.onnx that no gate admitted
    with (late.home / "late-onnx/model.onnx").open("ab") as file:
        file.write(b"\0")
    with pytest.raises(polyshare.Mismatch, match=r"model\.onnx"):
        polyshare.load("late-onnx")
