"""Real attacks on the sandbox, as the current user, and for root also as an ordinary user."""

from __future__ import annotations

import functools
import json
import os
import re
import secrets
import socket
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from harness.attackers.sandbox_attacks import ATTACKS, Ended, attack, bare, check
from harness.paths import ROOT
from harness.waiting import wait_until
from polyshare.runner.sandbox.isolation import bubblewrap, host
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import HOME, Mount, Prepared, Run

pytestmark = pytest.mark.slow

# setpriv keeps its capabilities until exec, so a process is started in between
OTHER_USER = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "env")
TOKEN = "job-token-" + secrets.token_hex(8)


@pytest.fixture(scope="module")
def attack_targets(tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, str]]:
    """Targets of the attacks: a listening server, an abstract socket, and secrets on disk and in the environment."""
    secret = tmp_path_factory.mktemp("data") / "ledger.key"
    secret.write_text("key")
    abstract = f"polyshare-{secrets.token_hex(8)}"
    with socket.create_server(("127.0.0.1", 0)) as server, socket.socket(socket.AF_UNIX) as named:
        named.bind("\0" + abstract)
        named.listen()
        os.environ["POLYSHARE_TEST_TOKEN"] = TOKEN
        yield {"port": str(server.getsockname()[1]), "abstract": abstract, "secret": str(secret), "token": TOKEN}
        del os.environ["POLYSHARE_TEST_TOKEN"]


def ordinary(command: list[str], *, namespaces: bool = True) -> list[str]:
    """A command that runs as an ordinary user, with user namespaces allowed or forbidden."""
    refuse = [sys.executable if os.geteuid() else _python(), str(ROOT / "harness/machines/without_namespaces.py")]
    inner = command if namespaces else [*refuse, *command]
    if os.geteuid() != 0:
        return inner
    return [*OTHER_USER, *inner]


@functools.cache
def _python() -> str:
    """An interpreter that an ordinary user can start: root's may be in a private home folder."""
    for name in (sys.executable, "/usr/bin/python3", "/usr/local/bin/python3"):
        check = [name, "-c", "import sys; sys.exit(sys.version_info < (3, 11))"]
        try:
            if subprocess.run([*OTHER_USER, *check], capture_output=True, timeout=10, check=False).returncode == 0:
                return name
        except OSError:
            continue
    pytest.skip("an ordinary user can start no Python 3.11 here: install one in /usr/bin")


def program(*arguments: str, namespaces: bool = True) -> subprocess.CompletedProcess[str]:
    """Run sandbox_attacks.py as an ordinary user."""
    python = sys.executable if os.geteuid() else _python()
    packages = next(path for path in sys.path if path.endswith("site-packages"))
    command = [python, str(ROOT / "harness/attackers/sandbox_attacks.py"), *arguments]
    environ = {
        **os.environ,
        "PYTHONPATH": f"{ROOT}/shared:{packages}",
        "TMPDIR": "/tmp",
        "PYTHONDONTWRITEBYTECODE": "1",
    }
    return subprocess.run(
        ordinary(command, namespaces=namespaces), capture_output=True, text=True, timeout=60, env=environ, check=False
    )


@pytest.mark.parametrize("name", ATTACKS)
def test_an_attack_is_contained(name: str, attack_targets: dict[str, str], tmp_path: Path) -> None:
    check(ATTACKS[name], attack(name, attack_targets, tmp_path))


@pytest.mark.skipif(os.geteuid() != 0, reason="we are an ordinary user: the test above is this one")
@pytest.mark.parametrize("name", ATTACKS)
def test_an_attack_is_contained_as_an_ordinary_user(name: str, attack_targets: dict[str, str]) -> None:
    done = program(name, json.dumps(attack_targets))
    assert done.returncode == 0, done.stderr
    check(ATTACKS[name], Ended(**json.loads(done.stdout)))


def test_error_without_user_namespaces_has_the_commands_that_fix_it(attack_targets: dict[str, str]) -> None:
    done = program("powers", json.dumps(attack_targets), namespaces=False)
    assert done.returncode != 0
    assert "no sandbox for Python environments works" in done.stderr
    assert re.search("user.max_user_namespaces=15000|apparmor_parser", done.stderr)


def test_background_processes_end_with_the_run(tmp_path: Path, attack_targets: dict[str, str]) -> None:
    attack("staying behind", attack_targets, tmp_path)
    before = (tmp_path / "model" / "alive").stat().st_size
    time.sleep(0.4)
    assert (tmp_path / "model" / "alive").stat().st_size == before
    assert sorted(p.name for p in tmp_path.iterdir()) == ["input", "model", "run.log"]


def start_runner(tmp_path: Path, before: str = "") -> subprocess.Popen[bytes]:
    """Start a process that runs an endless program in the sandbox. Just before, it prints a line and runs `before`."""
    (tmp_path / "model").mkdir(parents=True)
    starter = (
        "import os, sys; from pathlib import Path; from polyshare.runner.sandbox.isolation import bubblewrap\n"
        "from polyshare.runner.sandbox.run import *; from harness.attackers.sandbox_attacks import bare\n"
        f"folder = Path({str(tmp_path)!r})\n"
        "code = \"import time\\nwhile True: open('/opt/ml/model/alive', 'a').write('x'); time.sleep(.05)\"\n"
        "sandbox = bubblewrap.probe(); print(flush=True)\n"
        f"{before}\n"
        "sandbox.run(Run(bare(), (os.path.realpath(sys.executable), '-c', code), "
        "(Mount(folder / 'model', '/opt/ml/model', True),), {}, Limits(), folder / 'log'))"
    )
    runner = subprocess.Popen([sys.executable, "-c", starter], cwd=ROOT, stdout=subprocess.PIPE)
    assert runner.stdout is not None
    assert runner.stdout.readline() == b"\n"
    return runner


