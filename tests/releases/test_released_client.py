"""The client of each release since format 2 runs its own quickstart against this checkout's server."""

from __future__ import annotations

import shutil
import subprocess
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest

from tests.support.machines import releases
from tests.support.machines.machine import Machine
from tests.support.predictions.models import Readings

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with Machine(tmp_path_factory.mktemp("server")).running() as machine:
        yield machine


@pytest.fixture(scope="module")
def new_records(server):
    """Evaluations, and a translation with times: they have kinds and fields that old clients don't know."""
    at = pd.date_range("2024-01-01", periods=300, freq="5h", tz="Europe/Vienna")
    frame = pd.DataFrame({"at": at, "degrees": at.day / 2, "shift": np.array(["a", "b", "c"])[at.hour // 8]})
    frame.to_parquet(server.home / "shop.parquet")
    server.polyshare("dataset", "add", "shop.parquet", "--name", "shop")
    server.polyshare("model", "add", "--dataset", "local/shop", "--image", "uv:sklearn", "--name", "shift", "--follow")
    translation = server.json("translate", "local/shift", "--wait")["id"]
    evaluate = "evaluate", "local/shift", "--dataset", "local/shop", "--wait"
    plain, grouped = (server.json(*evaluate, *options)["id"] for options in ((), ("--by", "shift")))
    server.polyshare("alias", "require", "local/shift@best", "--dataset", "local/shop", "--where", "recall:a>0.5")
    outputs = server.json("run", "local/shift", "--input", "shop.parquet")["ran"]["outputs"]
    return SimpleNamespace(translation=translation, plain=plain, grouped=grouped, outputs=outputs)


@pytest.mark.in_ci("2", str(max(releases.RELEASES)))
@pytest.mark.parametrize("number", releases.SINCE_FORMAT_2)
def test_old_client_registers_trains_fetches_and_verifies(number, server, new_records, tmp_path):
    commit = releases.RELEASES[number]
    shutil.copytree(server.home / ".config", tmp_path / ".config")
    new, old = Machine(tmp_path, server.layout.data), Machine(tmp_path, server.layout.data, **releases.environ(commit))
    command = ["sh", str(releases.checkout(commit) / "examples" / "quickstart.sh")]
    done = subprocess.run(command, env=old.environ, capture_output=True, text=True, timeout=600)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "identical" in done.stdout.splitlines()
    check_signed_training(old, f"signed-{number}")
    check_aliases(new, old, f"local/signed-{number}")
    check_evaluations(old, new_records)
    old.polyshare("audit-ledger")
    if number >= 4:
        check_scores(old, new_records)
        check_zones_and_bounds(old, new_records, server.home / "shop.parquet")


@pytest.mark.in_ci("2", "6")
@pytest.mark.parametrize("number", range(2, 7))
def test_old_client_refuses_to_predict_from_readings(number, tmp_path):
    """Releases before 0.7.0 know no windows. Three rows of two machines have the shape of one window."""
    Readings(tmp_path).table(np.random.default_rng(0), rows=3).to_csv(tmp_path / "rows.csv", index=False)
    old = Machine(tmp_path, **releases.environ(releases.RELEASES[number]))
    done = old.polyshare("run", "model.onnx", "--input", "rows.csv", expect=None)
    assert (bool(done.returncode), "polyshare/agreement/4" in done.stderr) == (True, True), done


def check_signed_training(old, name):
    """The signature names the environment of the client's release, which the server installs from its archive."""
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", old.home / "key"], check=True)
    training = ("--dataset", "local/digits", "--image", "uv:sklearn", "--name", name, "--no-translate")
    small = ("--param", "estimator=random_forest", "--param", "n_estimators=2")
    old.polyshare("model", "add", *training, *small, "--sign", "key", "--follow")
    old.polyshare("fetch", f"local/{name}", "-o", "signed")
    assert old.json("verify", "signed")["verdict"] == "verified"


def check_aliases(new, old, model):
    """Moves are records that the old client doesn't know."""
    listed = [asset["id"] for asset in old.json("list")["assets"]]
    old.polyshare("alias", "set", f"{model}@1", "production")
    new.polyshare("alias", "set", f"{model}@1", "production", "--sign", "key")
    old.polyshare("fetch", f"{model}@production", "-o", "by-old")
    new.polyshare("fetch", f"{model}@production", "-o", "by-new", "--max-age", "1min")
    assert old.json("verify", "by-old")["verdict"] == old.json("verify", "by-new", "--offline")["verdict"] == "verified"
    assert [asset["id"] for asset in old.json("list")["assets"]] == listed


def check_evaluations(old, records):
    """An evaluation is a kind of asset that the old client doesn't know."""
    shown = str([old.json("list"), old.json("lineage", "local/shop")])
    assert (records.translation in shown, records.plain in shown) == (True, False)
    old.polyshare("fetch", "local/shop", "-o", "evaluated")
    assert old.json("verify", "evaluated")["verdict"] == "verified"


def check_scores(old, records):
    """The old client knows fewer metrics, and expects each of them in every group. A group of one class has fewer."""
    assert "GROUP" in old.polyshare("evaluations", records.grouped).stdout
    assert "roc_auc" in old.polyshare("leaderboard", "local/shop").stdout
    assert "recall:a>0.5" in old.polyshare("alias", "list", "local/shift").stdout
    old.polyshare("fetch", records.grouped, "-o", "scores")
    assert old.json("verify", "scores", "--offline")["verdict"] == "verified"


def check_zones_and_bounds(old, records, rows):
    """The old client ignores these fields of a certificate, and gives the same answers for local times."""
    old.polyshare("fetch", records.translation, "-o", "shift")
    certificate = (old.home / "shift/certificate.json").read_text()
    assert ('"zone":"Europe/Vienna"' in certificate, '"bounds":' in certificate) == (True, True)
    assert old.json("verify", "shift")["verdict"] == "verified"
    assert old.json("run", "local/shift", "--input", str(rows))["ran"]["outputs"] == records.outputs
