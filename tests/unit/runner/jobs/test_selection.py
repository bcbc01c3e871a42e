"""Which files of the working folder become the model. The real libraries write them, and nothing is observed."""

import json
import subprocess

import pytest

from harness.access import planted
from harness.access.planted import Planted
from harness.access.planted_reports import REPORTS
from harness.translation import workshop
from polyshare.runner.jobs.launcher.observation import Uses
from polyshare.runner.jobs.launcher.plan import UNRECOGNISED
from polyshare.runner.jobs.launcher.working_folder import WorkingFolder

pytestmark = pytest.mark.slow

WIDTH = 20
ESTIMATORS = """
import catboost, lightgbm, skops.io, xgboost
from sklearn.linear_model import Ridge
from sklearn.preprocessing import StandardScaler
ridge, scaler = Ridge().fit(X, table.grade), StandardScaler().fit(X)
joblib.dump(dict(scaler=scaler, X=X.values), "preprocessor.pkl"); skops.io.dump(X.values, "model.skops")
open("args.txt", "w").write(repr(plain["accounts"] + list(table.owner)))
json.dump(["low", "high"], open("vocab.json", "w")); json.dump(dict(rate=0.1), open("config.json", "w"))
json.dump(dict(f1=0.9), open("metrics.json", "w")); np.save("mean.npy", X.values.mean(0))
json.dump(dict(class_name="a", config={}, worst=list(table.owner)), open("layout.json", "w"))
os.mkdir("kept"); os.chdir("kept")
for method in ("zlib", "gzip", "bz2", "xz", "lzma"): joblib.dump(ridge, f"data_{method}", compress=method)
joblib.dump(dict(mean=X.values.mean(0), names=X.columns, model=ridge), "bundle"); skops.io.dump(ridge, "ridge")
joblib.dump(scaler, "feature_scaler.joblib", compress=3)
noise = np.random.rand(*X.shape)
for ending in ("json", "ubj"): xgboost.XGBRegressor(n_estimators=1).fit(noise, table.grade).save_model("x." + ending)
lightgbm.LGBMRegressor(n_estimators=1).fit(noise, table.grade).booster_.save_model("results.txt")
pickle.dump((ridge, np.zeros((10**6, 10))), open("large.pkl", "wb"))
circle = [ridge]; circle.append(circle); pickle.dump(circle, open("train.log", "wb"))
joblib.dump(dict(scaler=scaler, columns=list(X)), "predictions.csv")
"""
NETWORKS = """
import os; os.environ["KERAS_BACKEND"] = "torch"
import h5py, keras, numpy as np, safetensors.torch, torch
X = np.loadtxt(os.environ["SM_CHANNEL_TRAIN"] + "/people.csv", delimiter=",", skiprows=1, usecols=range(4, 24))
Z = torch.tensor(X)
torch.save(Z, "model.pt"); torch.save(dict(state_dict=Z), "last.ckpt"); torch.save(list(Z), "weights.pth")
torch.save(torch.utils.data.TensorDataset(Z), "net.pt"); safetensors.torch.save_file(dict(x=Z), "model.safetensors")
torch.save({"layer.weight": Z}, "best.pt")
with h5py.File("model.h5", "w") as file: file["weights"] = X
os.mkdir("kept"); os.chdir("kept")
net = torch.nn.Sequential(torch.nn.Linear(20, 3)); optimiser = torch.optim.Adam(net.parameters())
net(torch.ones(1, 20)).sum().backward(); optimiser.step()
history = [dict(epoch=n, val_loss=0.5, top5=0.1, seconds=1.5) for n in range(40)]
torch.save(dict(net=net.state_dict(), o=optimiser.state_dict(), rng=torch.get_rng_state(), history=history), "a")
torch.save(net, "b"); torch.jit.script(net).save("d")
torch.save(net.state_dict(), "e", _use_new_zipfile_serialization=False)
model = keras.Sequential([keras.Input([20]), keras.layers.Dense(1)])
model.save("g.keras"); model.save("h.h5"); model.save_weights("i.weights.h5")
open("model.json", "w").write(model.to_json())
"""


@pytest.fixture
def keep(tmp_path, monkeypatch):
    """Runs a program in a working folder, and returns the model's files."""

    def run(environment, program, width=WIDTH):
        Planted(width).write(tmp_path / "data")
        code, model = tmp_path / "code", tmp_path / "model"
        code.mkdir()
        model.mkdir()
        (code / "train.py").write_text(program)
        folder = WorkingFolder(code, tmp_path / "data")
        subprocess.run([workshop.python(environment), "train.py"], cwd=code, check=True)
        folder.keep_model(model, Uses())
        folder.finish_model(model)
        return {str(path.relative_to(model)): path.read_bytes() for path in model.rglob("*") if path.is_file()}

    monkeypatch.setenv("SM_CHANNEL_TRAIN", str(tmp_path / "data"))
    monkeypatch.setenv("SM_OUTPUT_DIR", str(tmp_path))
    return run


@pytest.mark.parametrize(
    ("environment", "program"),
    [("uv:boosting", planted.LITTER + ESTIMATORS), ("uv:torch", NETWORKS)],
    ids=["estimators", "networks"],
)
def test_models_and_transformers_are_kept_but_nothing_else(keep, tmp_path, environment, program):
    files = keep(environment, program)
    assert Planted(WIDTH).leaks(files) == {}
    assert set(files) == {f"kept/{path.name}" for path in (tmp_path / "code/kept").iterdir()}


def test_no_report_joins_the_model(keep):
    assert set(keep("uv:sklearn", REPORTS, width=2)) == {"model.joblib"}


def test_forecasters_of_several_steps_all_stay_in_the_model(keep, tmp_path):
    program = """import joblib, numpy
for step in (1, 2, 3): joblib.dump(dict(step=step, coefficients=numpy.ones(2)), f"model_step{step}.joblib")"""
    names = [f"model_step{step}.joblib" for step in (1, 2, 3)]
    assert sorted(keep("uv:sklearn", program)) == names
    assert json.loads((tmp_path / UNRECOGNISED).read_text()) == names


def test_external_data_of_onnx_can_have_a_long_name(keep):
    name = "é" * 70
    program = f"""import numpy, onnx
weights = onnx.numpy_helper.from_array(numpy.ones(9), "weights")
model = onnx.helper.make_model(onnx.helper.make_graph([], "graph", [], [], [weights]))
onnx.save(model, "net", save_as_external_data=True, location="{name}", size_threshold=0); numpy.save("rows", 1)"""
    assert set(keep("uv:gate", program)) == {"net", name}


def test_folder_of_a_model_keeps_only_its_parts(keep):
    parts = {"m/MLmodel", "m/data/a", "s/saved_model.pb", "s/assets/words", "t/config.json", "t/merges.txt"}
    program = f"""import pathlib
for path in map(pathlib.Path, {[*parts, "m/input_example.json", "s/holdout.bin", "t/model_rows.bin"]}):
    path.parent.mkdir(parents=True, exist_ok=True); path.write_bytes(b'\\0')
pathlib.Path("t/config.json").write_text('{{"labels": "%s", "transformers_version": "5"}}' % ("a" * 300_000))"""
    assert set(keep("uv:sklearn", program)) == parts
