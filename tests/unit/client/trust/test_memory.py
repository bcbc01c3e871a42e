"""The client notices a log that was rewritten, also without witnesses."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from polyshare.api import AssetDocument, LedgerProof
from polyshare.client.trust.memory import Memory
from polyshare.errors import Mismatch
from polyshare.ledger.embedded.log import HeaderLog
from tests.fakes.ledger import FakeLedger
from tests.support.proven_world import World


def test_growing_log_is_accepted_and_a_rewritten_one_is_not(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    log = HeaderLog(tmp_path / "log")
    for number in range(9):
        memory = Memory(log.key.text)
        assert memory.size == number
        memory.extend(log.prove(b"header %d" % number, memory.size), number)
    memory.extend(log.prove(b"header 8", 9), 8)
    with pytest.raises(Mismatch, match="older state"):
        memory.extend(log.prove(b"header 1", 9), 1)
    shutil.copytree(tmp_path / "log", tmp_path / "other")
    (tmp_path / "other" / "headers").unlink()
    rewritten = HeaderLog(tmp_path / "other")
    for number in range(12):
        with pytest.raises(Mismatch, match="REWROTE"):
            Memory(log.key.text).extend(rewritten.prove(b"another header %d" % number, 9), 20)
    assert Memory(log.key.text).size == 9


def test_files_of_a_rewritten_ledger_are_a_mismatch(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Their own proof may be of the old ledger or of the new one."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    log = HeaderLog(tmp_path / "log")
    Memory(log.key.text).extend(log.prove(b"header"), 1)
    (tmp_path / "log" / "headers").unlink()
    rewritten = HeaderLog(tmp_path / "log")
    rewritten.prove(b"another header")
    world = World(tmp_path / "world", FakeLedger())

    def ask(document: AssetDocument) -> LedgerProof:
        Memory(log.key.text).extend(rewritten.prove(b"one more", 1), 2)
        raise AssertionError("unreachable")

    folder = world.fetch(world.proven(world.dataset))
    assert world.verify(folder, node=False).exit_code == 0
    monkeypatch.setattr(world, "ask", ask)
    report = world.verify(folder)
    assert (report.exit_code, report.claims[-1].name) == (1, "newer proof")
    assert "REWROTE" in report.claims[-1].detail


def test_a_proof_is_accepted_without_a_writable_home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", "/dev/null/state")
    log = HeaderLog(tmp_path / "log")
    Memory(log.key.text).extend(log.prove(b"header"), 1)
    assert Memory(log.key.text).size == 0
