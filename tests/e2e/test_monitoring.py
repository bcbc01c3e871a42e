"""A real Prometheus, configured as docs/monitoring.md says, watches a real registry."""

import os
import re
import shutil
import subprocess
from contextlib import contextmanager, suppress

import httpx
import pytest
import yaml

from harness.machines.machine import Machine
from harness.paths import ROOT
from harness.servers.http_server import free_port
from harness.waiting import wait_until
from polyshare.stack.backup.folder import INDEX

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    """A registry, on a small disk of its own if this user can mount one."""
    home = tmp_path_factory.mktemp("monitored")
    data = home / "data"
    data.mkdir()
    mount = ["mount", "-t", "tmpfs", "-o", "size=700m,mode=700", "none", str(data)]
    subprocess.run(mount, capture_output=True, check=False, timeout=30)
    try:
        with Machine(home).running() as machine:
            yield machine
    finally:
        if data.is_mount():
            subprocess.run(["umount", "--lazy", str(data)], check=True, timeout=30)


@pytest.fixture(scope="module")
def firing(machine, tmp_path_factory):
    """Returns the alerts that fire, each with its part."""
    if shutil.which("prometheus") is None:
        pytest.skip("there is no Prometheus: install your system's package")
    folder = tmp_path_factory.mktemp("prometheus")
    configure(folder, machine)
    with prometheus(folder) as url:

        def alerts():
            with suppress(httpx.HTTPError):  # it is starting
                found = httpx.get(f"{url}/api/v1/alerts", trust_env=False).raise_for_status().json()["data"]["alerts"]
                labels = [alert["labels"] for alert in found if alert["state"] == "firing"]
                return {f"{one['alertname']} {one.get('part', '')}".strip() for one in labels}
            return set()

        wait_until(lambda: "PolyshareBackupOld" in alerts(), 120)
        yield alerts


def configure(folder, machine):
    """The manual's job and the shipped rules, without HTTPS and the waiting times, which promtool tests."""
    rules = (ROOT / "infra/prometheus/alerts.yml").read_text()
    (folder / "polyshare.yml").write_text(re.sub(r"(?m)^ +for: .*\n", "", rules))
    shutil.copy(machine.layout.secrets / "metrics_token", folder / "polyshare.token")
    documented = re.findall(r"```yaml\n(.*?)```", (ROOT / "docs/monitoring.md").read_text(), re.DOTALL)[0]
    target = f"127.0.0.1:{machine.state['ports']['functions']}"
    config = yaml.safe_load(documented.replace("/etc/prometheus", str(folder)).replace("models.example.org", target))
    config["scrape_configs"][0]["scheme"] = "http"
    config["global"] = {"scrape_interval": "6s", "evaluation_interval": "1s"}  # a part has 5 seconds to answer
    (folder / "prometheus.yml").write_text(yaml.safe_dump(config))


@contextmanager
def prometheus(folder):
    address = f"127.0.0.1:{free_port()}"
    paths = ["--config.file=prometheus.yml", "--storage.tsdb.path=data"]  # Debian's build has other defaults
    with (folder / "log").open("w") as log:
        process = subprocess.Popen(["prometheus", f"--web.listen-address={address}", *paths], cwd=folder, stderr=log)
    try:
        yield f"http://{address}"
    finally:
        process.terminate()
        process.wait(60)


def test_only_a_complete_backup_ends_the_alert(machine, firing, tmp_path):
    url = machine.state["url"].format(function="sweep") + "/metrics"
    token = (machine.layout.secrets / "metrics_token").read_text()
    assert httpx.get(url, trust_env=False).status_code == 401
    (tmp_path / "blocked").mkdir()
    (tmp_path / "blocked" / INDEX).write_text("{")
    machine.polyshare("backup", str(tmp_path / "blocked"), expect=1)
    scraped = httpx.get(url, headers={"authorization": f"Bearer {token}"}, trust_env=False, timeout=30)
    assert "polyshare_backup_age_seconds +Inf" in scraped.text
    machine.polyshare("backup", str(tmp_path / "backup"))
    wait_until(lambda: firing() <= {"PolyshareDiskAlmostFull " + part for part in ("store", "database", "ledger")})


def test_a_stopped_store_fires(machine, firing):
    assert "PolysharePartDown store" not in firing()
    with machine.without("store"):
        wait_until(lambda: "PolysharePartDown store" in firing())
        assert "PolysharePartDown database" not in firing()
    wait_until(lambda: not firing() & {"PolysharePartDown store", "PolyshareDown"})


def test_a_full_disk_fires(machine, firing):
    if not machine.layout.data.is_mount():
        pytest.skip("a small disk can't be mounted here: that takes root")
    full = {f"PolyshareDiskFull {part}" for part in ("store", "database", "ledger")}
    assert not firing() & full
    filler = machine.layout.data / "filler"
    with filler.open("wb") as file, suppress(OSError):  # until no space is left
        while True:
            os.write(file.fileno(), bytes(1024**2))
    try:
        wait_until(lambda: firing() >= full)
    finally:
        filler.unlink()
