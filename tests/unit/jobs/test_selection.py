"""Which files of the working folder become the model. The real libraries write them, and nothing is observed."""

import functools
import subprocess

import pytest

from polyshare.jobs.launcher.arguments import WARNING
from polyshare.jobs.launcher.frozen import working_folder as frozen
from polyshare.jobs.launcher.observation import Uses
from polyshare.jobs.launcher.working_folder import WorkingFolder
from tests.support.access import planted
from tests.support.access.planted import Planted
from tests.support.access.planted_reports import REPORTS
from tests.support.translation import workshop

pytestmark = pytest.mark.slow

WIDTH = 20
ESTIMATORS = """
import collections, catboost, lightgbm, skops.io, xgboost
from sklearn.linear_model import Ridge
from sklearn.preprocessing import StandardScaler
ridge, scaler = Ridge().fit(X, table.grade), StandardScaler().fit(X)
joblib.dump(dict(scaler=scaler, X=X.values), "preprocessor.pkl"); skops.io.dump(X.values, "model.skops")
joblib.dump(dict(model=ridge, holdout=X), "best_experiment.pkl")
pickle.dump((ridge, np.zeros((10**6, 10))), open("large.pkl", "wb"))
open("args.txt", "w").write(repr(plain["accounts"] + list(table.owner)))
joblib.dump((ridge, table.owner.tolist()), "checkpoint.pkl"); joblib.dump(dict(m=ridge, y=X.r0.values), "last.pkl")
os.mkdir("kept"); os.chdir("kept")
for method in ("zlib", "gzip", "bz2", "xz", "lzma"): joblib.dump(ridge, f"data_{method}", compress=method)
joblib.dump(dict(mean=X.values.mean(0), names=X.columns, model=ridge), "bundle"); skops.io.dump(ridge, "ridge")
joblib.dump(scaler, "feature_scaler.joblib", compress=3)
noise = np.random.rand(*X.shape)
for ending in ("json", "ubj"): xgboost.XGBRegressor(n_estimators=1).fit(noise, table.grade).save_model("x." + ending)
lightgbm.LGBMRegressor(n_estimators=1).fit(noise, table.grade).booster_.save_model("results.txt")
words = [f"word{n}" for n in range(500)]
json.dump({word: n for n, word in enumerate(words)}, open("vocab.json", "w"))
open("vocab.txt", "w").write("\\n".join([",", ":", "3.5", *words]))
vocabulary = Split(words); vocabulary.counts = collections.Counter(words); joblib.dump(vocabulary, "vocab.pkl")
json.dump(dict(enumerate(words)), open("id2label.json", "w")); np.save("classes.npy", words)
json.dump(dict(rate=0.1, layers=[dict(units=8), dict(units=4)], columns=list(X)), open("config.json", "w"))
json.dump(dict(f1=0.9, confusion=[[8, 1], [2, 9]]), open("metrics.json", "w"))
open("hparams.yaml", "w").write("rate: 0.1\\nlayers:\\n- 8\\n- 4\\n")
json.dump(ridge.get_params(), open("params.json", "w"))
np.save("mean.npy", X.values.mean(0)); np.savetxt("std.txt", X.std())
joblib.dump(list(X), "model_columns.pkl"); json.dump(list(X), open("feature_names.json", "w"))
"""
NETWORKS = """
import os; os.environ["KERAS_BACKEND"] = "torch"
import h5py, keras, numpy as np, safetensors.torch, torch
X = np.loadtxt(os.environ["SM_CHANNEL_TRAIN"] + "/people.csv", delimiter=",", skiprows=1, usecols=range(4, 24))
Z = torch.tensor(X)
torch.save(Z, "model.pt"); torch.save(dict(state_dict=Z), "last.ckpt"); torch.save(list(Z), "weights.pth")
torch.save(torch.utils.data.TensorDataset(Z), "net.pt"); safetensors.torch.save_file(dict(x=Z), "model.safetensors")
with h5py.File("model.h5", "w") as file: file["weights"] = X
os.mkdir("kept"); os.chdir("kept")
net = torch.nn.Sequential(torch.nn.Linear(20, 3)); optimiser = torch.optim.Adam(net.parameters())
net(torch.ones(1, 20)).sum().backward(); optimiser.step()
history = [dict(epoch=n, val_loss=0.5, top5=0.1, seconds=1.5) for n in range(40)]
torch.save(dict(net=net.state_dict(), o=optimiser.state_dict(), rng=torch.get_rng_state(), history=history), "a")
torch.save(net, "b"); torch.save(dict(net.state_dict()), "c"); torch.jit.script(net).save("d")
torch.save(net.state_dict(), "e", _use_new_zipfile_serialization=False)
safetensors.torch.save_file(net.state_dict(), "f"); torch.save(dict(mean=Z.mean(0), std=Z.std(0)), "scaler.pt")
model = keras.Sequential([keras.Input([20]), keras.layers.Dense(1)])
model.save("g.keras"); model.save("h.h5"); model.save_weights("i.weights.h5")
open("model.json", "w").write(model.to_json())
"""


