"""Each command that a message of following, trust or restore advises works in the state that caused the message."""

import copy
import json
import shutil
import sqlite3
import subprocess
import sys
import threading
import time
from contextlib import ExitStack, closing
from dataclasses import replace

import pytest
import yaml

from harness.documentation.advice import advised, advising_texts, covers
from harness.fakes.ledger import FakeLedger
from harness.machines.machine import Machine, polyshare_command
from harness.paths import ROOT
from harness.servers.http_server import running
from harness.worlds.served_model import FILES, REF
from polyshare.cli import main
from polyshare.cli.serving.follow import Follow
from polyshare.client import Client
from polyshare.client.fetching.copies import Policy, verified
from polyshare.client.profile import save_profile
from polyshare.client.serving.copy_store import CopyStore
from polyshare.client.serving.follower import Follower
from polyshare.errors import Invalid, Mismatch, Unavailable
from polyshare.registry.ledger.log import HeaderLog, Witness
from polyshare.registry.operations.recovery.outdated import MARKS, check_database
from polyshare.registry.ports import Bucket
from polyshare.stack.ledger.witness import WitnessSigner, serve_witness
from polyshare.verify.ledger.headers import Header
from polyshare.verify.ledger.notes import VerifierKey
from polyshare.verify.ledger.record import trust_root_document

pytestmark = pytest.mark.slow

MODULES = (
    "client/serving/**/*.py",
    "cli/serving/*.py",
    "client/earlier/*.py",
    "client/fetching/copies.py",
    "client/proofs/*.py",
    "client/trust/audit.py",
    "client/trust/rewrite.py",
    "client/fetching/untranslated.py",
    "cli/use/audit_ledger.py",
    "cli/use/trust*.py",
    "verify/checks/proof.py",
    "cli/operate/backup.py",
    "stack/backup/inspect.py",
    "stack/backup/restore*.py",
    "stack/folder/restore_draft.py",
)
NO_ADVICE = {"polyshare serve"}  # the title of the server's OpenAPI document


def test_each_advised_command_has_a_test():
    quotations = [text for test in globals().values() for text in getattr(test, "quotations", ())]
    texts = []
    for pattern in MODULES:
        paths = list((ROOT / "shared/polyshare").glob(pattern))
        assert paths, pattern
        texts += [text for path in paths for text in advising_texts(path) if text not in NO_ADVICE]
    for quotation in quotations:  # a short quotation must not cover a new message
        assert len({text for text in texts if quotation in f"<{text}>"}) == 1, quotation
    assert [text for text in texts if not any(quotation in f"<{text}>" for quotation in quotations)] == []


class Operator:
    """Backs up and restores the registry of `late`, whose log can have a real witness."""

    def __init__(self, late, witnesses, has_witness):
        self.late, self.ledger, self.witnesses = late, late.server.ledger, witnesses
        self.has_witness, self.folders = has_witness, (late.home / f"log-{number}" for number in range(9))
        self.folder = next(self.folders)
        self.log = HeaderLog(self.folder)
        self.ledger.prove, self.ledger.finality = self._prove, lambda: self.log.trust()
        self._start_witness()

    def trust_root(self):
        return trust_root_document(replace(self.ledger.trust_root(), finality=self.log.trust()))

    def back_up(self):
        database, folder = sqlite3.connect(":memory:"), next(self.folders)
        with closing(self._database()) as live:
            live.backup(database)
        shutil.copytree(self.folder, folder)
        state = {name: value for name, value in vars(self.ledger).items() if not callable(value)}
        return database, folder, copy.deepcopy(state)

    def restore(self, backup):
        database, self.folder, state = backup
        with closing(database), closing(self._database()) as live:
            database.backup(live)
        store = self.late.world.ports.store()  # a restore also returns the journal to the backup's position
        store.delete(Bucket.JOURNAL, [mark.key for mark in store.list(Bucket.JOURNAL, MARKS)])
        check_database(self.late.world.ports)  # as the next start does
        vars(self.ledger).update(state)
        self.log = HeaderLog(self.folder)
        if self.has_witness:
            self.log.replace(int(time.time()))
            self._start_witness()

    def _database(self):
        return sqlite3.connect(self.late.home / "registry/catalogue.db")

    def _start_witness(self):
        if self.has_witness:
            signer = WitnessSigner(self.late.home / "witness", "partner", [self.log.key])
            server = serve_witness(signer, "127.0.0.1", 0)
            self.witnesses.enter_context(running(server))
            self.log.set_witnesses([Witness(f"http://127.0.0.1:{server.server_port}", signer.key)])

    def _prove(self, address, since=0, logged=0, move=None):
        proof = FakeLedger.prove(self.ledger, address)
        newest = Header(proof.block.header)
        proof.block.header = self.log.header_for(newest.encoded)
        proof.log = self.log.prove(proof.block.header, logged, newest_at=newest.time)
        return proof


