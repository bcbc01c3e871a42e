"""env list, env install and env remove."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from harness.machines.machine import polyshare_command
from polyshare.cli import main
from polyshare.runner.sandbox.definitions import folder_digest


@pytest.fixture(autouse=True)
def cache(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("POLYSHARE_ENVIRONMENTS", str(tmp_path / "environments"))


def listed(capsys: pytest.CaptureFixture[str]) -> dict[str, Any]:
    assert main(["env", "list", "--json"]) == 0
    return {e["name"]: e for e in json.loads(capsys.readouterr().out)["environments"]}


@pytest.mark.exhaustive
def test_installed_environment_is_listed_with_its_size(
    capsys: pytest.CaptureFixture[str],
) -> None:
    before = listed(capsys)
    assert {e["size"] for e in before.values()} == {None}
    assert "Trains scikit-learn models" in before["sklearn"]["purpose"]
    assert main(["env", "install", "gate"]) == 0
    captured = capsys.readouterr()
    assert "installing gate" in captured.err
    assert "Installed" in captured.err
    assert before["gate"]["reference"].partition("@")[2][:19] in captured.out
    after = listed(capsys)
    assert after["gate"]["size"] > 50_000_000
    assert {name: e["size"] for name, e in after.items() if name != "gate"}.keys() == before.keys() - {"gate"}
    assert main(["env", "list"]) == 0
    assert "polyshare env install" in capsys.readouterr().out
    command = [polyshare_command(), "env", "remove", "gate"]
    used = subprocess.run(command, capture_output=True, text=True, check=False)
    assert "is in use" in used.stderr, "this process prepared the environment and may still use it"
    assert listed(capsys) == after


def test_environment_of_earlier_release_is_listed_and_removable(
    capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    source = tmp_path / "environments" / "sources" / "new"
    source.mkdir(parents=True)
    (source / "requirements.txt").write_text("")
    digest = folder_digest(source).hex()
    source.rename(source.with_name(f"gate-{digest[:32]}"))
    install = "import pathlib, polyshare.runner.sandbox as s; s.prepare_environment({!r}, pathlib.Path())"
    command = [sys.executable, "-c", install.format(f"uv:gate@sha256:{digest}")]
    subprocess.run(command, check=True, cwd=tmp_path / "environments")
    assert main(["env", "list"]) == 0
    (line,) = [line for line in capsys.readouterr().out.splitlines() if digest[:12] in line]
    assert re.search(r" \d+\.\d\d [KM]iB ", line)
    assert "earlier" in line
    assert main(["env", "remove", "gate@sha256:000000000000"]) == 1
    assert f"uv:gate@sha256:{digest[:12]}" in capsys.readouterr().err
    assert main(["env", "remove", f"uv:gate@sha256:{digest[:12]}"]) == 0
    assert "removed" in capsys.readouterr().out
    assert listed(capsys)["gate"]["current"]
    assert [path.name for path in (tmp_path / "environments").iterdir()] == ["sources"], "the sources are kept"


def test_unknown_environment_name_installs_nothing(capsys: pytest.CaptureFixture[str], tmp_path: Path) -> None:
    assert main(["env", "install", "gate", "nothing"]) == 1
    assert "uv:sklearn, " in capsys.readouterr().err
    assert not (tmp_path / "environments").exists()
