"""Models that older frameworks saved are translated with those versions, and answer as they did then."""

from __future__ import annotations

import json
import os
import pickle
import subprocess
import sys
from pathlib import Path

import pytest

from harness.machines.machine import Machine
from harness.paths import ROOT, TRANSLATION
from harness.translation.models import old_formats, real_data
from harness.translation.workshop import run
from polyshare.errors import Invalid

pytestmark = pytest.mark.timeout(900)  # they download up to 300 MB of wheels
SAVED_WITH = {
    2023: "scikit-learn==1.3.2 xgboost==1.7.6 lightgbm==3.3.5 numpy==1.26.2 scipy==1.11.4 pandas==2.1.4 skops==0.9.0",
    2024: "scikit-learn==1.5.2 xgboost-cpu==2.1.1 lightgbm==4.5.0 numpy==2.1.3 pandas==2.2.3 skops==0.10.0",
}
CASES = [
    *((2024, file) for file in ("pipeline.z", "calibrated.gz", "xgboost.booster")),
    *((2023, file) for file in ("forest.skops", "hist.bz2", "xgboost.pickle", "xgboost.deprecated", "lightgbm.xz")),
]
TRAIN = """
import joblib
from sklearn.datasets import load_iris
from sklearn.ensemble import RandomForestClassifier
joblib.dump(RandomForestClassifier(5, max_depth=2).fit(*load_iris(return_X_y=True)), "/opt/ml/model/model.joblib")
"""


@pytest.mark.exhaustive
@pytest.mark.parametrize(("year", "file"), CASES)
def test_a_model_runs_with_the_version_that_saved_it(stack: Machine, tmp_path: Path, year: int, file: str) -> None:
    real_data.install()
    command = [sys.executable, "-m", "uv", "run", "-q", "--no-project", "--isolated", "--python", sys.executable]
    command += [f"--with={one}" for one in SAVED_WITH[year].split()]
    command += ["python", "-m", old_formats.__name__, file, str(tmp_path / "old")]
    subprocess.run(command, cwd=ROOT, env={"UV_SYSTEM_CERTS": "1", **os.environ}, check=True, timeout=240)
    client = stack.client()
    model = client.import_model(tmp_path / "old" / "model").id
    translation = client.translate(model).id
    *_, last = client.follow(translation)
    assert last.state == "translated", last.reason
    client.fetch(translation, tmp_path / "new")
    files = TRANSLATION / "fresh.py", tmp_path / "new" / "model.onnx", tmp_path / "old" / "fresh.npz"
    assert json.loads(run("uv:gate", *map(str, files)))["wrong"] == 0
    if (year, file) == (2024, "pipeline.z"):
        assert "scikit-learn 1.5.2 and xgboost 2.1.1" in (tmp_path / "new" / "certificate.json").read_text()
        assert stack.json("translate", model)["id"] == translation
        stack.polyshare("verify", str(tmp_path / "new"))


@pytest.mark.slow
def test_a_version_that_cannot_be_installed_is_named(stack: Machine, tmp_path: Path) -> None:
    (tmp_path / "model.pkl").write_bytes(pickle.dumps(["sklearn.svm", {"_sklearn_version": "0.22.1"}]))
    client = stack.client()
    model = client.import_model(tmp_path / "model.pkl").id
    *_, last = client.follow(client.translate(model).id)
    assert "was saved with scikit-learn 0.22.1" in str(last.reason)
    (tmp_path / "requirements.txt").write_text("scikit-learn==0.22.1")
    with pytest.raises(Invalid, match=r"requirements\.txt can't be installed: .*0\.22\.1"):
        client.translate(model, requirements=tmp_path / "requirements.txt")


@pytest.mark.exhaustive
@pytest.mark.parametrize("version", ["1.5.2", "1.3.2"])
def test_a_trained_pickle_is_translated_with_its_packages(stack: Machine, tmp_path: Path, version: str) -> None:
    (tmp_path / "train.py").write_text(TRAIN)
    (tmp_path / "requirements.txt").write_text(f"scikit-learn=={version}")
    client = stack.client()
    model = client.add_model(dataset=client.add_dataset(tmp_path).id, image="uv:sklearn", source=tmp_path).id
    list(client.follow(model))
    *_, last = client.follow(client.translate(model).id)
    assert last.state == "translated", last.reason
    assert client.certificate(last.id).model.framework_version == version
