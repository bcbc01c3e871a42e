"""The client notices a log that was rewritten, also without witnesses."""

from __future__ import annotations

import json
import shutil
from hashlib import sha256
from pathlib import Path

import pytest

from harness.fakes.ledger import FakeLedger
from harness.fakes.ledger_state import header_of
from harness.worlds.proven_world import ProvenWorld
from polyshare.client.proofs.memory import CheckpointMemory
from polyshare.core.api import AssetDocument, LedgerProof
from polyshare.errors import Mismatch
from polyshare.registry.ledger.log import HeaderLog
from polyshare.verify.ledger.headers import Header


@pytest.fixture
def log(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    return HeaderLog(tmp_path / "log")


def block(number, time=None, state=None):
    return Header(header_of(sha256(str(state or number).encode()).digest(), number, time or 1000 + number))


def see(log, header, key=None):
    memory = CheckpointMemory(key or log.key.text)
    memory.extend(log.prove(header.encoded, memory.size), header)


def without_headers(tmp_path):
    shutil.copytree(tmp_path / "log", tmp_path / "other", ignore=shutil.ignore_patterns("headers", "checkpoint"))
    return HeaderLog(tmp_path / "other")


def test_growing_log_is_accepted_and_a_rewritten_one_is_not(log, tmp_path):
    for number in (1, 2, 3, 4, 5, 6, 7, 8, 9, 9):
        see(log, block(number))
    with pytest.raises(Mismatch, match="older state"):
        see(log, block(1))
    rewritten = without_headers(tmp_path)
    for number in range(20, 32):
        with pytest.raises(Mismatch, match="REWROTE"):
            see(rewritten, block(number))
    assert CheckpointMemory(log.key.text).size == 9


def test_corrected_clock_is_no_rewrite(log):
    see(log, block(1, time=5000))
    see(log, block(2, time=4400))
    assert CheckpointMemory(log.key.text).size == 2


def test_other_blocks_with_the_same_state_are_no_rewrite(log, tmp_path):
    see(log, block(1))
    see(log, block(2, state="all records"))
    restored = without_headers(tmp_path)
    see(restored, block(3, state="all records"))
    see(restored, block(4))
    assert CheckpointMemory(log.key.text).size == 2


def test_memory_of_an_earlier_release_still_notices_an_older_state(log):
    see(log, block(5))
    memory = CheckpointMemory(log.key.text)
    memory.path.write_text(json.dumps({"size": 1, "root": memory.root.hex(), "time": 1005}))
    with pytest.raises(Mismatch, match="older state"):
        see(log, block(4))
    see(log, block(6))


def test_replaced_log_is_reported_even_to_a_client_that_saw_nothing(log):
    pinned = log.key.text
    log.replace(1_800_000_000)
    with pytest.raises(Mismatch, match=r"REWROTE.*replaced the log"):
        see(log, block(1), key=pinned)


def test_files_of_a_rewritten_ledger_are_a_mismatch(log, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Their own proof may be of the old ledger or of the new one."""
    see(log, block(1))
    rewritten = without_headers(tmp_path)
    world = ProvenWorld(tmp_path / "world", FakeLedger())

    def ask(document: AssetDocument) -> LedgerProof:
        see(rewritten, block(2))
        raise AssertionError("unreachable")

    folder = world.fetch(world.proven(world.dataset))
    assert world.verify(folder, node=False).exit_code == 0
    monkeypatch.setattr(world, "ask", ask)
    report = world.verify(folder)
    assert (report.exit_code, report.claims[-1].name) == (1, "newer proof")
    assert "REWROTE" in report.claims[-1].detail


def test_a_process_remembers_without_a_writable_home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", "/dev/null/state")
    log = HeaderLog(tmp_path / "log")
    see(log, block(1))
    assert CheckpointMemory(log.key.text).size == 1
