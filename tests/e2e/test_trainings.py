"""Trainings on a running stack: a base model, cancelling, and repeating one with other parameters."""

from __future__ import annotations

import subprocess
import time
from pathlib import Path

import pytest

from harness.machines.machine import Machine
from harness.samples.parcels import parcels, text, write
from harness.waiting import wait_until
from polyshare.errors import Unavailable
from polyshare.stack.embedded.up import running_trainings

pytestmark = pytest.mark.slow
CODE = """
import json, os, time
found = {name: sorted(os.listdir(f"/opt/ml/input/data/{name}")) for name in json.loads(os.environ["SM_CHANNELS"])}
json.dump(found | {"rate": json.loads(os.environ["SM_HPS"]).get("rate")}, open("/opt/ml/model/seen.json", "w"))
print("started", flush=True)
time.sleep(json.loads(os.environ["SM_HPS"]).get("seconds", 0))
"""


@pytest.fixture
def code(tmp_path: Path) -> str:
    (tmp_path / "code").mkdir()
    (tmp_path / "code" / "train.py").write_text(CODE)
    (tmp_path / "code" / "weights.bin").write_bytes(bytes(17 * 1024 * 1024))  # in two parts
    return str(tmp_path / "code")


@pytest.fixture
def dataset(stack: Machine, tmp_path: Path) -> str:
    (tmp_path / "rows.csv").write_text("a,b\n1,2\n")
    return str(stack.json("dataset", "add", str(tmp_path / "rows.csv"))["id"])


def seen(stack: Machine, model: str, folder: Path) -> str:
    assert stack.json("status", model, "--follow")["state"] == "trained"
    stack.polyshare("fetch", model, "-o", str(folder))
    return (folder / "seen.json").read_text()


def test_training_starts_from_a_registered_model_and_is_repeated(
    stack: Machine, dataset: str, code: str, tmp_path: Path
) -> None:
    common = ("--image", "uv:sklearn", "--source", code, "--no-translate")
    base = stack.json("model", "add", "--input", f"train={dataset}", *common)["id"]
    assert seen(stack, base, tmp_path / "base") == '{"train": ["rows.csv"], "rate": null}'
    inputs = ("--input", f"train={dataset}", "--input", f"base={base}")
    tuned = stack.json("model", "add", *inputs, *common, "--name", "tuned", "--cpus", "1")["id"]
    assert seen(stack, tuned, tmp_path / "tuned") == '{"train": ["rows.csv"], "base": ["seen.json"], "rate": null}'
    assert f"model {base}" in stack.polyshare("verify", str(tmp_path / "tuned")).stdout
    assert f"base: model {base}" in stack.polyshare("lineage", "local/tuned").stdout
    again = stack.json("model", "add", "--like", "local/tuned", "--param", "rate=0.1", "--no-translate")
    assert (again["name"], again["version"]) == ("tuned", 2)
    assert seen(stack, again["id"], tmp_path / "again").endswith('"base": ["seen.json"], "rate": 0.1}')


@pytest.mark.parametrize(
    "more_files", [pytest.param(0, marks=pytest.mark.exhaustive), 100], ids=["single files", "packs"]
)
def test_new_test_set_replaces_the_old_one_and_unused_files_are_named(
    stack: Machine, tmp_path: Path, more_files: int
) -> None:
    files = {"a.csv": "", "train/a.csv": text(parcels()), "test/old.csv": text(parcels(50, seed=1))}
    files |= {f"notes/{number}.md": "" for number in range(more_files)}
    dataset = stack.json("dataset", "add", str(write(tmp_path / "data", files)))["id"]
    new = stack.json("dataset", "add", str(write(tmp_path / "new", {"new.csv": text(parcels(20, seed=2))})))["id"]
    add = ("model", "add", "--no-translate")
    first = stack.json(*add, "--dataset", dataset, "--image", "uv:sklearn")["id"]
    tested = stack.json(*add, "--like", first, "--input", f"test={new}", "--follow")["id"]
    shown = stack.polyshare("show", tested).stdout
    assert "train: a.csv; test: test/new.csv\n" in shown
    assert "a.csv, replaced by the same path in train/" in shown


