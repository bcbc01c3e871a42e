"""`run` answers as the model's own `predict` does, for every kind of column, missing value and label."""

from __future__ import annotations

import csv
import json

import numpy as np
import pandas as pd
import pytest

from harness.paths import CACHE
from harness.translation.workshop import run
from polyshare.client.mlflow_model import OnnxModel
from polyshare.runner.hardware.conform import check_conformance
from polyshare.runner.hardware.providers import Target, named
from polyshare.runner.hardware.run import InputPath
from polyshare.runner.hardware.unsandboxed import run_unsandboxed as run_onnx
from polyshare.runner.translation import certificate
from polyshare.runner.translation.options import ConversionOptions
from polyshare.runner.translation.pipeline import TranslationFailed

pytestmark = pytest.mark.slow

CPU, EXAMPLE = Target(named("cpu")), ConversionOptions(example=True)
SEEDS = [*((seed, "") for seed in range(24)), *((seed, "lightgbm") for seed in range(4)), (1, "xgboost")]


def predictions(model, file):
    output = file.with_name("answers.csv")
    run_onnx(model, [InputPath("", file)], CPU, output=output)
    with output.open(newline="") as opened:
        return list(csv.DictReader(opened))


@pytest.mark.exhaustive
@pytest.mark.filterwarnings("ignore:notice")
@pytest.mark.parametrize(("seed", "booster"), SEEDS)
def test_run_answers_as_predict_does(seed, booster, residents, tmp_path):
    environment = "uv:translator-boosting" if booster else "uv:translator-sklearn"
    run(environment, "-P", "-m", "harness.translation.frames", str(seed), str(tmp_path), booster)
    expected = json.loads((tmp_path / "expected.json").read_text())
    made = residents.workshop(tmp_path / "w").translate(tmp_path, EXAMPLE)
    document = certificate.decode_certificate(made.certificate.read_bytes())
    assert (document.verdict, document.inputs.answered["file"].both) == ("agrees", 300)
    for suffix in ("parquet", "csv", "jsonl"):
        rows = predictions(made.model, tmp_path / f"fresh.{suffix}")
        kept = [at for at, is_lost in enumerate(expected["lost_in_csv"]) if suffix != "csv" or not is_lost]
        assert len(kept) > 30
        assert [rows[at]["label"] for at in kept] == [expected["labels"][at] for at in kept], suffix
        for label, shares in expected["probabilities"].items():
            found = [float(rows[at][f"probabilities_{label}"]) for at in kept]
            np.testing.assert_allclose(found, np.array(shares)[kept], atol=1e-5, err_msg=suffix)
    frame = pd.read_parquet(tmp_path / "fresh.parquet")
    model = OnnxModel(str(made.model))
    assert list(map(str, model.predict(frame)["label"])) == expected["labels"]
    if not booster:
        without_zone = frame.assign(local_days=frame["local_days"].dt.tz_localize(None))
        assert model.predict(without_zone).equals(model.predict(frame))


@pytest.mark.exhaustive
def test_conform_generates_the_same_rows_of_the_file(residents, tmp_path):
    run("uv:translator-sklearn", "-P", "-m", "harness.translation.frames", "0", str(tmp_path))
    made = residents.workshop(tmp_path / "w").translate(tmp_path, EXAMPLE)
    found = check_conformance(made.model.parent, CPU, cache=CACHE, data=tmp_path / "test")
    assert (found.outcome, found.as_certified, found.rows["file"]) == ("MATCH", True, 300)


_TOWNS = """
import pathlib, sys, joblib, numpy, pandas
from sklearn.linear_model import LogisticRegression
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import OneHotEncoder
X = pandas.DataFrame({{"shop": ["a", "b", "c"] * 40, "town": pandas.Series({towns} * 30, dtype=object)}})
{advice}
model = make_pipeline(OneHotEncoder(handle_unknown="ignore"), LogisticRegression()).fit(X, [0, 0, 1, 1] * 30)
folder = pathlib.Path(sys.argv[1])
for name in ("model", "test"):
    (folder / name).mkdir(parents=True)
joblib.dump(model, folder / "model" / "model.joblib")
X[["town", "shop"]].to_csv(folder / "test" / "rows.csv", index=False, na_rep="NULL")
"""


def towns(residents, folder, values, advice=""):
    residents.run_code("uv:translator-sklearn", _TOWNS.format(towns=values, advice=advice), folder)
    return folder


def test_gate_notices_a_reading_that_differs_from_that_of_pandas(residents, tmp_path):
    def forget_missing_words(program, out):
        if program == "translate.py":
            signature = json.loads((out / "signature.json").read_text())
            signature["texts"]["X"][1]["spellings"] = {}
            (out / "signature.json").write_text(json.dumps(signature))

    trained = towns(residents, tmp_path / "trained", "['Graz', 'Linz', None, None]")
    with pytest.raises(TranslationFailed, match=r"registered row 3, column 'town', which pandas reads as another"):
        residents.workshop(tmp_path / "w", tamper=forget_missing_words).translate(trained, EXAMPLE)


@pytest.mark.parametrize(
    "values",
    [
        "['Graz', 'Linz', None, numpy.nan]",
        pytest.param("list(pandas.to_timedelta([1, 2, 3, 4], 'D'))", marks=pytest.mark.exhaustive),
    ],
)
def test_advice_of_a_refusal_leads_to_a_translation(values, residents, tmp_path):
    with pytest.raises(TranslationFailed, match="column 'town'") as raised:
        residents.workshop(tmp_path / "a").translate(towns(residents, tmp_path / "refused", values), EXAMPLE)
    advice = raised.value.message.partition("train again after ")[2]
    made = residents.workshop(tmp_path / "b").translate(towns(residents, tmp_path / "mended", values, advice), EXAMPLE)
    assert made.metadata["agreement"] == "agrees"
