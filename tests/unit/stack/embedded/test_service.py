"""The unit file of the registry as a service. Installing it needs a running systemd."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from polyshare.errors import Misconfigured
from polyshare.stack.embedded.caddy import SiteAddress
from polyshare.stack.embedded.service import SystemdService
from polyshare.stack.folder.layout import Layout


@pytest.mark.skipif(shutil.which("systemd-analyze") is None, reason="this machine has no systemd")
def test_systemd_accepts_the_unit(tmp_path: Path) -> None:
    unit = SystemdService(Layout(tmp_path / "my data"), 8080, SiteAddress("models.example.org")).unit()
    assert f"up --data '{tmp_path}/my data' --port 8080 --host models.example.org" in unit
    path = tmp_path / "polyshare.service"
    path.write_text(unit)
    done = subprocess.run(["systemd-analyze", "verify", path], capture_output=True, text=True, timeout=60, check=False)
    problems = [line for line in done.stderr.splitlines() if "DelegateSubgroup" not in line]  # new in systemd 254
    assert not problems


def test_without_systemd_nothing_is_installed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    with pytest.raises(Misconfigured, match=r"Without systemd, run: .* up --data .* --host example.org .* --detach"):
        SystemdService(Layout(tmp_path / "data"), address=SiteAddress("example.org")).install()
    assert list(tmp_path.iterdir()) == []
