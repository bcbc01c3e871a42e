"""What jobs leave in a container engine: containers and images. A script stands in for the engine."""

from __future__ import annotations

import os
import signal
from pathlib import Path

import pytest

from harness.servers.job_platform import Platform
from harness.servers.local_runner import daemon
from harness.waiting import wait_until
from polyshare.errors import TooLarge
from polyshare.runner.jobs.local import LocalRunner
from polyshare.runner.sandbox.isolation import container

# A container is a file with its arguments. Like a real one, it outlives the process that started it.
ENGINE = """#!/bin/sh
cd "$(dirname "$0")"
for last; do :; done
case "$1" in
version) echo 1 ;;
info) pwd ;;
inspect) exit 1 ;;
image) echo 5000 ;;
rmi) touch removed ;;
pull) [ "$last" != endless ] || { head -c 50000000 /dev/urandom > layer; exec sleep 20; } ;;
ps) grep -lsF -- "${last#label=}" polyshare-*; exit 0 ;;
kill|rm) rm -f "$last" ;;
run) [ "$last" != /nothing ] || { echo "no $last" >&2; exit 127; }
     name=$(echo "$@" | grep -o 'name polyshare-[0-9a-f]*' | cut -c6-)
     echo "$@" > "$name"; echo $PPID >> parents
     for _ in $(seq 200); do [ -e "$name" ] && sleep 0.1; done ;;
esac
"""


@pytest.fixture
def engine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for name in ("podman", "docker"):
        (tmp_path / name).write_text(ENGINE)
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    return tmp_path


def test_container_of_a_killed_job_is_removed_before_the_retry(engine: Path, platform: Platform) -> None:
    image, parents = "oci:trainer@sha256:" + "5e" * 32, engine / "parents"
    parents.touch()
    LocalRunner(engine / "spool").submit(platform.add("train", {"train": {"d": b"1"}}, environment=image))
    with daemon(engine / "spool"):
        wait_until(parents.read_text, 30)
        os.kill(int(parents.read_text()), signal.SIGKILL)
        wait_until(lambda: len(parents.read_text().split()) == 2, 30)
        assert len(list(engine.glob("polyshare-*"))) == 1


def test_pull_has_a_size_limit(engine: Path) -> None:
    container.pull(("podman",), "small")
    with pytest.raises(TooLarge):
        container.pull(("podman",), "endless", limit=10_000)
    assert not (engine / "removed").exists()
    with pytest.raises(TooLarge):
        container.pull(("podman",), "small", limit=4000)
    assert (engine / "removed").exists()
