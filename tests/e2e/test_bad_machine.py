"""Stopped servers and full disks cause clear errors, lose no acknowledged data, and allow recovery."""

from __future__ import annotations

import json
import os
import re
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from harness.machines.machine import PARTS, Machine
from harness.machines.small_disk import fill, mounted
from harness.waiting import wait_until

pytestmark = pytest.mark.slow
MIB = 1024**2


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    made = tmp_path / "some"
    made.mkdir()
    (made / "data.bin").write_bytes(os.urandom(1000))
    return made


@pytest.mark.in_ci("store")
@pytest.mark.parametrize(
    ("part", "message"),
    [("functions", "start the stack with polyshare up"), ("store", "object store"), ("runner", "")],
)
def test_stopped_component_is_reported_and_work_resumes_afterwards(
    stack: Machine, folder: Path, tmp_path: Path, part: str, message: str
) -> None:
    before = stack.json("dataset", "add", str(folder), "--name", f"before-{part}")["id"]
    (folder / "more").write_bytes(os.urandom(1000))
    with stack.without(part):
        done = stack.polyshare("dataset", "add", str(folder), "--name", f"meanwhile-{part}", expect=2 if message else 0)
        assert message in done.stderr
        assert part in _failed_checks(stack)
    _wait_until_healthy(stack)
    if message:
        stack.polyshare("dataset", "add", str(folder), "--name", f"meanwhile-{part}")
    assert [asset.version for asset in stack.client().list(name=f"meanwhile-{part}").assets] == [1]
    _check_dataset(stack, before, tmp_path / "before")


@pytest.mark.exhaustive
def test_datasets_registered_without_the_chain_are_anchored_later(stack: Machine, folder: Path, tmp_path: Path) -> None:
    stack.polyshare("dataset", "add", str(folder), "--name", "early")
    stack.polyshare("status", "local/early", "--follow")
    stack.polyshare("fetch", "local/early", "-o", str(tmp_path / "early"))
    with stack.without("chain"):
        registered = stack.json("dataset", "add", str(folder), "--name", "unanchored")
        assert not registered["anchored"]
        done = stack.polyshare("verify", str(tmp_path / "early"))  # with the proof from the download
        assert re.search("newer proof .* does not answer", done.stdout)
    _wait_until_healthy(stack)
    status = stack.json("status", registered["id"], "--follow")
    assert status["anchored"]
    _check_dataset(stack, registered["id"], tmp_path / "unanchored")


@pytest.fixture
def small_disk(tmp_path: Path) -> Iterator[Machine]:
    """A stack whose data folder is on a separate 700 MiB disk."""
    with mounted(tmp_path / "home" / "data", 700), Machine(tmp_path / "home").running() as machine:
        yield machine


@pytest.mark.exhaustive
def test_full_disk_loses_no_acknowledged_data(small_disk: Machine, folder: Path, tmp_path: Path) -> None:
    before = small_disk.json("dataset", "add", str(folder), "--name", "before")["id"]
    filler = small_disk.layout.data / "filler"
    (folder / "large").write_bytes(os.urandom(MIB) * 64)
    fill(filler, leave=MIB)
    acknowledged = [before]
    for name, path in (("large", folder), ("small", folder / "data.bin")):
        done = small_disk.polyshare("dataset", "add", str(path), "--name", name, expect=None)
        if done.returncode == 0:
            acknowledged.append(small_disk.client().list(name=name).assets[0].id)
        else:
            assert done.returncode in (1, 2), done.stderr  # refused beforehand, or by the store
            assert "disk" in done.stderr, done.stderr
    assert len(acknowledged) < 3, "64 MiB can't have been stored"
    assert "disk" in _failed_checks(small_disk)
    filler.unlink()
    _wait_until_healthy(small_disk)
    for name, path in (("large", folder), ("small", folder / "data.bin")):
        small_disk.polyshare("dataset", "add", str(path), "--name", f"{name}-after")
        small_disk.polyshare("status", f"local/{name}-after", "--follow")
    for asset in acknowledged:
        _check_dataset(small_disk, asset, tmp_path / asset)


def test_first_start_on_a_full_disk_fails_with_a_clear_error(tmp_path: Path) -> None:
    with mounted(tmp_path / "home" / "data", 64):
        assert "free some space" in Machine(tmp_path / "home").polyshare("up", "--detach", expect=2).stderr


def _wait_until_healthy(stack: Machine) -> None:
    wait_until(lambda: all(stack.part(part) for part in PARTS), 60, "not all parts run again")
    deadline = time.monotonic() + 120
    # The doctor always reports a small disk.
    while failed := {what: how for what, how in _failed_checks(stack).items() if what != "disk"}:
        assert time.monotonic() < deadline, f"not well again: {failed}"
        time.sleep(0.5)


def _failed_checks(stack: Machine) -> dict[str, str]:
    """The doctor's failed checks with their findings."""
    found = json.loads(stack.polyshare("doctor", "--json", expect=None).stdout)["findings"]
    return {finding["what"]: finding["found"] for finding in found if not finding["well"]}


def _check_dataset(stack: Machine, asset: str, out: Path) -> None:
    stack.polyshare("status", asset, "--follow")  # retried until it is anchored, which may have been interrupted
    stack.polyshare("fetch", asset, "-o", str(out))
    stack.polyshare("verify", str(out))
