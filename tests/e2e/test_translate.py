"""Translation on a running stack: it starts after training, and a failure does not affect the model."""

from __future__ import annotations

import json
import shutil
import sys
from pathlib import Path
from typing import Any

import pandas as pd
import pytest

from harness.machines.machine import Machine
from harness.paths import TRANSLATION
from harness.waiting import wait_until

_NOT_LINUX = """
import sys, sysconfig, polyshare.cli
sysconfig.get_config_vars()  # they are found by the true platform
sys.platform = "other"
sys.exit(polyshare.cli.main(sys.argv[2:]))
"""


@pytest.fixture(scope="module")
def dataset(stack: Machine, tmp_path_factory: pytest.TempPathFactory) -> str:
    table = tmp_path_factory.mktemp("dataset") / "data.csv"
    table.write_text("a,b,kind\n" + "".join(f"{i},{i * i % 7},{i % 2}\n" for i in range(60)))
    return str(stack.json("dataset", "add", str(table))["id"])


@pytest.fixture(scope="module")
def quiet(stack: Machine, dataset: str) -> Any:
    """The status of a model that was trained with --no-translate."""
    return add(stack, dataset, "--no-translate")


def add(stack: Machine, dataset: str, *more: str) -> Any:
    model = stack.json("model", "add", "--dataset", dataset, "--image", "uv:sklearn", *more)
    status = stack.json("status", model["id"], "--follow")
    assert status["state"] == "trained", status["reason"]
    return status


def test_trained_model_is_translated_automatically_and_conforms(stack: Machine, dataset: str, quiet: Any) -> None:
    loud = add(stack, dataset)
    wait_until(lambda: stack.json("status", loud["id"])["translation"], 30)
    by_itself = stack.json("status", loud["id"])["translation"]
    assert stack.json("translate", loud["id"], "--wait")["state"] == "translated"
    assert stack.json("translate", loud["id"])["id"] == by_itself
    assert stack.json("status", quiet["id"])["translation"] is None
    assert stack.json("conform", loud["id"])["attestation"] is None
    answer = stack.json("conform", loud["id"], "--attest")
    assert answer["found"]["outcome"] == "MATCH"
    assert answer["found"]["as_certified"]
    assert answer["attestation"]["organisation"] == "local"
    assert stack.json("conform", by_itself, "--attest")["attestation"] == answer["attestation"]
    assert stack.json("show", by_itself)["asset"]["attestations"] == [answer["attestation"]]
    assert "MATCH" in stack.polyshare("show", by_itself).stdout


@pytest.mark.exhaustive
def test_table_with_text_dates_and_gaps_is_learned_and_used_as_it_is(stack: Machine, tmp_path: Path) -> None:
    table = tmp_path / "birds.csv"
    islands = ("Biscoe", "Dream", "")
    rows = [
        (f"bird {i}", islands[i % 3], f"2024-0{1 + i % 6}-11", "" if i % 7 == 0 else 3 + i % 3, "ab"[i % 3 == 1])
        for i in range(90)
    ]
    table.write_text("name,island,day,mass,kind\n" + "".join(",".join(map(str, row)) + "\n" for row in rows))
    model = add(stack, str(stack.json("dataset", "add", str(table))["id"]))
    wait_until(lambda: stack.json("status", model["id"])["translation"], 30)
    translation = stack.json("status", model["id"])["translation"]
    assert stack.json("status", translation, "--follow")["state"] == "translated"
    ran = stack.json("run", translation, "--input", str(table))
    labels = next(one["values"] for one in ran["ran"]["outputs"] if one["name"] == "label")
    assert labels == [row[-1] for row in rows]

    device = Machine(stack.home, stack.layout.data, prefix=(sys.executable, "-c", _NOT_LINUX))
    done = device.polyshare("run", model["id"], "--input", str(table), "--keep", "name")
    header, first, *_ = done.stdout.splitlines()
    assert "there is no sandbox (it needs Linux)" in done.stderr
    assert (header.split()[:3], first.split()[:4]) == (["LINE", "NAME", "LABEL"], ["2", "bird", "0", "a"])


def test_imported_model_is_compared_on_the_users_example(stack: Machine, quiet: Any, tmp_path: Path) -> None:
    folder = tmp_path / "fetched"
    stack.polyshare("fetch", quiet["id"], "-o", str(folder))
    model = stack.json("model", "import", str(next(folder.rglob("*.skops"))))
    assert "has no ONNX translation yet" in stack.polyshare("run", model["id"], expect=1).stderr
    alone = stack.json("translate", model["id"], "--wait")
    rows = pd.DataFrame({"a": range(40)})
    with stack.client() as client:
        answers = client.load(alone["id"]).predict(rows).to_pandas().iloc[:, 0]
    rows.assign(polyshare_answer=answers).to_csv(tmp_path / "rows.csv", index=False)
    known = stack.json("translate", model["id"], "--example", str(tmp_path / "rows.csv"), "--wait")
    assert known["id"] != alone["id"]
    assert stack.json("translate", model["id"], "--example", str(tmp_path / "rows.csv"))["id"] == known["id"]
    example = stack.json("list", "--where", "purpose=translation-example")["assets"][0]["id"]
    assert example not in [one["id"] for one in stack.json("list")["assets"]]
    for one, basis in ((alone, "description"), (known, "data")):
        stack.polyshare("fetch", one["id"], "-o", str(tmp_path / basis))
        certificate = json.loads((tmp_path / basis / "certificate.json").read_bytes())
        assert (certificate["inputs"]["basis"], certificate["verdict"]) == (basis, "agrees")
    assert "its answers are checked on 40 examples" in stack.polyshare("verify", str(tmp_path / "data")).stdout

    rows.assign(polyshare_answer=[987654, *answers[1:]]).to_csv(tmp_path / "other.csv", index=False)
    example = "--example", str(tmp_path / "other.csv")
    failed = stack.json("model", "import", str(next(folder.rglob("*.skops"))), *example, expect=1)
    assert "other answers than 1 of 40 examples" in failed["reason"]
    assert "expected 987654" not in str(failed)
    stack.polyshare("fetch", failed["id"], "--part", "work", "-o", str(tmp_path / "work"))
    assert "other.csv, line 2: expected 987654" in (tmp_path / "work/differences.txt").read_text()


def test_failed_translation_keeps_the_model_and_provides_a_report(stack: Machine, dataset: str, tmp_path: Path) -> None:
    (tmp_path / "code").mkdir()
    shutil.copy(TRANSLATION / "lies.py", tmp_path / "code" / "train.py")
    model = add(stack, dataset, "--source", str(tmp_path / "code"))
    wait_until(lambda: stack.json("status", model["id"])["translation"], 30)
    translation = stack.json("status", model["id"])["translation"]
    failed = stack.json("status", translation, "--follow", expect=1)
    assert "does not agree" in failed["reason"]
    assert f"polyshare fetch {translation} --part report" in stack.polyshare("status", translation, expect=1).stdout
    assert stack.json("status", model["id"])["state"] == "trained"
    stack.polyshare("fetch", translation, expect=1)
    stack.polyshare("fetch", translation, "--part", "report", "-o", str(tmp_path / "report"))
    assert json.loads((tmp_path / "report" / "certificate.json").read_bytes())["verdict"] == "disagrees"
    assert [path.name for path in (tmp_path / "report").glob("convert*.log")]