@pytest.fixture(params=[False, True], ids=["same log", "new log with a witness"])
def operator(late, request):
    with ExitStack() as witnesses:
        operator = Operator(late, witnesses, request.param)
        save_profile(late.home / "profile.json", {**profile_of(late), "ledger": operator.trust_root()})
        yield operator


@pytest.fixture
def polyshare(late, capsys, monkeypatch):
    """Run a command, and answer its question with yes. Returns its output."""
    monkeypatch.chdir(late.home)
    monkeypatch.setattr("click.termui.visible_prompt_func", lambda prompt: "y")

    def run(command, expect=0):
        program, *arguments = ["polyshare", *command.split()] if isinstance(command, str) else command
        assert program == "polyshare"
        code, printed = main(arguments), "".join(capsys.readouterr())
        assert code == expect, printed
        return printed

    return run


@pytest.fixture
def device(late, monkeypatch):
    """Log out, and use a device's variables."""

    def become():
        monkeypatch.setenv("POLYSHARE_CONFIG", str(late.home / "no-profile.json"))
        monkeypatch.setenv("POLYSHARE_URL", late.profile.url)
        monkeypatch.setenv("POLYSHARE_TOKEN", late.profile.token)

    return become


def profile_of(late):
    return {"url": late.profile.url, "token": late.profile.token}


def read_only(path, trust_root):
    path.unlink(missing_ok=True)
    path.write_text(json.dumps(trust_root))
    path.chmod(0o400)
    return path


def follower_of(folder, trust=None, ref=REF, fall_back=False):
    registry = Follow(1, fall_back, False, trust).registry(None, onnx=True)
    return Follower(registry, ref, CopyStore(folder, ref), lambda copy: copy.version, fall_back=fall_back)


def polled(follower):
    follower.check_recall()
    follower.follow()
    try:
        return follower.current()
    except Unavailable as error:
        return error.message


def lose_a_move(late, operator, follower, caplog):
    """The follower sees the alias move to version 2, and a restore undoes that. Returns the follower's warning."""
    assert polled(follower) == "acme/late@1"
    backup = operator.back_up()
    late.move(2)
    assert polled(follower) == "acme/late@2"
    operator.restore(backup)
    caplog.clear()
    assert polled(follower) == "acme/late@2"
    return next(message for message in caplog.messages if "REWROTE" in message)


# == After a restore ==


def assert_follows_again(late, operator, follower, caplog, polyshare):
    for _ in range(2):  # another rewrite is reported again
        (command,) = advised(lose_a_move(late, operator, follower, caplog))
        polyshare(command)
        assert polled(follower) == "acme/late@1"


@covers("<run polyshare trust accept>")
def test_follower_with_a_profile(late, operator, polyshare, caplog):
    assert_follows_again(late, operator, follower_of(late.home / "copies"), caplog, polyshare)
    assert json.loads((late.home / "profile.json").read_text())["ledger"] == operator.trust_root()


