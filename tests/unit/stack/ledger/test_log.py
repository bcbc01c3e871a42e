"""The log of block headers, checked with the functions of verifiers and witnesses."""

from __future__ import annotations

import shutil
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from harness.fakes.ledger_state import header_of
from harness.servers.http_server import running
from polyshare.core.domain.tree import Tree, check, check_growth, root
from polyshare.errors import Mismatch
from polyshare.registry.ledger.log import HeaderLog, Standing, Witness
from polyshare.stack.ledger.witness import WitnessSigner, serve_witness
from polyshare.verify.ledger.notes import VerifierKey, check_checkpoint, signature_line


def test_growing_tree_has_the_root_and_the_proofs_of_rfc_6962() -> None:
    leaves = [b"%d" % number for number in range(40)]
    tree = Tree(())
    roots = {}
    for size, leaf in enumerate(leaves, 1):
        tree.append(leaf)
        roots[size] = tree.root
        assert tree.root == root(leaves[:size])
        for index in range(size):
            check(leaves[index], index, size, tree.prove(index), tree.root)
        for old in range(1, size + 1):
            proof = tree.prove_growth(old)
            check_growth(old, roots[old], size, tree.root, proof)
            for wrong in ([*proof, b"x" * 32], proof[:-1], [b"x" * 32, *proof[1:]]):
                if wrong != proof:
                    with pytest.raises(Mismatch):
                        check_growth(old, roots[old], size, tree.root, wrong)
            with pytest.raises(Mismatch):
                check_growth(old, b"x" * 32, size, tree.root, proof)


def test_processes_share_a_log(tmp_path: Path) -> None:
    one, other = HeaderLog(tmp_path), HeaderLog(tmp_path)
    assert one.key == other.key
    headers = [b"header %d" % number for number in range(9)]
    for number, header in enumerate(headers):
        for log in (one, other) if number % 2 else (other, one):
            proof = log.prove(header)
            checkpoint, witnesses = check_checkpoint(proof.checkpoint, VerifierKey(one.key.text), [])
            assert (proof.index, checkpoint.size, witnesses) == (number, number + 1, [])
            check(header, proof.index, checkpoint.size, proof.hashes, checkpoint.root)
    assert HeaderLog(tmp_path).prove(headers[-1]) == proof


def test_half_a_header_of_a_crash_is_overwritten(tmp_path: Path) -> None:
    HeaderLog(tmp_path).prove(b"first")
    with (tmp_path / "headers").open("ab") as file:
        file.write(b"\0\0\0\x09half")
    proof = HeaderLog(tmp_path).prove(b"second")
    assert proof.index == 1
    assert HeaderLog(tmp_path).prove(b"second") == proof


@contextmanager
def witnessed(log: HeaderLog, signer: WitnessSigner) -> Iterator[None]:
    """Serve a witness, and have the log ask it."""
    with running(serve_witness(signer, "127.0.0.1", 0)) as url:
        log.set_witnesses([Witness(url, signer.key)])
        yield


@pytest.mark.parametrize("more", ["signatures", "digits"])
def test_witness_that_answers_too_much_does_not_break_the_log(tmp_path: Path, more: str) -> None:
    class Talkative(WitnessSigner):
        def add_checkpoint(self, body: bytes) -> tuple[int, str]:
            status, text = super().add_checkpoint(body)
            if more == "digits":
                return 409, "9" * 5000
            return status, text + signature_line("stranger", bytes(68)) * 31

    log = HeaderLog(tmp_path / "log")
    signer = Talkative(tmp_path / "witness", "witness", [log.key])
    with witnessed(log, signer):
        for header in (b"first", b"second"):
            checkpoint, names = check_checkpoint(log.prove(header).checkpoint, log.key, [signer.key])
            assert names == (["witness"] if more == "signatures" else [])
    assert checkpoint.size == 2


def test_silent_witness_delays_one_proof_and_not_all(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    asked, go_on = list[bytes](), threading.Event()

    class Silent(WitnessSigner):
        def add_checkpoint(self, body: bytes) -> tuple[int, str]:
            asked.append(body)
            go_on.wait(60)
            return super().add_checkpoint(body)

    monkeypatch.setattr("polyshare.registry.ledger.log._WITNESS_SECONDS", 0.1)
    log = HeaderLog(tmp_path / "log")
    signer = Silent(tmp_path / "witness", "witness", [log.key])
    with witnessed(log, signer):
        for header in (b"first", b"second"):
            log.prove(header)
        assert len(asked) == 1
        go_on.set()


def test_log_has_one_header_for_each_state(tmp_path: Path) -> None:
    log = HeaderLog(tmp_path)
    first, restarted, changed = header_of(b"a" * 32, 1, 10), header_of(b"a" * 32, 2, 20), header_of(b"b" * 32, 3, 30)
    log.prove(log.header_for(first))
    assert [log.header_for(restarted), log.header_for(changed)] == [first, changed]


@pytest.mark.parametrize("later", [0, 1, 3])
def test_witness_refuses_a_log_that_lost_entries_and_signs_its_replacement(tmp_path: Path, later: int) -> None:
    def standing(log: HeaderLog, signer: WitnessSigner) -> Standing:
        with witnessed(log, signer):
            return log.ask_witnesses()[0][1]

    log = HeaderLog(tmp_path / "log")
    signer = WitnessSigner(tmp_path / "witness", "witness", [log.key])
    log.prove(b"kept")
    restored = HeaderLog(Path(shutil.copytree(tmp_path / "log", tmp_path / "backup")))
    log.prove(b"lost")
    assert standing(log, signer) == Standing.SIGNS
    for number in range(later):
        restored.prove(b"new %d" % number)
    assert standing(restored, signer) == Standing.AHEAD
    restored.replace(1_800_000_000)
    assert restored.key.name == f"{log.key.name}/since-1800000000"
    assert standing(restored, signer) == Standing.UNKNOWN
    assert standing(restored, WitnessSigner(tmp_path / "witness", "witness", [restored.key])) == Standing.SIGNS
