"""Fills a registry with an earlier release, and checks that this checkout has all of its data."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

from harness.machines import releases
from harness.waiting import wait_until
from polyshare.errors import PolyshareError
from polyshare.stack.folder.layout import read_json

PROGRAMS = Path(__file__).with_name("programs")
PREDICT = "run", "fetched/translation/model.onnx", "--input", "digit.csv", "--output"


def run(machine, *arguments):
    done = subprocess.run(
        [sys.executable, *arguments], env=machine.environ, cwd=machine.home, capture_output=True, text=True, timeout=600
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def fill(old, commit):
    """Register one of everything, and leave downloads, proofs and a prediction in the user's home folder."""
    release = releases.checkout(commit)
    assert run(old, "-c", "import polyshare; print(polyshare.__file__)").startswith(str(release))
    run(old, PROGRAMS / "fill.py", release / "examples")
    old.polyshare("reproduce", "local/forest", "--attest")
    old.polyshare("prove", "local/packed", "-o", "packed.proof")
    old.polyshare("disclose", "local/digits", "--field", "licence", "-o", "licence.json")
    old.polyshare("login", "--user", "pat", "--organisation", "partner", "--save", "partner.json")
    old.polyshare("audit-ledger")
    (old.home / "trust.json").write_text(json.dumps(old.json("trust", "show")))
    shutil.copy(release / "examples/digit.csv", old.home)
    old.polyshare(*PREDICT, "old.npz")


def describe(machine):
    return json.loads(run(machine, PROGRAMS / "describe.py"))


def check_answers(found, recorded, where="answers"):
    """Today's answers have every value that the earlier release gave. They may have further fields."""
    if isinstance(recorded, dict):
        for name, value in recorded.items():
            assert name in found, f"{where} lacks {name}"
            check_answers(found[name], value, f"{where}.{name}")
    elif isinstance(recorded, list):
        for found_item, recorded_item in zip(found, recorded, strict=True):
            check_answers(found_item, recorded_item, f"{where}[]")
    else:
        assert found == recorded, where


def check_assets(machine, fetched, target):
    """Each folder that the old release fetched verifies, and a new download has the same files and verifies."""
    folders = list(fetched.iterdir())
    assert len(folders) == 8
    with machine.client() as client:
        for folder in folders:
            client.fetch(read_json(folder / "polyshare.json")["id"], target / folder.name)
            assert _files(target / folder.name) == _files(folder) != {}
            for copy in (folder, target / folder.name):
                report = client.verify(copy)
                assert report.verdict == "verified", report


def check_alias(new):
    with new.client() as client:
        wait_until(lambda: client.document("local/forest@production").alias is not None)
        assert len(client.checked_document("local/forest@production", max_age=60).attestations) == 1


def check_proofs(new):
    """Old proofs verify with the old trust root."""
    node = read_json(new.layout.profile)["ledger"]["rpc"]
    for arguments in (
        ("originals/packed", "--proof", "packed.proof", "--offline"),
        ("fetched/translation", "--offline"),
        ("fetched/forest", "--rpc", node),
        ("licence.json", "--offline"),
    ):
        assert new.json("verify", *arguments, "--trust", "trust.json")["verdict"] == "verified"


def check_revoked_and_erased(new, target):
    with new.client() as client:
        client.fetch("local/revoked@1", target / "revoked", allow_revoked=True)
        with pytest.raises(PolyshareError, match="erased"):
            client.fetch("local/erased@1", target / "erased")
    assert "wrong labels" in new.polyshare("verify", str(target / "revoked"), expect=1).stdout


def check_prediction(new):
    """The old translation gives the same answer as in its own release."""
    new.polyshare(*PREDICT, "new.npz")
    with np.load(new.home / "old.npz") as before, np.load(new.home / "new.npz") as after:
        assert {name: after[name].tolist() for name in before} == {name: before[name].tolist() for name in before} != {}


def check_refused(machine, advice, *more):
    """Each command that would open the data folder gives this advice, and changes nothing."""

    def state():
        return {path: path.lstat().st_ctime_ns for path in (machine.layout.data, *machine.layout.data.rglob("*"))}

    before = state()
    for command in (("up",), ("up", "--detach"), ("rebuild",), ("backup", "backup"), ("doctor",), *more):
        done = machine.polyshare(*command, expect=None, timeout=60)
        assert done.returncode != 0
        assert advice in done.stdout + done.stderr
    assert state() == before


def listed_names(machine, **environ):
    listing = machine.polyshare("list", "--json", environ=environ).stdout
    return {asset["name"] for asset in json.loads(listing)["assets"]}


def _files(folder):
    found = (path for path in folder.rglob("*") if path.is_file() and not path.name.startswith("polyshare."))
    return {path.relative_to(folder): path.read_bytes() for path in found}
