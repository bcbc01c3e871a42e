"""Typed values, cards and unusual metrics, from the command line to a training and back."""

from __future__ import annotations

import json
import time
from pathlib import Path

import pytest

from harness.machines.machine import Machine, s3
from harness.waiting import wait_until

pytestmark = pytest.mark.slow

CARD = "---\nlicense: mit\ntags: [tabular, post]\n---\n# Parcels\n"
PROGRAM = """
import json, os
print("parameters", os.environ["SM_HPS"])
for loss in (0.5, float("nan")):
    print(json.dumps({"loss": loss}))
open("/opt/ml/model/m", "w").write("1")
open("/opt/ml/output/metrics.json", "w").write(json.dumps({"validation": {"accuracy": 0.95}, "loss": loss}))
"""


def test_card_and_options_of_a_dataset(stack: Machine, tmp_path: Path) -> None:
    for name in ("README.md", "a.csv.gz", "b.PARQUET"):
        (tmp_path / name).write_text(CARD, "utf-8-sig")
    added = stack.json("dataset", "add", str(tmp_path), "--meta", "release=1.10", "--meta", "owner = Ana")["id"]
    (found,) = stack.json("list", "--where", "owner==Ana", "--where", "tags=post", "--show", "release")["assets"]
    assert found["fields"] == {"owner": "Ana", "tags": "tabular, post", "release": "1.10"}
    croissant = json.loads(stack.polyshare("export", added, "--as", "croissant").stdout)
    assert (croissant["license"], croissant["keywords"]) == ("mit", ["tabular", "post"])
    types = [file["encodingFormat"] for file in croissant["distribution"]]
    assert types == ["text/markdown", "application/gzip", "application/x-parquet"]
    (grant,) = stack.json("share", added, "acme", "--until", "2w")["grants"]
    assert grant["expires"] == pytest.approx(time.time() + 14 * 86_400, abs=300)
    refused = stack.polyshare("dataset", "add", str(tmp_path / "a.csv.gz"), "--split", "0.2", expect=1)
    assert "choose its validation rows themselves" in refused.stderr


def test_card_is_found_in_a_pack(stack: Machine) -> None:
    with stack.client() as client:
        key = client.inbox_credentials()
        inbox = s3(key)
        files = {f"{number}.txt": str(number) for number in range(110)} | {"README.md": CARD, "dataset.json": "{}"}
        for path, text in files.items():
            inbox.put_object(Bucket=key.bucket, Key=f"{key.prefix}packed-card/{path}", Body=text.encode("utf-8-sig"))
        wait_until(lambda: client.list(name="packed-card", where=["licence=mit"]).assets, 120)


def test_parameters_and_metrics_of_a_training(stack: Machine, tmp_path: Path) -> None:
    (tmp_path / "train.py").write_text(PROGRAM)
    options = ["--dataset", stack.json("dataset", "add", str(tmp_path))["id"], "--source", str(tmp_path)]
    options += [f"--param={pair}" for pair in ("a=None", "b=False", "c=.5", "d=1.10", "e=007", "f=[8,4]")]
    options += ["--image", "uv:sklearn", "--memory", "1Gi", "--time", "30min", "--no-translate", "--follow"]
    assert "1.10 is read as the number 1.1" in stack.polyshare("model", "add", "--name", "typed", *options).stderr
    log = stack.json("logs", "local/typed")["log"]
    assert '{"a": null, "b": false, "c": 0.5, "d": 1.1, "e": "007", "f": "[8,4]"}' in log
    assert stack.json("logs", "local/typed", "--metrics") == [{"loss": 0.5}, {"loss": "nan"}]
    status = stack.json("status", "local/typed")
    assert (status["metrics"], status["non_finite_metrics"]) == ({}, {"loss": "nan"})
    assert "0.95 (validation)" in stack.polyshare("list", "--where", "accuracy>0.9", "--where", "f=[8,4]").stdout
    with stack.client() as client:
        client.add_model(like="local/typed", parameters={"f": (2, 1)}, translate=False)
        assert [one.fields for one in client.list(where=["f=(2,1)"]).assets] == [{"f": "[2, 1]"}]
