"""Models that depend on more than a row of their input, by honest mistakes: refused, or named in the certificate."""

from __future__ import annotations

import json
import re
from pathlib import Path

import numpy as np
import pytest

from harness.translation.workshop import Workshop, run
from polyshare.runner.translation import certificate
from polyshare.runner.translation.pipeline import TranslationFailed

pytestmark = pytest.mark.exhaustive

# By the class in torch_mistakes.py: a part of the refusal, or of one of the certificate's limits.
MISTAKES = {
    "BranchOnValues": r"line \d+.*`if rows.max\(\) > 100:`.*torch.where",
    "BranchOnFirstRow": "`factor = 2.0 if",
    "LoopOverValues": "`for _ in range",
    "RareBranch": "`if bool",
    "NumpyInside": "`ranks = np.argsort",
    "ListOfRows": "`return torch.stack",
    "BranchOnBatchSize": "more than 512 rows",
    "BranchOnShape": "more than 300 rows",
    "RandomProjection": "register_buffer",
    "RandomConstant": "register_buffer",
    "RunningMean": "earlier calls",
    "RunningMeanInPlace": "earlier calls",
    "CacheByShape": "number of rows",
    "CallCounter": "changes calls.*earlier calls",
    "GlobalCounter": "changes model.CALLS.*earlier calls",
    "Clock": "the time|the clock",
    "Weekday": r"reads the clock \(model.py, line \d+\)",
    "Environment": "reads an environment variable",
    "SettingOfConstructor": "reads an environment variable",
    "PythonNoise": "chance",
    "NumpyNoise": "chance",
    "TorchNoise": "random|chance",
    "DropoutLeftOn": "chance",
    "FixedTrainingMode": "chance",
    "BatchStatistics": "native model refused|rest of its batch",
    "BatchMaximum": "rest of its batch",
    "PositionInBatch": "rest of its batch",
}
HARMLESS = ("ChangesItsInput", "BranchOnType", "TiesOfSorting", "BranchScripted")


@pytest.fixture(scope="module")
def saved(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("mistakes")
    run("uv:translator-torch", "-P", "-m", "harness.translation.models.torch_mistakes", str(folder))
    assert {path.name for path in folder.iterdir()} == {*MISTAKES, *HARMLESS}
    return folder


@pytest.mark.parametrize("name", MISTAKES)
def test_mistake_is_refused_or_named(name: str, saved: Path, tmp_path: Path) -> None:
    try:
        made = Workshop(tmp_path / "w").translate(saved / name)
        sentences = certificate.decode_certificate(made.certificate.read_bytes()).limits
    except TranslationFailed as refusal:
        sentences = [str(refusal)]
    assert any(re.search(MISTAKES[name], one) for one in sentences), sentences


@pytest.mark.parametrize("name", HARMLESS)
def test_harmless_model_is_translated(name: str, saved: Path, tmp_path: Path) -> None:
    Workshop(tmp_path / "w").translate(saved / name)


SEASONAL = """
import time

import jax.numpy as jnp

CALLS = []

def apply(parameters, rows):
    CALLS.append(len(CALLS))
    return rows @ parameters["kernel"] * (2 if 4 < time.localtime().tm_mon < 9 else 1)
"""


def test_certificate_names_the_clock_and_the_memory_of_a_jax_function(tmp_path: Path) -> None:
    model = tmp_path / "trained" / "model"
    model.mkdir(parents=True)
    (model / "model.py").write_text(SEASONAL)
    np.savez(model / "weights.npz", kernel=np.eye(3, dtype=np.float32))
    inputs = [{"name": "rows", "dtype": "float32", "shape": [None, 3]}]
    (model / "signature.json").write_text(json.dumps({"framework": "jax", "model": "model.py", "inputs": inputs}))
    made = Workshop(tmp_path / "w").translate(tmp_path / "trained")
    limits = " ".join(certificate.decode_certificate(made.certificate.read_bytes()).limits)
    assert "reads the clock (model.py, line 10)" in limits
    assert "changes model_source.CALLS" in limits
