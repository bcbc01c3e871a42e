"""The embedded stack on a user's machine: it serves, keeps its data, survives kill -9, and is private to its owner."""

from __future__ import annotations

import json
import os
import signal
import socket
import sqlite3
import subprocess
from collections.abc import Iterator
from pathlib import Path

import httpx
import psutil
import pytest

from harness.machines.machine import PARTS, Machine, choose_port, polyshare_command
from harness.waiting import wait_until
from polyshare.stack.doctor.machine import examine
from polyshare.stack.embedded.data_folder import locking_process
from polyshare.stack.folder.keyring import Keyring
from polyshare.stack.folder.layout import read_json

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def machine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    with Machine(tmp_path_factory.mktemp("home")).running() as made:
        yield made


def add(machine: Machine, name: str) -> str:
    folder = machine.home / name
    folder.mkdir()
    (folder / "data.csv").write_text(f"{name},1,2,3\n")
    return str(machine.json("dataset", "add", str(folder), "--name", name)["id"])


def assets(machine: Machine) -> set[str]:
    return {found["id"] for found in machine.json("list")["assets"]}


def all_processes(machine: Machine) -> list[psutil.Process]:
    """The processes of the stack, supervisor first."""
    supervisor = psutil.Process(machine.state["pid"])
    return [supervisor, *supervisor.children(recursive=True)]


def store_sockets(machine: Machine) -> set[Path]:
    """The sockets of this stack's store in /tmp, where other stores have theirs too."""
    connections = machine.part("store").net_connections("unix")
    return {Path(connection.laddr) for connection in connections if connection.laddr.startswith("/tmp/")}


def printed(machine: Machine, *arguments: str, expect: int = 0) -> str:
    done = machine.polyshare(*arguments, expect=expect)
    return done.stdout + done.stderr


def test_stack_serves_and_cli_is_logged_in(machine: Machine) -> None:
    asset = add(machine, "first")
    assert asset in assets(machine)
    profile = machine.home / ".config/polyshare/profile.json"
    assert profile.stat().st_mode & 0o077 == 0
    assert read_json(profile)["organisation"] == "local"


def test_token_issuer_supports_discovery(machine: Machine) -> None:
    issuer = machine.state["issuer"]
    found = httpx.get(f"{issuer}/.well-known/openid-configuration", timeout=10).json()
    assert found["issuer"] == issuer
    keys = httpx.get(found["jwks_uri"], timeout=10).json()["keys"]
    assert [set(key) & {"d"} for key in keys] == [set()]


def test_another_user_logs_in_with_a_role(machine: Machine) -> None:
    path = machine.home / "reader.json"
    machine.polyshare("login", "--user", "rita", "--organisation", "else", "--role", "reader", "--save", str(path))
    profile = read_json(path)
    assert profile["organisation"] == "else"
    headers = {"authorization": f"Bearer {profile['token']}"}
    url = profile["url"].format(function="catalogue") + "/"
    assert httpx.get(url, headers=headers, timeout=10).status_code == 200
    assert httpx.get(url, headers={"authorization": headers["authorization"] + "x"}, timeout=10).status_code == 401


def test_doctor_reports_no_problems(machine: Machine) -> None:
    findings = machine.json("doctor")
    assert findings["well"], [finding for finding in findings["findings"] if not finding["well"]]


def test_stack_listens_on_loopback_only(machine: Machine) -> None:
    found = [c.laddr.ip for p in all_processes(machine) for c in p.net_connections("inet") if c.status == "LISTEN"]
    assert len(found) >= 3
    assert set(found) == {"127.0.0.1"}


def test_arguments_environments_and_logs_contain_no_secrets(machine: Machine) -> None:
    layout = machine.layout
    secrets = [path.read_text().strip() for path in layout.secrets.iterdir() if path.suffix == ""]
    secrets += [path.read_text().strip() for path in (layout.data / "ledger").glob("*.key")]
    secrets += [json.loads(Keyring(layout).path("issuer.jwk").read_bytes())["d"]]
    assert len(secrets) > 8
    seen = ""
    for process in all_processes(machine):
        seen += " ".join(process.cmdline()) + " ".join(process.environ().values())
    for log in layout.log.iterdir():
        seen += log.read_text(errors="replace")
    assert not [secret for secret in secrets if secret in seen]


def test_data_folder_is_private_to_its_owner(machine: Machine) -> None:
    assert machine.layout.data.stat().st_mode & 0o777 == 0o700
    for path in machine.layout.secrets.iterdir():
        assert path.stat().st_mode & 0o077 == 0, path


