"""Machines that refuse bubblewrap or a cgroup controller. A script stands in for the container engine."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from harness.paths import HARNESS
from harness.samples.folders import write
from polyshare.runner.sandbox.isolation import bubblewrap
from polyshare.runner.sandbox.isolation.remedy import remedy

ENGINE = """#!/bin/sh
case "$*" in
version*) echo 5 ;;
inspect*) exit 1 ;;
{fault} ;;
*/nothing) echo "no /nothing" >&2; exit 127 ;;
run*) echo "$@" > "$0.ran" ;;
esac
"""
RUN = """
from pathlib import Path
from polyshare.runner.sandbox import choose_sandbox as choose
from polyshare.runner.sandbox.run import Prepared, Run
sandbox = choose("uv:")
sandbox.run(Run(Prepared("uv:any"), ("python", "train.py"), cores=frozenset({0}), log=Path("log").absolute()))
print(sandbox.name, sandbox.gaps)
"""


def refused(folder: Path, fault: str, *command: str) -> subprocess.CompletedProcess[str]:
    """Run a command without user namespaces, and with engines that have a fault: a case of the script."""
    for name in ("podman", "docker"):
        (folder / name).write_text(ENGINE.format(fault=fault))
        (folder / name).chmod(0o755)
    environ = {**os.environ, "PATH": f"{folder}:{os.environ['PATH']}", "TMPDIR": str(folder)}
    prefix = sys.executable, HARNESS / "machines/without_namespaces.py"
    done = subprocess.run([*prefix, *command], env=environ, cwd=folder, capture_output=True, text=True, timeout=120)
    if "machines/without_namespaces.py" in done.stderr:
        pytest.skip("this machine refuses user namespaces to the test itself")
    return done


@pytest.mark.parametrize(
    ("fault", "options"),
    [
        ("never) exit", {"--cpuset-cpus", "--memory"}),
        ("*--cpuset-cpus*) echo 'controller cpuset is not available' >&2; exit 126", {"--memory"}),
        ("*--cpuset-cpus*) echo 'cpuset.cpus: No such file or directory' >&2; exit 127", {"--memory"}),
        ("*--memory*) echo 'Resource limits are not supported and ignored; no /nothing' >&2; exit 127", set()),
    ],
)
def test_engine_replaces_bubblewrap_with_the_limits_that_it_has(tmp_path: Path, fault: str, options: set[str]) -> None:
    done = refused(tmp_path, fault, sys.executable, "-c", RUN)
    assert done.stdout.startswith("podman 5"), done.stderr
    ran = (tmp_path / "podman.ran").read_text().split()
    assert {"--network=none", "--read-only", "--cap-drop=ALL", "/usr:/usr:ro"} <= set(ran)
    assert ran[-2:] == ["/opt/polyshare/environment/bin/python", "train.py"]
    assert {"--cpuset-cpus", "--memory"} & set(ran) == options
    assert ("no cpuset" in done.stdout) == ("--cpuset-cpus" not in options)
    assert ("memory and processes are sampled" in done.stdout) == ("--memory" not in options)


def test_own_jobs_run_as_processes_if_python_fails_in_the_engine(tmp_path: Path) -> None:
    program = (
        "from polyshare.runner.sandbox import choose_sandbox as choose\n"
        "print(choose('uv:', trusted=True).name); choose('uv:')"
    )
    done = refused(tmp_path, "*writable*) exit 1", sys.executable, "-c", program)
    assert (done.returncode, done.stdout) == (1, "a process without namespaces\n")
    assert re.search(r"max_user_namespaces=15000|apparmor_parser", done.stderr)


APPARMOR = {"proc/sys/kernel/apparmor_restrict_unprivileged_userns": "1\n"}


@pytest.mark.parametrize(
    ("files", "installed", "fix"),
    [
        (APPARMOR, True, "apparmor_parser -r /etc/apparmor.d/bwrap-userns-restrict"),
        (APPARMOR, False, "apt-get install bubblewrap apparmor-profiles"),
        ({**APPARMOR, ".dockerenv": ""}, True, "seccomp=unconfined"),
        ({"run/.containerenv": ""}, True, "unmask=ALL"),
        ({"proc/sys/kernel/unprivileged_userns_clone": "0\n"}, True, "kernel.unprivileged_userns_clone=1 | sudo tee"),
        ({"usr/bin/dnf": "", ".dockerenv": ""}, False, "sudo dnf install bubblewrap"),
    ],
)
def test_fix_suits_the_machine(tmp_path: Path, files: dict[str, str], installed: bool, fix: str) -> None:
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert fix in remedy(installed=installed, root=tmp_path)


def test_advice_for_a_container_names_the_restriction_of_its_host(tmp_path):
    write(tmp_path, {".dockerenv": "", "proc/sys/kernel/apparmor_restrict_unprivileged_userns": "1"})
    assert "apparmor_restrict_unprivileged_userns=0` on its host" in remedy(installed=True, root=tmp_path)


def test_old_bubblewrap_is_passed_over(tmp_path, monkeypatch):
    for version in ("0.6.1", "0.10.0"):
        write(tmp_path, {f"{version}/bwrap": f"#!/bin/sh\necho bubblewrap {version}"})
        (tmp_path / version / "bwrap").chmod(0o755)
    installed = {"/usr/bin": tmp_path / "0.6.1/bwrap", os.path.dirname(sys.executable): tmp_path / "0.10.0/bwrap"}
    monkeypatch.setattr("shutil.which", lambda _, path: installed.get(path))
    assert bubblewrap.find_bubblewrap() == tmp_path / "0.10.0/bwrap"
