"""Witnesses cosign a log: the small one of `polyshare witness run`, and litewitness, which public logs use."""

from __future__ import annotations

import shutil
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import httpx
import pytest

from harness.fakes.ledger_state import header_of
from harness.paths import ROOT
from harness.servers.http_server import free_port, running
from harness.worlds.ledger_world import Assets, Chain, chain
from polyshare.core.api import LedgerProof, SealedHeader
from polyshare.core.domain.trust_root import Log, TrustRoot
from polyshare.errors import Undecided
from polyshare.registry.ledger.log import HeaderLog, Standing, Witness
from polyshare.stack.ledger.witness import WitnessSigner, serve_witness
from polyshare.verify.checks.proof import check_block
from polyshare.verify.ledger.notes import VerifierKey, check_checkpoint

PROGRAMS = ROOT / ".make" / "witness"
Start = Callable[[VerifierKey], Witness]  # starts a witness that knows a log


@pytest.fixture(params=["ours", "litewitness"])
def start(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Start]:
    stops: list[Callable[[], object]] = []

    def ours(log: VerifierKey) -> Witness:
        signer = WitnessSigner(tmp_path / "witness", "witness.example/w1", [log])
        server = serve_witness(signer, "127.0.0.1", 0)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        stops.append(server.shutdown)
        return Witness(f"http://127.0.0.1:{server.server_port}", signer.key)

    def litewitness(log: VerifierKey) -> Witness:
        folder, port = tmp_path / "w", free_port()
        folder.mkdir()
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "key"], check=True)
        agent = subprocess.Popen(["ssh-agent", "-D", "-a", "agent.sock"], cwd=folder, stdout=subprocess.DEVNULL)
        stops.append(agent.kill)
        wait_for(lambda: (folder / "agent.sock").exists())
        subprocess.run(["ssh-add", "-q", "key"], cwd=folder, env={"SSH_AUTH_SOCK": "agent.sock"}, check=True)
        control = [PROGRAMS / "witnessctl"]
        subprocess.run([*control, "add-log", "-db", "db", "-origin", log.name], cwd=folder, check=True)
        subprocess.run(
            [*control, "add-key", "-db", "db", "-origin", log.name, "-key", log.text], cwd=folder, check=True
        )
        shown = subprocess.run(["ssh-keygen", "-lf", "key.pub"], cwd=folder, capture_output=True, text=True, check=True)
        command = [PROGRAMS / "litewitness", "-db", "db", "-name", "witness.example/w1", "-ssh-agent", "agent.sock"]
        command += ["-listen", f"127.0.0.1:{port}", "-key", shown.stdout.split()[1]]
        with (folder / "log").open("wb") as output:
            server = subprocess.Popen(command, cwd=folder, stdout=output, stderr=output)
        stops.append(server.kill)
        wait_for(lambda: "vkey=" in (folder / "log").read_text() and "listening" in (folder / "log").read_text())
        key = (folder / "log").read_text().partition("vkey=")[2].split()[0]
        return Witness(f"http://127.0.0.1:{port}", VerifierKey(key))

    if request.param == "litewitness" and not (PROGRAMS / "litewitness").exists():
        pytest.skip("litewitness is not built: make test-witness builds it, with go")
    yield ours if request.param == "ours" else litewitness
    for stop in reversed(stops):
        stop()


def wait_for(condition: Callable[[], bool]) -> None:
    end = time.monotonic() + 20
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.05)


def signers(log: HeaderLog, header: bytes, witness: Witness) -> list[str]:
    return check_checkpoint(log.prove(header).checkpoint, log.key, [witness.key])[1]


@pytest.mark.slow
def test_witness_signs_a_growing_log_and_refuses_a_rewritten_one(start: Start, tmp_path: Path) -> None:
    log = HeaderLog(tmp_path / "log")
    for number in range(3):
        log.prove(b"header %d" % number)
    witness = start(log.key)
    log.set_witnesses([witness])
    for number in range(2, 9):
        assert signers(log, b"header %d" % number, witness) == ["witness.example/w1"]
    restarted = HeaderLog(tmp_path / "log")
    assert signers(restarted, b"header 9", witness) == ["witness.example/w1"]

    shutil.copytree(tmp_path / "log", tmp_path / "rewritten")
    (tmp_path / "rewritten" / "headers").unlink()
    rewritten = HeaderLog(tmp_path / "rewritten")
    for number in range(15):
        assert signers(rewritten, b"another header %d" % number, witness) == []
    assert rewritten.ask_witnesses() == [(witness, Standing.AHEAD)]
    rewritten.replace(1_800_000_000)
    assert rewritten.ask_witnesses() == [(witness, Standing.UNKNOWN)]
    assert signers(log, b"header 10", witness) == ["witness.example/w1"]


