"""No backup destroys another, no damaged one is restored unnoticed, and a restore hides no lost record."""

import random
import shutil
import signal
import subprocess
import sys
import threading

import pytest

from harness.machines.machine import Machine
from harness.waiting import wait_until
from polyshare.core.disk.progress import Silent
from polyshare.errors import Conflict
from polyshare.registry.operations.recovery.check import CheckTally
from polyshare.stack.backup.folder import locked_backup
from polyshare.stack.backup.inspect import inspect_backup, open_backup
from polyshare.stack.backup.journal import read_entries
from polyshare.stack.ledger.witness import WitnessSigner, serve_witness
from polyshare.verify.ledger.notes import VerifierKey

pytestmark = pytest.mark.slow

UNDO = "--undo-later-changes"

# `polyshare backup`, killed before its Nth change in the backup's folder.
KILLED = """
import itertools, os, sys
from polyshare.cli import main
folder, last, changes = sys.argv[1], int(sys.argv[2]), itertools.count(1)
def count(event, arguments):
    is_change = event in ("os.rename", "os.remove", "os.rmdir", "shutil.rmtree")
    if is_change and str(arguments[0]).startswith(folder) and next(changes) == last:
        os.kill(os.getpid(), 9)
sys.addaudithook(count)
sys.exit(main(["backup", folder]))
"""


@pytest.fixture
def machine(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / ".local/state"))
    with Machine(tmp_path).running() as running:
        yield running


def register(machine, name, content):
    (machine.home / "a.csv").write_text(content)
    with machine.client() as client:
        asset = client.add_dataset(machine.home / "a.csv", name=name).id
        wait_until(lambda: client.status(asset).anchored)
    return asset


def lose_disk(machine):
    machine.discard()
    shutil.rmtree(machine.layout.data)


def back_up_until(machine, change):
    """Whether the backup ended before that change."""
    command = [sys.executable, "-c", KILLED, str(machine.home / "backup"), str(change)]
    done = subprocess.run(command, env=machine.environ, capture_output=True, text=True, timeout=120)
    assert done.returncode in (0, -signal.SIGKILL), done.stderr
    return done.returncode == 0


def intact_assets(folder):
    backup, damage = inspect_backup(open_backup(folder), CheckTally(), Silent())
    assert damage == []
    return {asset for asset, entry in read_entries(backup).items() if not entry.is_erased}


