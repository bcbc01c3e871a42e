"""A translation that 2ee372d made of a model of TRAINING_ROWS, and that release's answers to ROWS."""

import io

import numpy as np
import pandas as pd
import pytest

from polyshare.client.mlflow_model import OnnxModel
from polyshare.errors import Invalid
from polyshare.hardware.conform import conform
from polyshare.hardware.providers import PROVIDERS, Target
from polyshare.hardware.run import InputFile, NotRun, run
from tests.support.parcels import changed, from_german_excel, parcels, text, write
from tests.support.paths import CACHE, VECTORS

pytestmark = pytest.mark.slow

STORED, CPU = VECTORS / "translation-format-2", Target(PROVIDERS["cpu"])
TRAINING_ROWS, ROWS = parcels(whole_year=False), parcels(5, 1, whole_year=False)


def answers(folder, data):
    given = InputFile("", write(folder, {"rows.csv": data}) / "rows.csv")
    run(STORED / "model.onnx", [given], CPU, cache=CACHE, output=folder / "answers.npz")
    return np.load(folder / "answers.npz")


@pytest.mark.parametrize("save", [text, from_german_excel])
def test_it_gives_the_same_answers(save, tmp_path):
    found, wanted = answers(tmp_path, save(ROWS)), np.load(STORED / "answers.npz")
    assert found["label"].tolist() == wanted["label"].tolist()
    assert found["probabilities"] == pytest.approx(wanted["probabilities"], abs=1e-14)


def test_gap_that_it_has_no_median_for_is_an_error(tmp_path):
    with pytest.raises(NotRun, match="line 4, column 'price' has no value"):
        answers(tmp_path, text(changed(ROWS, "price", "", {2})))


def test_inputs_of_its_certificate_are_generated_again(tmp_path):
    found = conform(STORED, CPU, data=write(tmp_path, {"parcels.csv": text(TRAINING_ROWS)}), cache=CACHE)
    assert (found.outcome, found.as_certified) == ("MATCH", True)


def test_mlflow_reads_frames_by_the_same_rules():
    model = OnnxModel(str(STORED / "model.onnx"))
    frame = pd.read_csv(io.StringIO(text(ROWS)), parse_dates=["shipped"]).rename(columns=str.upper).iloc[:, ::-1]
    wanted = np.load(STORED / "answers.npz")["probabilities"]
    assert np.stack(model.predict(frame)["probabilities"]) == pytest.approx(wanted, abs=1e-14)
    with pytest.raises(Invalid, match="row 1, column 'price' has no value"):
        model.predict(frame.assign(PRICE=pd.NA))