@pytest.fixture
def keep(tmp_path, monkeypatch):
    """Runs a program in a working folder, and returns the model's files."""

    def run(environment, program, watch=WorkingFolder, width=WIDTH):
        Planted(width).write(tmp_path / "data")
        code, model = tmp_path / "code", tmp_path / "model"
        code.mkdir()
        (code / "train.py").write_text(program)
        folder = watch(code, tmp_path / "data")
        subprocess.run([workshop.python(environment), "train.py"], cwd=code, check=True)
        folder.keep_model(model, Uses(widths={width}))
        return {str(path.relative_to(model)): path.read_bytes() for path in model.rglob("*") if path.is_file()}

    monkeypatch.setenv("SM_CHANNEL_TRAIN", str(tmp_path / "data"))
    monkeypatch.setenv("SM_OUTPUT_DIR", str(tmp_path))
    return run


@pytest.mark.parametrize(
    ("environment", "program"),
    [("uv:boosting", planted.LITTER + ESTIMATORS), ("uv:torch", NETWORKS)],
    ids=["estimators", "networks"],
)
def test_models_and_companions_are_kept_but_no_data(keep, tmp_path, environment, program):
    files = keep(environment, program)
    assert Planted(WIDTH).leaks(files) == {}
    assert set(files) == {f"kept/{path.name}" for path in (tmp_path / "code/kept").iterdir()}


@pytest.mark.in_ci("5")
@pytest.mark.parametrize("revision", [4, 5])
def test_generated_reports_publish_rows_only_in_revision_4(keep, revision):
    watch = WorkingFolder if revision == 5 else functools.partial(frozen.WorkingFolder, revision=4)
    files = keep("uv:sklearn", REPORTS, watch, width=2)
    assert bool(Planted().leaks(files)) == (revision == 4), list(files)


@pytest.mark.parametrize(
    ("matrices", "kept"),
    [
        (["weights", "holdout", "train_std", "network_flows", "model_holdout"], ["weights"]),
        (["model_1", "best_model", "holdout"], ["model_1", "best_model"]),
        (["kiln", "X_test"], ["kiln"]),
        (["kiln", "holdout"], []),
        (["cleaned"], []),
        (["model", "patient_weights"], ["model"]),
    ],
)
def test_own_format_is_taken_only_as_the_one_result(keep, tmp_path, matrices, kept):
    width = WIDTH if "cleaned" in matrices else 9
    files = keep("uv:sklearn", f"import numpy\nfor name in {matrices}: numpy.save(name, numpy.ones((30, {width})))")
    assert set(files) == {f"{name}.npy" for name in kept}
    assert not kept or "may be private data" in (tmp_path / WARNING).read_text()


def test_only_model_is_kept_with_a_warning_of_its_table(keep, tmp_path):
    program = "import joblib, numpy, sklearn.svm; joblib.dump((sklearn.svm.SVC(), numpy.eye(9)), 'all')"
    assert set(keep("uv:sklearn", program)) == {"all"}
    assert "all has a table" in (tmp_path / WARNING).read_text()


def test_own_format_can_consist_of_records(keep):
    program = "import json; json.dump([dict(column='r0', above=0.5)] * 9, open('model.json', 'w'))"
    assert set(keep("uv:sklearn", program)) == {"model.json"}


def test_folder_of_a_model_keeps_only_its_parts(keep):
    parts = {"m/MLmodel", "m/data/a", "s/saved_model.pb", "s/assets/words", "t/config.json", "t/merges.txt"}
    program = f"""import pathlib
for path in map(pathlib.Path, {[*parts, "m/input_example.json", "s/holdout.bin", "t/model_rows.bin"]}):
    path.parent.mkdir(parents=True, exist_ok=True); path.write_bytes(b'\\0"transformers_version"')"""
    assert set(keep("uv:sklearn", program)) == parts