@covers("polyshare trust accept --trust …")
def test_follower_with_a_read_only_file(late, operator, device, polyshare, caplog, monkeypatch):
    device()
    trust = read_only(late.home / "my trust.json", operator.trust_root())
    follower = follower_of(late.home / "copies", trust, fall_back=True)
    monkeypatch.setenv("POLYSHARE_TOKEN", "lost-in-the-restore")
    assert_follows_again(late, operator, follower, caplog, polyshare)
    assert not (late.home / "no-profile.json").exists()

    device()
    assert polled(follower_of(late.home / "started-later", trust)) == "acme/late@1"
    late.add()
    late.move(3)
    assert polled(follower) == "acme/late@3"
    late.revoke(3)
    assert polled(follower) == "acme/late@1"


def test_follower_whose_token_the_restore_lost(late, operator, device, polyshare, caplog, monkeypatch):
    device()
    trust = read_only(late.home / "trust.json", operator.trust_root())
    backup = operator.back_up()
    monkeypatch.setenv("POLYSHARE_TOKEN", late.world.post("govern", "/tokens", {"name": "d", "role": "reader"}).token)
    late.move(2)
    follower = follower_of(late.home / "copies", trust)
    assert polled(follower) == "acme/late@2"
    operator.restore(backup)
    late.revoke(2)
    polled(follower)
    polyshare(*advised(next(message for message in caplog.messages if "REWROTE" in message)))
    assert "acme/late@2 is revoked" in polled(follower)


def test_follower_without_a_writable_state(late, operator, device, polyshare, caplog, monkeypatch):
    device()
    monkeypatch.setenv("XDG_STATE_HOME", f"/dev/null{late.home}")
    trust = read_only(late.home / "trust.json", operator.trust_root())
    warning = lose_a_move(late, operator, follower_of(late.home / "copies", trust), caplog)
    assert "set XDG_STATE_HOME to a writable folder" in warning
    assert warning.endswith("restart this program")
    monkeypatch.setenv("XDG_STATE_HOME", str(late.home / "writable"))
    polyshare(*advised(warning))
    assert polled(follower_of(late.home / "restarted", trust)) == "acme/late@1"


@covers("apply this Service again with the command that printed it, and run kubectl delete pods")
def test_knative_service(late, operator, device, polyshare, caplog, monkeypatch):
    """There is no cluster here: a pod is a follower with the ConfigMap's file and a new state."""

    def apply():
        printed = polyshare(f"serve {REF} --knative example.org/serve:1 --json")
        config_map, service = yaml.safe_load(printed.partition("warning:")[0])["items"]
        return read_only(late.home / "trust.json", json.loads(config_map["data"]["trust.json"])), service

    def start_pod(name):
        device()
        monkeypatch.setenv("K_SERVICE", service["metadata"]["name"])
        monkeypatch.setenv("XDG_STATE_HOME", str(late.home / name))
        return follower_of(late.home / name / "copies", trust)

    trust, service = apply()
    accept, delete = advised(lose_a_move(late, operator, start_pod("first"), caplog))
    for name in ("K_SERVICE", "POLYSHARE_URL", "POLYSHARE_TOKEN"):
        monkeypatch.delenv(name)
    for name, value in late.environ.items():
        monkeypatch.setenv(name, value)
    polyshare(accept)
    trust, service = apply()
    assert delete == ["kubectl", "delete", "pods", "-l", f"serving.knative.dev/service={service['metadata']['name']}"]
    assert polled(start_pod("second")) == "acme/late@1"


@covers("save your trust root in FILE, and run", "your profile trusts no ledger")
def test_program_with_a_profile_of_its_own(late, operator, device, polyshare):
    device()
    trust = read_only(late.home / "trust.json", operator.trust_root())
    with Client(replace(late.profile, ledger=operator.trust_root())) as client:
        backup = operator.back_up()
        late.move(2)
        assert client.checked_document(REF).version == 2
        operator.restore(backup)
        with pytest.raises(Mismatch, match="save your trust root in FILE") as raised:
            client.checked_document(REF)
        (command,) = advised(raised.value.message, FILE=trust)
        assert advised(polyshare("trust accept", expect=2), FILE=trust) == [command]
        polyshare(command)
        assert client.checked_document(REF).version == 1


