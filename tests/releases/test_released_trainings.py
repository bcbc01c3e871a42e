"""Trainings of earlier releases repeat, although their rules chose other files of the working folder."""

import json

import pytest

from harness.machines import releases
from harness.machines.machine import Machine
from harness.paths import ROOT
from harness.samples.folders import write
from polyshare.runner.jobs import contract
from polyshare.runner.sandbox import sources
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Prepared

pytestmark = pytest.mark.slow
LIBRARY = "shared/polyshare"
ESTIMATOR = """
import json, os, joblib, pandas
from sklearn.linear_model import Ridge
from sklearn.preprocessing import StandardScaler
rows = pandas.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/rows.csv")
scaler = StandardScaler().fit(rows[["a", "b"]])
model = Ridge().fit(scaler.transform(rows[["a", "b"]]), rows.y)
for epoch in range(3): joblib.dump(dict(model=model, epoch=epoch), f"epoch{epoch}.pkl")
joblib.dump(scaler, "scaler.pkl"); rows.to_csv("rows.csv"); open("threshold.txt", "w").write("0.2")
json.dump(dict(r2=0.9), open("metrics.json", "w")); json.dump(dict(alpha=1), open("config.json", "w"))
"""


@pytest.mark.in_ci("8")
@pytest.mark.parametrize("number", [6, 7, 8], ids=str)
def test_training_of_a_release_repeats_with_its_reports_and_spare_checkpoints(number, tmp_path):
    rows = "a,b,y\n" + "".join(f"{i},{i * i % 7},{i + i % 3}\n" for i in range(80))
    write(tmp_path, {"code/train.py": ESTIMATOR, "rows.csv": rows})
    old = Machine(tmp_path, **releases.environ(releases.RELEASES[number]))
    new = Machine(tmp_path)
    try:
        old.up()
        dataset = old.json("dataset", "add", "rows.csv")["id"]
        options = "--image=uv:sklearn", "--source=code", "--no-translate", "--follow"
        model = old.json("model", "add", "--dataset", dataset, *options)["id"]
        old.supervisor().terminate()
        old.wait_until_dead()
        new.up()
        found = new.json("reproduce", model)["found"]
    finally:
        new.discard()
    assert found["outcome"] == "MATCH"
    assert "contract" not in found["differs"]  # each release has spelled its revision in another way
    assert {"metrics.json", "config.json", "polyshare-observed/models.json"} <= found["files"].keys()
    assert ("epoch0.pkl" in found["files"]) == (number == 6)


@pytest.mark.parametrize(
    ("release", "revision", "expected"), [("0.6.0", 4, "0.7.0"), ("0.7.0", 5, "current"), ("0.8.0", 7, "current")]
)
def test_each_revision_gets_its_own_observer(tmp_path, release, revision, expected):
    (reference,) = (one for one in json.loads(sources.RELEASED.read_bytes())[release] if one.startswith("uv:sklearn@"))
    job = contract.JobFolders(tmp_path)
    job.make()
    job.code.mkdir()
    (job.code / "train.py").touch()
    prepared = Prepared(reference)
    contract.training(prepared, job, contract.Invocation(revision=revision), [], Limits(), tmp_path / "log")
    library, file = ROOT, "toolkit/observer/notes.py"
    if expected != "current":
        library, file = releases.checkout(releases.RELEASES[7]), "observer/notes.py"
    assert (tmp_path / "launcher/library/polyshare" / file).read_text() == (library / LIBRARY / file).read_text()