def test_second_up_in_the_same_folder_is_reported(machine: Machine) -> None:
    output = printed(machine, "up", expect=1)
    assert machine.state["url"].removesuffix("/{function}") in output
    assert "polyshare down" in output
    machine.polyshare("up", "--detach", expect=1)
    assert "polyshare down" in printed(machine, "rebuild", expect=1)


@pytest.mark.in_ci("chain")
@pytest.mark.parametrize("part", PARTS)
def test_killed_component_restarts_without_data_loss(machine: Machine, part: str) -> None:
    asset = add(machine, f"before-{part}")
    old = machine.state["pids"][part]
    os.kill(old, signal.SIGKILL)
    wait_until(lambda: machine.state["pids"][part] != old)
    answering = machine.state["url"].format(function="query_status") + "/healthz"
    wait_until(lambda: _status(answering) == 200)
    wait_until(lambda: examine_well(machine))
    assert asset in assets(machine)
    assert add(machine, f"after-{part}") in assets(machine)


def test_killed_supervisor_ends_all_processes_and_up_recovers(machine: Machine) -> None:
    asset, url = add(machine, "before-all"), machine.state["url"]
    processes = all_processes(machine)
    processes[0].kill()
    gone, alive = psutil.wait_procs(processes, timeout=10)
    assert not alive
    assert len(gone) > len(PARTS)
    assert locking_process(machine.layout) is None
    machine.up()
    assert machine.state["url"] == url
    assert asset in assets(machine)
    assert add(machine, "after-all") in assets(machine)


def test_restart_keeps_all_data(machine: Machine) -> None:
    before, processes = assets(machine), all_processes(machine)
    sockets = store_sockets(machine)
    assert sockets
    assert "stopped" in printed(machine, "down")
    assert not psutil.wait_procs(processes, timeout=5)[1]
    assert not [path for path in sockets if path.exists()]
    assert "no registry is running" in printed(machine, "down")
    machine.up()
    assert assets(machine) == before


@pytest.mark.exhaustive
def test_a_lost_database_is_rebuilt(machine: Machine) -> None:
    before = assets(machine)
    machine.polyshare("down")
    for path in machine.layout.data.glob("catalogue.sqlite*"):
        path.unlink()
    assert "polyshare rebuild" in printed(machine, "up", "--detach", expect=2)
    counts = machine.json("rebuild")
    assert counts["assets"] == len(before)
    machine.up()
    assert assets(machine) == before


def test_doctor_and_down_report_a_corrupt_database(machine: Machine) -> None:
    machine.polyshare("down")
    database = machine.layout.database
    with sqlite3.connect(database) as connection:
        connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")
    connection.close()
    whole = database.read_bytes()
    try:
        database.write_bytes(whole[:100] + b"\xff" * (len(whole) - 100))
        assert "polyshare rebuild" in printed(machine, "doctor", expect=1)
        assert "erased data may remain" in machine.polyshare("down").stderr
    finally:
        database.write_bytes(whole)
    machine.polyshare("doctor")


@pytest.mark.exhaustive
def test_occupied_port_is_reported_or_replaced(tmp_path: Path) -> None:
    machine = Machine(tmp_path)
    machine.layout.make()
    with socket.socket() as taken:
        port = choose_port(11_500)  # the stack takes the next one, which no outgoing connection may get meanwhile
        taken.bind(("127.0.0.1", port))
        taken.listen()
        assert f"port {port} is in use" in printed(machine, "up", "--port", str(port), expect=2)
        machine.layout.ports.write_text(json.dumps({"functions": port}))
        try:
            assert machine.json("up", "--detach")["url"] != f"http://127.0.0.1:{port}"
        finally:
            machine.clean()


def test_ctrl_c_stops_a_foreground_stack(tmp_path: Path) -> None:
    machine = Machine(tmp_path)
    process = subprocess.Popen(
        [polyshare_command(), "up", "--json"],
        env=machine.environ,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    )
    try:
        assert process.stdout is not None
        url = json.loads(process.stdout.readline())["url"]
        assert _status(url + "/query_status/healthz") == 200
        processes = all_processes(machine)
        process.send_signal(signal.SIGINT)
        assert process.wait(timeout=60) == 0
        assert not psutil.wait_procs(processes, timeout=1)[1]
        assert not machine.state["running"]
    finally:
        process.kill()
        process.wait(timeout=10)
        machine.clean()


def examine_well(machine: Machine) -> bool:
    return all(finding.well for finding in examine(machine.layout))


def _status(url: str) -> int:
    try:
        return httpx.get(url, timeout=5).status_code
    except httpx.HTTPError:
        return 0