@covers("the proof is of a log that replaced")
@pytest.mark.parametrize("operator", [True], indirect=True)
def test_verify_with_the_file_of_a_replaced_log(late, operator, device, polyshare):
    device()
    read_only(late.home / "trust.json", operator.trust_root())
    operator.restore(operator.back_up())
    polyshare("fetch acme/late@1 -o folder")
    command = advised(polyshare("verify folder --trust trust.json", expect=2))[0]
    polyshare([*command, "--trust", "trust.json"])
    polyshare("verify folder --trust trust.json")
    assert "1 of 1 witnesses" in polyshare("verify folder --trust trust.json --offline")


# == Trust ==


@covers("no ledger is pinned", "you trust no ledger yet")
@pytest.mark.parametrize(
    "command", ["trust show", "audit-ledger", "trust signer me key.pub", f"serve {REF} --knative example.org/serve:1"]
)
@pytest.mark.parametrize("has_profile", [False, True])
@pytest.mark.parametrize("operator", [False], indirect=True)
def test_nothing_is_pinned(late, operator, device, polyshare, command, has_profile):
    key = "AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f"
    (late.home / "key.pub").write_text(f"ssh-ed25519 {key}\n")
    save_profile(late.home / "profile.json", profile_of(late))
    if not has_profile:
        device()
    polyshare(advised(polyshare(command, expect=2).splitlines()[-1])[0])
    polyshare(command)


@covers("names nobody who vouches", "polyshare trust diff FILE")
@pytest.mark.parametrize("operator", [False], indirect=True)
def test_trust_root_without_a_log(late, operator, polyshare):
    polyshare("fetch acme/late@1 -o folder")
    contracts = trust_root_document(late.server.ledger.trust_root())
    save_profile(late.home / "profile.json", {**profile_of(late), "ledger": contracts})
    pinned = polyshare(advised(polyshare("verify folder", expect=2))[0])
    polyshare("verify folder")
    published = read_only(late.home / "trust.json", operator.trust_root())
    assert "no difference" in polyshare(*advised(pinned, FILE=published))


@covers("set POLYSHARE_CONFIG to a new file")
@pytest.mark.parametrize("operator", [False], indirect=True)
def test_profile_of_another_registry(late, operator, device, polyshare, monkeypatch):
    other = {"url": "https://other.invalid", "ledger": {**operator.trust_root(), "registry": "0x" + "11" * 20}}
    device()
    save_profile(late.home / "no-profile.json", other)
    refusal = polyshare(*advised(polyshare("audit-ledger", expect=2)), expect=1)
    assert json.loads((late.home / "no-profile.json").read_text()) == other
    monkeypatch.setenv("POLYSHARE_CONFIG", str(late.home / "new.json"))
    polyshare(*advised(refusal))
    polyshare("audit-ledger")


# == Following ==


@covers("has no ONNX translation yet")
def test_model_without_a_translation(late, polyshare):
    late.world.imported(FILES, name="plain", metadata={"framework": "onnx"})
    late.world.settle()
    follower = follower_of(late.home / "copies", ref="acme/plain@1")
    polyshare(*advised(polled(follower)))
    assert polled(follower) == "acme/plain@1"


@covers("failed, so it has no ONNX translation")
@pytest.mark.parametrize(
    "command",
    ["run {} --input a.csv", "fetch {} --onnx", "conform {}", "translate {}", "export {} --as mlmodel", "follow"],
)
def test_failed_training(late, polyshare, command):
    late.world.model("acme/parcels@1", name="broken", parameters={"fail": "no such column"})
    late.world.settle()
    (late.home / "a.csv").write_text("a\n1\n")
    if command == "follow":
        refusal = polled(follower_of(late.home / "copies", ref="acme/broken@1"))
    else:
        refusal = polyshare(command.format("acme/broken@1"), expect=1)
    assert "polyshare translate" not in refusal
    status = polyshare(*advised(refusal), expect=1)
    assert "no such column" in status
    assert "polyshare model add --like acme/broken@1 --param NAME=VALUE" in status


@covers("has no ONNX translation: get it with")
def test_folder_without_a_translation(late, polyshare):
    def onnx_in(folder):
        return verified(folder, late.profile.trust_root(), Policy()).onnx()

    polyshare(f"fetch {REF} -o files")
    with pytest.raises(Invalid) as raised:
        onnx_in(late.home / "files")
    polyshare(*advised(raised.value.message))
    assert onnx_in(late.home / "late-onnx").is_file()


