"""Verification against a real ledger, after a failed training and after revocations."""

from __future__ import annotations

import json
import time
from pathlib import Path

import pytest

from harness.machines.machine import Machine
from harness.paths import ROOT

pytestmark = pytest.mark.slow


def test_failed_version_is_not_newer_and_revoked_source_is_reported(stack: Machine, tmp_path: Path) -> None:
    def wait_for(name: str, outcome: str) -> None:
        end = time.monotonic() + 30
        with stack.client() as client:
            while (name, outcome) not in [(one.name, one.outcome) for one in client.verify(tmp_path).claims]:
                assert time.monotonic() < end
                time.sleep(0.2)

    stack.polyshare("dataset", "add", str(ROOT / "examples/digit.csv"), "--name", "poisoned")
    code = stack.home / "tainted-code"
    code.mkdir()
    train = ("model", "add", "--dataset", "local/poisoned", "--image", "uv:sklearn", "--name", "tainted", "--follow")
    own = ("--source", str(code), "--program", "train.py", "--no-translate")
    good = "import os; open(os.environ['SM_MODEL_DIR'] + '/weights', 'w').write('tainted')"
    for program, expect in ((good, 0), ("raise SystemExit(1)", 1)):
        (code / "train.py").write_text(program)
        stack.polyshare(*train, *own, expect=expect)
    stack.polyshare("fetch", "local/tainted", "-o", str(tmp_path))
    assert "no newer version, except 1 failed" in stack.polyshare("verify", str(tmp_path), "--offline").stdout
    (code / "train.py").write_text(good)
    stack.polyshare(*train, *own)
    wait_for("newest", "refuted")

    with stack.client() as client:
        client.revoke("local/poisoned@1", "poisoned")
        assert client.verify(tmp_path).exit_code, "also before the ledger has the revocation"
        wait_for("sources not revoked", "refuted")
        with client.open("local/tainted@1", "weights", allow_revoked=True) as file:
            assert file.read() == b"tainted"
    assert stack.polyshare("verify", str(tmp_path), expect=1).stdout.startswith("SOURCE REVOKED\n")
    stack.polyshare("verify", str(tmp_path), "--allow-revoked")
    fetched = stack.polyshare("fetch", "local/tainted@1", "-o", str(tmp_path), "--allow-revoked")
    assert "REVOKED sources: dataset local/poisoned@1" in fetched.stderr


def test_proof_does_not_replace_the_list_of_a_fetched_folder(stack: Machine, tmp_path: Path) -> None:
    (tmp_path / "rows").mkdir()
    with stack.client() as client:
        for count in (100, 101):
            for number in range(count):
                (tmp_path / f"rows/{number}.txt").write_text(str(number))
            client.add_dataset(tmp_path / "rows", name="proven-packs")
        client.fetch("local/proven-packs@1", tmp_path / "copy")
        refused = stack.polyshare("prove", "local/proven-packs@2", "-o", str(tmp_path / "copy/2.proof"), expect=1)
        assert "is a fetched folder" in refused.stderr
        assert client.verify(tmp_path / "copy").verdict == "verified"


def test_alias_is_proven_and_an_idle_ledger_stays_fresh(stack: Machine, tmp_path: Path) -> None:
    def claims(*arguments: str) -> dict[str, str]:
        report = stack.json("verify", str(tmp_path / "copy"), *arguments)
        assert report["verdict"] == "verified"
        return {claim["name"]: claim["outcome"] for claim in report["claims"]}

    with stack.client() as client:
        for number in (1, 2):
            (tmp_path / "a.txt").write_text(f"followed {number}")
            client.add_dataset(tmp_path / "a.txt", name="followed")
        for number in (1, 2, 1):
            client.set_alias(f"local/followed@{number}", "production")
        stack.polyshare("fetch", "local/followed@production", "-o", str(tmp_path / "copy"), "--max-age", "30s")
        assert claims("--offline", "--max-age", "1min").items() >= {"alias": "proven", "fresh": "proven"}.items()
        client.set_alias("local/followed@2", "production")
        assert client.checked_document("local/followed@production").version == 2
        assert claims()["alias"] == "refuted"
        (tmp_path / "node.json").write_text(json.dumps({**client.profile.ledger, "log": None}))
        assert claims("--rpc", client.profile.rpc, "--trust", str(tmp_path / "node.json"))["alias"] == "refuted"
        time.sleep(3)
        assert client.checked_document("local/followed@production", max_age=2.9).version == 2
    stack.polyshare("verify", str(tmp_path / "copy"), "--offline", "--max-age", "2s", expect=2)