def test_log_is_followed_and_models_are_compared(stack: Machine, dataset: str, tmp_path: Path) -> None:
    (tmp_path / "train.py").write_text(
        "import json, time\nfor i in range(40):\n    print('epoch', i, 'x' * 700, flush=True)\n    time.sleep(0.15)\n"
        "open('/opt/ml/model/m', 'w').write('1')\nopen('/opt/ml/output/metrics.json', 'w').write('{\"loss\": 0.5}')\n"
    )
    command = ("model", "add", "--dataset", dataset, "--image", "uv:sklearn", "--no-translate")
    model = stack.json(*command, "--source", str(tmp_path / "train.py"), "--param", "rate=1")["id"]
    followed = stack.polyshare("logs", model, "--follow").stdout
    epochs = [int(line.split()[1]) for line in followed.splitlines() if line.startswith("epoch")]
    assert epochs == list(range(40))
    assert stack.polyshare("logs", model).stdout == followed
    again = stack.json("model", "add", "--like", model, "--param", "rate=2", "--no-translate")["id"]
    stack.json("status", again, "--follow")
    shown = stack.polyshare("compare", model, again).stdout.splitlines()
    assert [line.split() for line in shown if line.startswith("parameter")] == [["parameter", "rate", "1", "2"]]
    assert stack.json("compare", model, again)[model]["metric loss"] == 0.5


def test_cancelled_training_ends_within_seconds(stack: Machine, dataset: str, code: str) -> None:
    command = ("model", "add", "--dataset", dataset, "--image", "uv:sklearn", "--source", code)
    command += ("--name=cancelled", "--no-translate")
    stack.json(*command, "--follow")
    model = stack.json(*command, "--param", "seconds=600")["id"]
    wait_until(lambda: "started" in stack.json("status", model)["log_tail"], 60)
    for shows in ("status", "logs"):
        assert "the newer local/cancelled@2 is running" in stack.polyshare(shows, "local/cancelled").stderr
    with stack.client() as client, pytest.raises(Unavailable, match="still running after 1 seconds"):
        list(client.follow(model, seconds=1))
    begun = time.monotonic()
    stack.polyshare("cancel", model)
    status = stack.json("status", model, expect=1)
    assert (status["state"], status["reason"].partition(". ")[0]) == ("failed", "cancelled by me")
    assert stack.polyshare("status", model, expect=1).stdout.startswith("local/cancelled@2  model  cancelled\n")
    other = stack.json(*command)["id"]
    assert stack.json("status", other, "--follow")["state"] == "trained"
    assert time.monotonic() - begun < 30
    wait_until(lambda: not list((stack.layout.runner / "running").iterdir()), 5)


@pytest.mark.exhaustive
def test_training_is_reproduced_and_a_random_one_is_not(
    stack: Machine, code: str, dataset: str, tmp_path: Path
) -> None:
    options = ["--dataset", dataset, "--image", "uv:sklearn", "--no-translate"]
    key = str(tmp_path / "key")
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
    same = stack.json("model", "add", *options, "--source", code, "--param", "trees=3", "--sign", key)["id"]
    (tmp_path / "random").mkdir()
    (tmp_path / "random" / "train.py").write_text(
        """import os
for step, data in (2, b"same"), (10, os.urandom(9)), (9, os.urandom(9)):
    open(f"/opt/ml/model/checkpoint-{step}", "wb").write(data)
"""
    )
    other = stack.json("model", "add", *options, "--source", str(tmp_path / "random"))["id"]
    for model in (same, other):
        assert stack.json("status", model, "--follow")["state"] == "trained"
    found = stack.json("reproduce", same)["found"]
    assert (found["outcome"], found["files"]) == ("MATCH", {"seen.json": True})
    again = stack.json("model", "add", "--like", same, "--param", "trees=4", "--sign", key, "--no-translate")["id"]
    for signed in (same, again):
        assert stack.json("status", signed, "--follow")["state"] == "trained"
        stack.polyshare("fetch", signed, "-o", str(tmp_path / signed))
        claims = stack.json("verify", str(tmp_path / signed))["claims"]
        assert [claim["outcome"] for claim in claims if claim["name"] == "signed"] == ["proven"]
    found = stack.json("reproduce", other, expect=1)["found"]
    assert (found["outcome"], found["first_checkpoint"]) == ("MISMATCH", "checkpoint-9")
    assert "not a trained model" in stack.polyshare("reproduce", dataset, expect=1).stderr


COUNTER = """
import argparse, pathlib, signal, sys, time
parser = argparse.ArgumentParser()
parser.add_argument("--wait", type=int)
state = pathlib.Path("/opt/ml/checkpoints/count")
count = int(state.read_text()) + 1 if state.exists() else 1
signal.signal(signal.SIGTERM, lambda *_: (state.write_text(str(count)), sys.exit(0)))
print("count", count)
pathlib.Path("/opt/ml/model/count").write_text(str(count))
time.sleep(parser.parse_args().wait)
"""