def contents(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.mark.parametrize(
    ("seed", "rounds"), [(1, 1), *(pytest.param(seed, 2, marks=pytest.mark.exhaustive) for seed in range(1, 12))]
)
def test_restored_registry_has_all_that_the_last_finished_backup_had(machine, seed, rounds):
    chance, folder = random.Random(seed), machine.home / "backup"
    live = {register(machine, "rows", "0"): "0"}
    machine.polyshare("backup", "backup")
    saved = dict(live)
    for _ in range(rounds):
        steps = ["register"] * 5 + ["erase"] * 2 + ["kill"] * 3 + ["backup"]
        for step in chance.sample(steps, len(steps)):
            if step == "register":
                content = str(chance.randrange(6))  # some versions share their blob
                live[register(machine, "rows", content)] = content
            elif step == "erase" and live:
                asset = chance.choice(list(live))
                with machine.client() as client:
                    client.erase(asset, confirm=asset, same_files="this")
                del live[asset]
            elif step != "erase":
                has_ended = back_up_until(machine, chance.randrange(1, 16) if step == "kill" else 0)
                found = intact_assets(folder)
                if has_ended or found != saved.keys():  # it may be killed after its commit
                    saved = dict(live)
                assert found == saved.keys()
        lose_disk(machine)
        machine.polyshare("restore", "backup", UNDO)
        machine.up()
        machine.polyshare("trust", "accept", "--yes")
        assert machine.json("check")["damage"] == []
        with machine.client() as client:
            assert {asset: client.open(asset, "a.csv").read().decode() for asset in saved} == saved
        live = dict(saved)


@pytest.mark.exhaustive
def test_folder_has_a_complete_backup_before_each_change(machine):
    first = register(machine, "rows", "1")
    machine.polyshare("backup", "before")
    second = register(machine, "rows", "2")
    with machine.client() as client:
        client.erase(first, confirm=first)
    folder, change, has_ended = machine.home / "backup", 0, False
    while not has_ended:
        change += 1
        shutil.rmtree(folder, ignore_errors=True)
        shutil.copytree(machine.home / "before", folder)
        has_ended = back_up_until(machine, change)
        assert intact_assets(folder) in ({first}, {second})
    assert intact_assets(folder) == {second}


def test_backup_replaces_no_other_and_damage_is_named(machine, stack):
    home, folder = machine.home, machine.home / "backup"
    register(machine, "first", "precious")
    machine.polyshare("backup", "older")
    register(machine, "second", "2")
    machine.polyshare("backup", "backup")
    before = contents(folder)

    assert "another registry" in stack.polyshare("backup", str(folder), expect=1).stderr
    assert contents(folder) == before
    (home / "mine/objects").mkdir(parents=True)
    assert "not part of a backup" in machine.polyshare("backup", "mine", "--force", expect=1).stderr
    with locked_backup(folder, writing=False), pytest.raises(Conflict), locked_backup(folder, writing=True):
        pass

    (blob,) = (path for path in (home / "older/objects/blobs").rglob("*") if path.is_file())
    blob.write_text("precioux")
    (folder / "backup.json").write_text("{")  # its copy still protects that backup
    lose_disk(machine)
    assert "local/first@1: a.csv does not match its digest" in machine.polyshare("check", "older", expect=1).stdout
    assert "local/first@1: a.csv" in machine.polyshare("restore", "older", UNDO, expect=1).stderr
    assert not machine.layout.data.exists()
    assert machine.json("restore", "older", UNDO, "--allow-damaged")["damage"][0]["subject"] == "local/first@1"
    machine.up()

    assert machine.json("status", "local/first")["stages"][-1]["stage"] == "damaged"
    assert "local/second@1" in machine.polyshare("backup", "backup", expect=1).stderr
    shutil.copy(folder / "backup.copy.json", folder / "backup.json")
    assert "local/first@1: a.csv is missing" in machine.polyshare("backup", "new", expect=1).stderr
    assert len(intact_assets(folder)) == 2
    register(machine, "again", "precious")
    assert machine.json("check")["well"]
    assert "local/second@1" in machine.polyshare("backup", "backup", "--force").stderr
    assert sorted(entry.name for entry in read_entries(open_backup(folder)).values()) == [
        "local/again@1",
        "local/first@1",
    ]


@pytest.mark.exhaustive
def test_way_forward_after_a_restore_that_lost_records(machine):
    home, member = machine.home, {"POLYSHARE_CONFIG": str(machine.home / "member.json")}

    def sign(key):
        """The same witness, started again for this log."""
        signer = WitnessSigner(home / "witness", "partner", [VerifierKey(key)])
        server = serve_witness(signer, "127.0.0.1", 0)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        machine.polyshare("witness", "add", f"http://127.0.0.1:{server.server_port}", signer.key.text)
        return server

    def verify(folder, *options, expect=0):
        return machine.polyshare("verify", folder, *options, environ=member, expect=expect).stdout

    with sign(machine.json("trust", "show")["log"]["key"]) as witness:
        machine.polyshare("trust", "pin")
        shutil.copy(home / ".config/polyshare/profile.json", member["POLYSHARE_CONFIG"])
        for name in ("kept", "recalled"):
            register(machine, name, name)
        machine.polyshare("backup", "backup")
        register(machine, "lost", "lost")
        machine.polyshare("revoke", "local/recalled@1", "--reason", "poisoned", typed="")
        with machine.client() as client:
            wait_until(lambda: client.document("local/recalled@1").revoked.anchored)
        for name in ("kept", "recalled", "lost"):
            machine.polyshare("fetch", f"local/{name}@1", "--allow-revoked", "-o", name, environ=member)
        machine.polyshare("audit-ledger", environ=member)
        lose_disk(machine)
        said = machine.polyshare("restore", "backup", UNDO).stdout
        assert "has signed entries that this log lacks" in said
        assert "polyshare witness new-log" in said
        witness.shutdown()

    with sign(machine.json("witness", "new-log")["key"]) as witness:
        machine.up()
        register(machine, "new", "new")
        for name in ("kept", "lost"):
            assert "REWROTE" in verify(name, expect=1)
        machine.polyshare("trust", "accept", environ=member, typed="n\n", expect=1)
        machine.polyshare("trust", "accept", environ=member, typed="y\n")
        machine.polyshare("fetch", "local/new", "-o", "new", environ=member)
        for name in ("kept", "new"):
            assert "the operator's key and 1 of 1 witnesses\n" in verify(name)
        assert "in a log that was replaced since" in verify("kept", "--offline")
        assert "has lost this asset" in verify("lost", expect=1)
        assert verify("recalled", expect=1).startswith("REVOKED")
        machine.polyshare("audit-ledger", environ=member)
        assert "You accepted a rewrite" in machine.polyshare("trust", "show", environ=member).stdout
        assert "nothing to accept" in machine.polyshare("trust", "accept", environ=member).stdout
        witness.shutdown()
    (journal,) = (home / "backup").glob("registry-*/ledger/journal")
    for path in (journal, *journal.parent.glob("checkpoint-*")):
        path.unlink()
    refused = machine.polyshare("restore", "backup", UNDO, "--allow-damaged", "--data", "other", expect=1)
    assert "lacks the registry's contracts" in refused.stderr