@pytest.mark.slow
def test_proof_names_its_witnesses_and_lacks_an_unreachable_one(start: Start, tmp_path: Path) -> None:
    with chain(tmp_path / "chain") as running:
        witness = start(running.folder.log.key)
        running.folder.log.set_witnesses([witness])
        assert _vouched(running) == "the operator's key and 1 of 1 witnesses"
        running.folder.log.set_witnesses([Witness(f"http://127.0.0.1:{free_port()}", witness.key)])
        with pytest.raises(Undecided, match="only 0 did"):
            _vouched(running)


def _vouched(running: Chain) -> str:
    ledger, assets = running.ledger(), Assets(running.trust_root)
    entry = assets.record(parents=0)
    ledger.send(ledger.sign([entry], ledger.next_nonce()).raw)
    wait_for(lambda: bool(ledger.asset(assets.address(entry)).code))
    finality = ledger.finality()
    assert isinstance(finality, Log)
    assert finality.quorum == 1
    root = TrustRoot(running.trust_root.chain_id, running.trust_root.registry, {}, finality)
    return check_block(ledger.prove(assets.address(entry)), root).by


def test_requests_that_are_not_checkpoints_are_refused(tmp_path: Path) -> None:
    log = HeaderLog(tmp_path / "log")
    signer = WitnessSigner(tmp_path / "witness", "w", [log.key])
    note = log.prove(b"header").checkpoint
    assert signer.add_checkpoint(f"old 0\n\n{note}".encode())[0] == 200
    assert signer.add_checkpoint(f"old 0\n\n{note}".encode()) == (409, "1\n")
    assert signer.add_checkpoint(f"old 1\n\n{note}".encode())[0] == 200
    for body, status in {
        b"": 400,
        b"\xff": 400,
        b"old x\n\n": 400,
        b"old 0\n!\n\n" + note.encode(): 400,
        b"old 5\n\n" + note.encode(): 400,
        b"old 1\n\n" + note.replace("\n1\n", "\n2\n").encode(): 403,
        b"old 1\n\n" + note.replace("polyshare/", "other/").encode(): 404,
    }.items():
        assert signer.add_checkpoint(body)[0] == status, body
    server = serve_witness(signer, "127.0.0.1", 0)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}"
    assert httpx.post(url + "/add-checkpoint", content=b"x" * 70_000).status_code == 413
    assert httpx.post(url + "/else", content=b"").status_code == 404
    server.shutdown()


def test_idle_log_is_dated_by_its_witness_without_growing(tmp_path: Path) -> None:
    log, header, now = HeaderLog(tmp_path / "log"), header_of(bytes(32), 1, 1000), int(time.time())
    signer = WitnessSigner(tmp_path / "witness", "witness.example/w1", [log.key])
    signed = tmp_path / "witness" / f"{log.key.key.hex()}.json"

    def vouched_at(at: int, finality: Log | None = None) -> int:
        proof = LedgerProof(block=SealedHeader(header), log=log.prove(header, newest_at=at), nodes=[])
        assert proof.log.index == 0
        return check_block(proof, TrustRoot(1, bytes(20), {}, finality or log.trust())).time

    with running(serve_witness(signer, "127.0.0.1", 0)) as url:
        log.set_witnesses([Witness(url, signer.key)])
        assert now <= vouched_at(now) < now + 5
        signed.unlink()
        vouched_at(now + 1)
        log.prove(header)
        assert not signed.exists(), "the witness is not asked for every proof"
        renewed = vouched_at(now + 3600)
        assert signed.exists()
    assert vouched_at(now + 7200) == renewed < now + 10, "a silent witness's signature stays, and gets old"
    assert vouched_at(now + 7200, Log(log.key.text)) == now + 7200
