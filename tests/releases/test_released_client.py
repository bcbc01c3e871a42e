"""The client of each release since format 2 runs its own quickstart against this checkout's server."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pandas as pd
import pytest

from tests.support import releases
from tests.support.machine import Machine

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("number", [number for number in releases.RELEASES if number > 1])
def test_old_client_registers_trains_fetches_and_verifies(number: int, tmp_path: Path) -> None:
    commit = releases.RELEASES[number]
    server, client = Machine(tmp_path), Machine(tmp_path, **releases.environ(commit))
    with server.running():
        command = ["sh", str(releases.checkout(commit) / "examples" / "quickstart.sh")]
        done = subprocess.run(command, env=client.environ, capture_output=True, text=True, timeout=600)
        assert done.returncode == 0, done.stdout + done.stderr
        assert "identical" in done.stdout.splitlines()
        check_signed_training(client)
        check_aliases(server, client)
        check_evaluations(server, client)
        if number >= 4:
            check_scores(server, client)
            check_zones_and_bounds(server, client)


def check_signed_training(client: Machine) -> None:
    """The signature names the environment of the client's release, which the server installs from its archive."""
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", client.home / "key"], check=True)
    training = ("--dataset", "local/digits", "--image", "uv:sklearn", "--name", "signed", "--no-translate")
    client.polyshare("model", "add", *training, "--sign", "key", "--follow")
    client.polyshare("fetch", "local/signed", "-o", "signed")
    assert client.json("verify", "signed")["verdict"] == "verified"


def check_aliases(new: Machine, old: Machine) -> None:
    """Moves are records that the old client doesn't know."""
    listed = old.json("list")
    old.polyshare("alias", "set", "local/signed@1", "production")
    new.polyshare("alias", "set", "local/signed@1", "production", "--sign", "key")
    old.polyshare("fetch", "local/signed@production", "-o", "by-old")
    new.polyshare("fetch", "local/signed@production", "-o", "by-new", "--max-age", "1min")
    assert old.json("verify", "by-old")["verdict"] == old.json("verify", "by-new", "--offline")["verdict"] == "verified"
    assert old.json("list") == listed
    old.polyshare("audit-ledger")


def check_evaluations(new: Machine, old: Machine) -> None:
    """An evaluation is a kind of asset that the old client doesn't know."""
    listed, children = old.json("list"), old.json("lineage", "local/digits")
    new.polyshare("evaluate", "local/digits-forest@1", "--dataset", "local/digits", "--wait")
    assert (old.json("list"), old.json("lineage", "local/digits")) == (listed, children)
    old.polyshare("fetch", "local/digits", "-o", "evaluated")
    assert old.json("verify", "evaluated")["verdict"] == "verified"
    old.polyshare("audit-ledger")


def check_scores(new: Machine, old: Machine) -> None:
    """The old client knows fewer metrics, and expects each of them in every group. A group of one class has fewer."""
    evaluation = ("evaluate", "local/digits-forest@1", "--dataset", "local/digits", "--by", "digit", "--wait")
    found = new.json(*evaluation)
    new.polyshare(
        "alias", "require", "local/digits-forest@best", "--dataset", "local/digits", "--where", "recall:3>0.5"
    )
    assert "GROUP" in old.polyshare("evaluations", found["id"]).stdout
    assert "roc_auc" in old.polyshare("leaderboard", "local/digits").stdout
    assert "recall:3>0.5" in old.polyshare("alias", "list", "local/digits-forest").stdout
    old.polyshare("fetch", found["id"], "-o", "scores")
    assert old.json("verify", "scores", "--offline")["verdict"] == "verified"


def check_zones_and_bounds(new: Machine, old: Machine) -> None:
    """The old client ignores these fields of a certificate, and gives the same answers for local times."""
    at = pd.date_range("2024-01-01", periods=100, freq="5h", tz="Europe/Vienna")
    frame = pd.DataFrame({"at": at, "degrees": at.day / 2, "open": at.hour > 11})
    frame.to_parquet(new.home / "shop.parquet")
    new.polyshare("dataset", "add", "shop.parquet", "--name", "shop")
    new.polyshare("model", "add", "--dataset", "local/shop", "--image", "uv:sklearn", "--name", "open", "--follow")
    old.polyshare("fetch", new.json("translate", "local/open", "--wait")["id"], "-o", "open")
    certificate = (old.home / "open/certificate.json").read_text()
    assert ('"zone":"Europe/Vienna"' in certificate, '"bounds":' in certificate) == (True, True)
    assert old.json("verify", "open")["verdict"] == "verified"
    by_old, by_new = (client.json("run", "local/open", "--input", "shop.parquet")["ran"] for client in (old, new))
    assert by_old["outputs"] == by_new["outputs"]