def test_a_cancelled_training_is_fetched_tried_resumed_and_reproduced(stack, dataset, tmp_path):
    (tmp_path / "train.py").write_text(COUNTER)
    with stack.client() as client:
        options = {"dataset": dataset, "image": "uv:sklearn", "source": tmp_path / "train.py", "translate": False}
        first = client.add_model(**options, name="counter", parameters={"wait": 600}).id
        wait_until(lambda: "count 1" in client.status(first).log_tail, 60)
        client.cancel(first)
        assert f"--resume {first}" in client.status(first).reason
        list(client.follow(first))
        client.fetch(first, tmp_path / "report", part="report")
        assert (tmp_path / "report/saved/checkpoints/count").read_text() == "1"
        assert client.log(first).endswith("count 1\n")

        resume = ("model", "add", "--resume", first, "--param", "wait=0", "--no-translate")
        tried = stack.polyshare(*resume, "--trial", "-o", str(tmp_path / "trial"))
        assert "python train.py --wait 0\ncount 2\n" in tried.stderr
        assert (tmp_path / "trial/model/count").read_text() == "2"

        second = stack.json(*resume)
        assert second["version"] == 2, "the trial registered nothing"
        list(client.follow(second["id"]))
        client.fetch(second["id"], tmp_path / "model")
    assert (tmp_path / "model/count").read_text() == "2"
    assert "resumed from: model local/counter@1" in stack.polyshare("lineage", second["id"]).stdout
    assert "VERIFIED" in stack.polyshare("verify", str(tmp_path / "model")).stdout
    assert stack.json("reproduce", second["id"])["found"]["outcome"] == "MATCH"


def test_a_failed_trial_leaves_its_files_and_no_asset(stack, dataset, tmp_path):
    (tmp_path / "train.py").write_text("open('/opt/ml/output/data/plot', 'w').write('1')\nraise SystemExit('too late')")
    command = ("model", "add", "--trial", "--dataset", dataset, "--image", "uv:sklearn", "--name", "only-tried")
    command += ("--source", str(tmp_path / "train.py"), "-o", str(tmp_path / "out"))
    assert "too late" in stack.json(*command, expect=1)["reason"]
    assert (tmp_path / "out/output/plot").read_text() == "1"
    assert "not an empty folder" in stack.polyshare(*command, expect=1).stderr
    with stack.client() as client:
        assert not client.list(name="only-tried").assets


PLAIN = """
import glob, json, os, time, joblib
from sklearn.linear_model import SGDRegressor
os.makedirs("checkpoints", exist_ok=True)
done = len(glob.glob("checkpoints/*"))
model = joblib.load(f"checkpoints/epoch{done}.joblib") if done else SGDRegressor()
for epoch in done + 1, done + 2:
    joblib.dump(model.partial_fit([[1], [2]], [2, 4]), f"checkpoints/epoch{epoch}.joblib")
    print(("x" * 999 + "\\n") * (0 if done else 1500) + json.dumps({"epoch": epoch, "loss": 1 / epoch}))
time.sleep(0 if done else 600)
"""


@pytest.mark.exhaustive
def test_a_plain_script_keeps_its_checkpoints_and_its_whole_curve(stack, dataset, tmp_path):
    (tmp_path / "train.py").write_text(PLAIN)
    with stack.client() as client:
        options = {"dataset": dataset, "image": "uv:sklearn", "source": tmp_path / "train.py", "translate": False}
        first = client.add_model(**options, name="plain-script").id
        wait_until(lambda: len(client.metrics(first)) == 2, 180)
        assert "local/plain-script@1" in running_trainings(stack.layout)
        client.cancel(first)
        list(client.follow(first))
        stack.polyshare("fetch", first, "--part", "report", "-o", str(tmp_path / "report"))
        assert (tmp_path / "report/work/checkpoints/epoch2.joblib").is_file()

        assert '{"epoch": 4' in stack.polyshare("model", "add", "--resume", first, "--follow").stdout
        second = client.document("local/plain-script@2")
        assert second.request.request["translate"] is False
        assert [step["epoch"] for step in stack.json("logs", second.id, "--metrics")] == [1, 2, 3, 4]
        assert [file.path for file in client.files(second.id) if "epoch" in file.path] == ["checkpoints/epoch4.joblib"]
        *_, translated = client.follow(client.translate(second.id, file="checkpoints/epoch3.joblib").id)
        assert translated.state == "translated", translated.reason
    assert "work files of 1 version" in stack.polyshare("prune", "local/plain-script", "--work", "--yes").stdout
    assert (
        "was pruned" in stack.polyshare("translate", second.id, "--file", "checkpoints/epoch1.joblib", expect=1).stderr
    )
    assert stack.json("reproduce", second.id)["found"]["outcome"] == "MATCH"