@covers("Windows can't switch a link", "`polyshare fetch --watch`")
def test_instead_of_watching_on_windows(late, monkeypatch, capsys):
    monkeypatch.chdir(late.home)
    with monkeypatch.context() as windows:
        windows.setattr(sys, "platform", "win32")
        assert main(["fetch", REF, "--watch"]) == 2
    assert "schedule a fetch without --watch and then polyshare verify" in capsys.readouterr().err

    def scheduled():
        return main(["fetch", REF]), main(["verify", "late"])

    assert scheduled() == (0, 0)
    late.move(2)
    assert scheduled() == (0, 0)
    assert (late.home / "late/number").read_text() == "2"
    late.revoke(2)
    assert scheduled() == (1, 1)


# == Restore, on a real registry ==


@covers(
    "polyshare restore",
    "Clients that saw lost records",
    "polyshare witness new-log",
    "polyshare witness list",
    "polyshare up",
    "which polyshare check … lists",
)
@pytest.mark.exhaustive
def test_restore(tmp_path):
    machine, home = Machine(tmp_path, tmp_path / "my data"), tmp_path

    def run(command, **options):
        return machine.polyshare(*command[1:], **options).stdout

    def start_witness(key, port=0):
        signer = WitnessSigner(home / "witness", "partner", [VerifierKey(key)])
        server = serve_witness(signer, "127.0.0.1", port)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        machine.polyshare("witness", "add", f"http://127.0.0.1:{server.server_port}", signer.key.text)
        return server

    def register(name, files):
        (home / name).mkdir()
        for number in range(files):
            (home / name / f"{number}.txt").write_text(f"{name} {number}")
        machine.polyshare("dataset", "add", name, "--name", name)
        machine.polyshare("fetch", f"local/{name}", "-o", f"fetched-{name}")

    with machine.running():
        key = machine.json("trust", "show")["log"]["key"]
        with start_witness(key) as witness:
            register("kept", 25)
            machine.polyshare("backup", "backup")
            register("lost", 1)
            witness.shutdown()
    shutil.rmtree(machine.layout.data)

    shutil.copytree(home / "backup", home / "damaged")
    shutil.rmtree(home / "damaged/objects/blobs")
    refusal = machine.polyshare("restore", "damaged", "--undo-later-changes", expect=1).stderr
    assert run(*advised(refusal), expect=1).count("local/kept@1") == 25

    command = [polyshare_command(), "restore", "backup", "--undo-later-changes"]
    with subprocess.Popen(command, env=machine.environ, cwd=home, stderr=subprocess.PIPE, text=True) as killed:
        next(line for line in killed.stderr if "restoring the objects" in line)
        killed.kill()
    (again,) = advised(machine.polyshare("up", "--detach", expect=1).stderr)
    assert advised(machine.polyshare("service", "install", "--print", "--data", "my data", expect=1).stderr) == [again]
    assert again in advised(machine.polyshare("doctor", expect=1).stdout)

    accept, list_witnesses, up = advised(run(again))
    with start_witness(key, witness.server_port) as witness:
        assert "lacks" in run(list_witnesses, expect=None)
        try:
            run([*up, "--detach"])
            assert "REWROTE" in machine.polyshare("verify", "fetched-kept", expect=1).stdout
            run(accept, typed="y\n")
            assert "REWROTE" not in machine.polyshare("verify", "fetched-kept", expect=None).stdout
        finally:
            machine.clean()
        shutil.rmtree(machine.layout.data)
        accept, new_log = advised(
            machine.polyshare("restore", "backup", "--undo-later-changes", "--data", "my data").stdout
        )
        witness.shutdown()
    with start_witness(json.loads(run([*new_log, "--json"]))["key"]) as witness, machine.running():
        run(accept, typed="y\n")
        assert "1 of 1 witnesses" in machine.polyshare("verify", "fetched-kept").stdout
        witness.shutdown()
