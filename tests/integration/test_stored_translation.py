"""A translation that 2ee372d made of a model of TRAINING_ROWS, and that release's answers to ROWS."""

import numpy as np
import pytest

from harness.paths import CACHE, VECTORS
from harness.samples.parcels import from_german_excel, parcels, text, write
from polyshare.runner.hardware.conform import check_conformance
from polyshare.runner.hardware.providers import PROVIDERS, Target
from polyshare.runner.hardware.run import InputPath, run_onnx

pytestmark = pytest.mark.slow

STORED, CPU = VECTORS / "translation-format-2", Target(PROVIDERS["cpu"])
TRAINING_ROWS, ROWS = parcels(whole_year=False), parcels(5, 1, whole_year=False)


def test_it_gives_the_same_answers(tmp_path):
    given = InputPath("", write(tmp_path, {"rows.csv": from_german_excel(ROWS)}) / "rows.csv")
    run_onnx(STORED / "model.onnx", [given], CPU, cache=CACHE, output=tmp_path / "answers.npz")
    found, wanted = np.load(tmp_path / "answers.npz"), np.load(STORED / "answers.npz")
    assert found["label"].tolist() == wanted["label"].tolist()
    assert found["probabilities"] == pytest.approx(wanted["probabilities"], abs=1e-14)


def test_inputs_of_its_certificate_are_generated_again(tmp_path):
    found = check_conformance(STORED, CPU, data=write(tmp_path, {"parcels.csv": text(TRAINING_ROWS)}), cache=CACHE)
    assert (found.outcome, found.as_certified) == ("MATCH", True)
