"""The complete workflow as an ordinary user, with user namespaces allowed and forbidden.

Needs root, to switch to an ordinary user. Without root, all other tests cover this case.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from harness.machines.machine import Machine, polyshare_command
from harness.paths import CACHE, HARNESS
from polyshare.runner.sandbox import environment

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user"),
]
UID = 65534
PROGRAM = "import os; open(os.environ['SM_MODEL_DIR'] + '/who', 'w').write('somebody')"
FIX = "user.max_user_namespaces=15000|apparmor_parser"
REFUSE = (sys.executable, str(HARNESS / "machines/without_namespaces.py"))
AS_USER = ("setpriv", f"--reuid={UID}", f"--regid={UID}", "--clear-groups", "env")
# If the interpreter is in root's private home folder, a mount namespace makes it visible to the user.
SHOW = """
set -e
mount --bind "$1" "$3"
mount -t tmpfs -o mode=755 none "$2"
mkdir -p "$1"
mount --bind "$3" "$1"
shift 3
exec "$@"
"""


@pytest.fixture(scope="module")
def user() -> Iterator[Machine]:
    """A user with an empty home folder and read access to root's prepared environments."""
    environment.prepare_environment(environment.resolve_environment("uv:sklearn"), CACHE)
    home = Path(tempfile.mkdtemp(prefix="polyshare-user-"))
    (home / "python").mkdir()
    (home / "code").mkdir()
    (home / "code" / "train.py").write_text(PROGRAM)
    (home / "data.csv").write_text("1,2,3\n")
    for path in (home, *home.rglob("*")):
        os.chown(path, UID, UID)
    machine = Machine(home, prefix=_as_user(home), DOCKER_HOST=f"unix://{home}/no-docker")
    if subprocess.run([*machine.prefix, polyshare_command(), "--version"], check=False, timeout=60).returncode:
        shutil.rmtree(home)
        pytest.skip("another user can't read this checkout or its Python, and can't be shown it")
    try:
        yield machine
    finally:
        machine.clean()
        shutil.rmtree(home, ignore_errors=True)


def test_complete_workflow_as_an_ordinary_user(user: Machine) -> None:
    if not _may_make_namespaces(user):
        pytest.skip("this machine refuses user namespaces to ordinary users")
    user.up()
    supervisor = user.supervisor()
    assert supervisor is not None
    assert {process.uids().effective for process in (supervisor, *supervisor.children(recursive=True))} == {UID}
    user.json("dataset", "add", str(user.home / "data.csv"), "--name", "numbers")
    model = _train(user, "model")
    status = user.json("status", model, "--follow")
    assert (status["state"], status["reason"]) == ("trained", None)
    user.polyshare("fetch", model, "-o", str(user.home / "out"))
    user.polyshare("verify", str(user.home / "out"))
    assert (user.home / "out" / "who").read_text() == "somebody"
    run = user.client().document(model).result
    assert run is not None
    assert "as user" in str(run.run)
    user.polyshare("down")


def test_training_without_user_namespaces_runs_as_a_plain_process(user: Machine) -> None:
    allowed = user.prefix
    user.prefix = (*allowed, *REFUSE)
    try:
        started = user.polyshare("up", "--detach", "--json")
        doctor = user.polyshare("doctor", expect=1).stdout
    finally:
        user.prefix = allowed
    assert json.loads(started.stdout)["sandbox"] == "a process without namespaces"
    assert re.search(FIX, doctor)
    assert "other users of this machine can rewrite the embedded ledger" in doctor
    node = user.part("chain")
    assert node is not None
    (port,) = node.net_connections("tcp")
    assert port.laddr.ip not in ("0.0.0.0", "127.0.0.1")
    if not user.json("list")["assets"]:
        user.json("dataset", "add", str(user.home / "data.csv"), "--name", "numbers")
    assert user.json("status", _train(user, "plain"), "--follow")["state"] == "trained"
    user.polyshare("down")


def _train(user: Machine, name: str) -> str:
    command = [
        "model",
        "add",
        "--dataset",
        "local/numbers",
        "--image",
        "uv:sklearn",
        "--source",
        str(user.home / "code"),
    ]
    return str(user.json(*command, "--name", name, "--no-translate")["id"])


def _may_make_namespaces(user: Machine) -> bool:
    done = subprocess.run([*user.prefix, "unshare", "--user", "true"], capture_output=True, timeout=30, check=False)
    return done.returncode == 0


def _as_user(home: Path) -> tuple[str, ...]:
    python = Path(sys.base_prefix).resolve()
    closed = next((folder for folder in reversed(python.parents) if folder.stat().st_mode & 0o005 != 0o005), None)
    if closed is None:
        return AS_USER
    shown = ("sh", "-c", SHOW, "sh", str(python), str(closed), str(home / "python"))
    return ("unshare", "--mount", "--propagation", "private", *shown, *AS_USER)