def test_run_ends_when_its_runner_is_killed_at_its_start(tmp_path: Path) -> None:
    for milliseconds in range(0, 40, 2):
        runner = start_runner(tmp_path / str(milliseconds))
        time.sleep(milliseconds / 1000)
        runner.kill()
        runner.communicate()
    time.sleep(0.5)
    sizes = {path: path.stat().st_size for path in tmp_path.glob("*/model/alive")}
    time.sleep(0.5)
    assert {path: path.stat().st_size for path in tmp_path.glob("*/model/alive")} == sizes


def test_no_process_stays_if_the_runner_dies_before_bubblewrap_reports(tmp_path):
    def processes():
        return [one for one in psutil.process_iter(["cmdline"]) if str(tmp_path) in " ".join(one.info["cmdline"] or [])]

    runner = start_runner(tmp_path, before="bubblewrap._First = lambda info: os._exit(9)")
    runner.communicate()
    assert runner.returncode == 9
    wait_until(lambda: not processes(), seconds=20)


def test_run_ends_when_its_runner_is_killed(tmp_path: Path) -> None:
    runner = start_runner(tmp_path)
    alive = tmp_path / "model" / "alive"
    until = time.monotonic() + 20
    while not alive.exists() and time.monotonic() < until:
        time.sleep(0.05)
    runner.kill()
    runner.communicate()
    time.sleep(0.3)
    size = alive.stat().st_size
    time.sleep(0.5)
    assert alive.stat().st_size == size > 0


def test_cancelled_run_ends_immediately(tmp_path: Path) -> None:
    (tmp_path / "model").mkdir()
    run = Run(
        bare(),
        (os.path.realpath(sys.executable), "-c", "import time; time.sleep(60)"),
        (Mount(tmp_path / "model", "/opt/ml/model", True),),
        {},
        Limits(),
        tmp_path / "log",
    )
    started = time.monotonic()
    finished = bubblewrap.probe().run(run, cancelled=lambda: time.monotonic() - started > 0.5)
    assert finished.status == "cancelled"
    assert time.monotonic() - started < 5


def test_run_has_the_priority_of_its_caller(tmp_path: Path) -> None:
    code = (
        f"import os\nassert os.nice(0) == {os.nice(0)}\n"
        "session = '/proc/self/autogroup'\nassert not os.path.exists(session) or 'nice 0' in open(session).read()"
    )
    finished = bubblewrap.probe().run(Run(bare(), (os.path.realpath(sys.executable), "-c", code), log=tmp_path / "log"))
    assert finished.status == "done", finished.reason


def test_run_has_time_zones(tmp_path: Path) -> None:
    code = "import datetime, zoneinfo; print(datetime.datetime(2024, 7, 1, tzinfo=zoneinfo.ZoneInfo('Europe/Berlin')))"
    run = Run(bare(), (os.path.realpath(sys.executable), "-S", "-c", code), log=tmp_path / "log")
    finished = bubblewrap.probe().run(run)
    assert run.log.read_text() == "2024-07-01 00:00:00+02:00\n", finished.reason


@pytest.mark.parametrize("prefix", ["/tmp/conda/envs/a", f"{HOME}/conda"])
def test_python_may_be_below_a_scratch_folder(tmp_path: Path, prefix: str) -> None:
    python = Path(sys.executable).resolve()
    mounts = [Mount(python.parents[1] / name, f"{prefix}/{name}") for name in ("bin", "lib")]
    moved = Prepared("uv:moved", (*host.python_mounts(), *mounts), f"{prefix}/bin/{python.name}")
    finished = bubblewrap.probe().run(Run(moved, ("python", "-c", "import json"), log=tmp_path / "log"))
    assert finished.status == "done", finished.reason


def test_log_is_streamed_during_the_run(tmp_path: Path) -> None:
    reports: list[tuple[float, str]] = []
    code = "import time\nfor i in range(4): print('line', i, flush=True); time.sleep(.6)"
    run = Run(bare(), (os.path.realpath(sys.executable), "-c", code), (), {}, Limits(), tmp_path / "log")
    started = time.monotonic()
    finished = bubblewrap.probe().run(run, on_log=lambda tail: reports.append((time.monotonic() - started, tail)))
    assert finished.status == "done"
    assert reports
    assert reports[0][0] < 1.5
    assert "line 0" in reports[0][1]


def test_secrets_beside_a_python_of_the_user_are_not_mounted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("bin", "lib", "share/polyshare/secrets"):
        (tmp_path / name).mkdir(parents=True)
    for prefix in ("base_prefix", "base_exec_prefix"):
        monkeypatch.setattr(sys, prefix, str(tmp_path))
    assert [mount.host for mount in host.python_mounts()] == [tmp_path / "bin", tmp_path / "lib"]


def test_sandbox_lists_its_isolation_gaps() -> None:
    sandbox = bubblewrap.probe()
    assert sandbox.name.startswith("bubblewrap ")
    assert any("kernel" in gap for gap in sandbox.gaps)
