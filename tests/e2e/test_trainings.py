"""Trainings on a running stack: a base model, cancelling, and repeating one with other parameters."""

from __future__ import annotations

import subprocess
import time
from pathlib import Path

import pytest

from polyshare.errors import Unavailable
from tests.support.machine import Machine, wait_until
from tests.support.parcels import parcels, text, write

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


@pytest.mark.parametrize("more_files", [0, 100], ids=["single files", "packs"])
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
    model = stack.json(*command, "--param", "seconds=600")["id"]
    wait_until(lambda: "started" in stack.json("status", model)["log_tail"], 60)
    with stack.client() as client, pytest.raises(Unavailable, match="still running after 1 seconds"):
        list(client.follow(model, seconds=1))
    begun = time.monotonic()
    stack.polyshare("cancel", model)
    status = stack.json("status", model, expect=1)
    assert (status["state"], status["reason"]) == ("failed", "cancelled by me")
    other = stack.json(*command)["id"]
    assert stack.json("status", other, "--follow")["state"] == "trained"
    assert time.monotonic() - begun < 30
    wait_until(lambda: not list((stack.layout.runner / "running").iterdir()), 5)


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
