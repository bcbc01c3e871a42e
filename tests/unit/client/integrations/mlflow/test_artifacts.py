"""Only a translation applies a model's steps, so MLflow must not load the model's own ONNX file instead."""

import pytest

from harness.worlds.served_model import FILES

pytestmark = pytest.mark.slow  # MLflow's import takes seconds


@pytest.fixture(autouse=True)
def without_telemetry(monkeypatch):
    monkeypatch.setenv("MLFLOW_DISABLE_TELEMETRY", "true")


def listed(late, files, *, is_translated):
    from mlflow.store.artifact.artifact_repository_registry import get_artifact_repository

    model = late.world.imported(files, name="own", metadata={"framework": "onnx"})
    if is_translated:
        late.world.post("translate", "/", {"model": model.id})
    late.world.settle()
    return {file.path for file in get_artifact_repository("polyshare:/acme/own@1").list_artifacts()}


@pytest.mark.parametrize("beside", [{}, {"signature.json": b"{}"}])
def test_a_translation_is_preferred(late, beside):
    files = {"own.onnx": b"its own file", **beside}
    assert {"MLmodel", "model.onnx", "certificate.json"} <= listed(late, files, is_translated=True)


def test_a_plain_file_needs_no_translation(late):
    assert listed(late, {"own.onnx": FILES["model.onnx"]}, is_translated=False) == {"MLmodel", "own.onnx"}


def test_a_described_file_needs_one(late, caplog):
    assert "MLmodel" not in listed(
        late, {"own.onnx": FILES["model.onnx"], "signature.json": b"{}"}, is_translated=False
    )
    assert "polyshare translate" in caplog.text
