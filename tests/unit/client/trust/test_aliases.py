"""A client proves where an alias points, also if the registry lies, and both verifiers show the same claim."""

from __future__ import annotations

import dataclasses
import json
import shutil
import subprocess
import threading
import uuid

import msgspec
import pytest
import sqlalchemy as sa

from harness.attackers.lying_registry import lying_registry
from harness.proofs.verdicts import in_javascript
from harness.worlds.vouched_registry import vouched_registry
from polyshare.client import Client
from polyshare.client.integrations.filesystem import FileSystem
from polyshare.client.proofs import documents, ledger
from polyshare.client.trust.audit import audit_registry
from polyshare.core import api
from polyshare.errors import Conflict, Invalid, Mismatch, NotFound, Undecided
from polyshare.registry.catalogue.tables import aliases
from polyshare.registry.ports import Register
from polyshare.verify import verify
from polyshare.verify.ledger.moves import MOVE_KIND, move_record
from polyshare.verify.ledger.record import trust_root_document

REF = "acme/late@production"
on_both_ledgers = pytest.mark.parametrize("registry", ["log", "validators"], indirect=True)


class RegistryWithAlias:
    """Three versions, with the alias at the first. `client` reads through the liar."""

    def __init__(self, server, liar, client, folder):
        self.server, self.world, self.liar, self.client, self.folder = server, server.world, liar, client, folder
        self.root = client.profile.trust_root()
        for number in (1, 2, 3):
            self.world.dataset({"a.txt": b"%d" % number}, name="late")
        self.move(1)

    def move(self, version):
        self.world.govern("alias", f"acme/late@{version}", {"alias": "production"})
        self.settle()

    def settle(self):
        self.server.clock.time += 1
        self.world.settle()

    def version(self, **options):
        return self.client.checked_document(REF, **options).version

    def fetch(self, **options):
        return self.client.fetch(REF, self.folder, **options).document

    def forge(self, version, **changes):
        """As the operator can: put a move on the ledger, and answer with it."""
        document = self.world.get("fetch_asset", f"/acme%2Flate@{version}")
        move = self.world.get("fetch_asset", "/acme%2Flate@production").alias.move
        move = msgspec.structs.replace(move, asset=document.address, salt=uuid.uuid4().hex * 2, **changes)
        record, chain = move_record(move), self.world.ledger
        chain.send(chain.sign([Register(record.id, MOVE_KIND, record.encode())], chain.next_nonce()).raw)
        document.alias = api.AliasDocument(move=move, anchored=True)
        self.liar.edits["fetch_asset"] = lambda _: json.loads(msgspec.json.encode(document))

    def offline(self, **signers):
        """The verdict and the claims about the alias, on which both verifiers agree."""
        root = dataclasses.replace(self.root, signers=signers)
        report = verify(self.folder, root)
        document, text = ((self.folder / name).read_text() for name in ("polyshare.json", "a.txt"))
        (answer,) = in_javascript(
            [{"trust": trust_root_document(root), "document": document, "files": {"a.txt": text}}]
        )
        claims = {one.name: one.outcome for one in report.claims if one.name.startswith("alias")}
        assert answer["verdict"] == report.verdict
        assert {name: outcome for name, outcome, _ in answer["claims"] if name.startswith("alias")} == claims
        if report.verdict == "verified":
            assert answer["claims"][-1][2] == report.claims[-1].detail
            assert answer["claims"][1][2] == report.claims[1].detail, "the time"
        return report.verdict, claims


@pytest.fixture
def registry(request, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr(ledger, "_LAG_SECONDS", 0)
    with (
        vouched_registry(tmp_path / "registry", getattr(request, "param", "log")) as (server, profile),
        lying_registry(profile) as liar,
        Client(liar.profile) as client,
    ):
        yield RegistryWithAlias(server, liar, client, tmp_path / "fetched")


@on_both_ledgers
def test_client_follows_moves_rollbacks_and_removals(registry):
    assert registry.version() == 1
    assert registry.liar.requests == ["fetch_asset", "prove"]
    for version in (3, 2, 3, 2):
        registry.move(version)
    assert registry.version() == 2
    registry.client.remove_alias(REF)
    with pytest.raises(NotFound):
        registry.version()
    registry.move(1)
    document = registry.fetch()
    assert (document.version, document.alias.move.number) == (1, 7)
    assert registry.offline() == ("verified", {"alias": "proven"})
    found = audit_registry(registry.client, registry.root, lambda address: registry.client.prove(f"0x{address.hex()}"))
    assert (found.count, found.problems) == (10, [])


def test_folder_stays_verified_when_its_alias_moves_on(registry):
    document = registry.fetch()
    registry.move(2)
    report = registry.client.verify(registry.folder)
    assert (report.summary, report.claims[-1].name, report.claims[-1].outcome) == ("VERIFIED", "alias", "refuted")
    assert "has moved on" in report.claims[-1].detail
    registry.client.fetch(document, registry.folder)
    assert registry.offline() == ("verified", {"alias": "refuted"})


def test_changed_move_in_a_document_proves_nothing(registry):
    document, saved = registry.fetch(), registry.folder / "polyshare.json"
    move = document.alias.move
    move.reference = "acme/late@approved"
    saved.write_bytes(msgspec.json.encode(document))
    assert registry.offline() == ("verified", {"alias": "open"})
    move.asset = registry.client.document("acme/late@2").address
    saved.write_bytes(msgspec.json.encode(document))
    assert registry.offline() == ("mismatch", {"alias": "refuted"})


@pytest.mark.parametrize("change", ["move", "removal"])
def test_withheld_move_is_refused_at_every_door(registry, change):
    registry.client.document(REF)
    registry.liar.frozen = {"fetch_asset"}
    if change == "move":
        registry.move(2)
    else:
        registry.client.remove_alias(REF)
    for read in (registry.version, registry.fetch, lambda: registry.client.open(REF, "a.txt")):
        with pytest.raises(Mismatch, match="withholds the newest move"):
            read()
    if change == "move":
        with pytest.raises(Mismatch, match="withholds the newest move"):
            FileSystem(registry.client, skip_instance_cache=True).cat(f"{REF}/a.txt")
    assert not registry.folder.exists()


def test_other_version_or_alias_is_refused(registry):
    registry.client.set_alias("acme/late@2", "staging")
    staged = json.loads(msgspec.json.encode(registry.client.document("acme/late@staging")))
    registry.liar.edits["fetch_asset"] = lambda document: staged | {"alias": document["alias"]}
    with pytest.raises(Mismatch, match="about another asset"):
        registry.version()
    registry.liar.edits["fetch_asset"] = lambda document: staged
    for ref in (REF, "acme/late@1"):
        with pytest.raises(Mismatch, match="another asset than"):
            registry.client.checked_document(ref)


@pytest.mark.parametrize("home", ["state", "/dev/null/state"])
def test_older_move_is_refused_once_a_later_one_was_seen(registry, tmp_path, monkeypatch, home):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / home))
    first = json.loads(msgspec.json.encode(registry.client.document(REF)))
    registry.move(2)
    assert registry.version() == 2
    registry.liar.edits["fetch_asset"] = lambda _: first
    with pytest.raises(Mismatch, match=r"you saw move 2 .* the older move 1"):
        registry.version()


def test_alias_without_a_proof_is_open_unless_it_had_one(registry):
    registry.liar.edits["fetch_asset"] = lambda document: document | {"alias": None}
    _, report = documents.check(registry.client._connection, REF, proven=True)
    assert (report.verdict, report.claims[-1].name, report.claims[-1].outcome) == ("verified", "alias", "open")
    with pytest.raises(Undecided, match="no proof of the alias"):
        registry.version(max_age=60)
    registry.liar.edits.clear()
    registry.version()
    registry.liar.edits["fetch_asset"] = lambda document: document | {"alias": None}
    with pytest.raises(Mismatch, match="has no proof of the alias"):
        registry.fetch()


@pytest.mark.parametrize(("number", "problem"), [(1, "another move"), (2, "second chain"), (9, "second chain")])
def test_second_chain_is_refused(registry, number, problem):
    registry.version()
    registry.forge(2, number=number, previous=None)
    with pytest.raises(Mismatch, match=problem):
        registry.version()


def test_fork_is_refused_even_by_a_new_client(registry):
    registry.move(2)
    registry.forge(1)
    with pytest.raises(Mismatch, match="not the move that followed"):
        registry.version()


def test_move_between_document_and_proof_is_no_lie(registry):
    def move_once(document):
        registry.liar.edits.clear()
        registry.move(2)
        return document

    registry.liar.edits["fetch_asset"] = move_once
    assert registry.version() == 2


def test_pending_move_is_awaited(registry, monkeypatch):
    registry.world.govern("alias", "acme/late@2", {"alias": "production"})
    assert registry.client.document(REF).version == 2
    with monkeypatch.context() as impatient:
        impatient.setattr(documents, "_ANCHOR_SECONDS", 0)
        with pytest.raises(Conflict, match="not on the ledger yet"):
            registry.fetch()
    anchoring = threading.Timer(0.1, registry.settle)
    anchoring.start()
    assert registry.version() == 2
    anchoring.join()


@on_both_ledgers
def test_withheld_revocation_shows_and_stays(registry):
    before = json.loads(msgspec.json.encode(registry.client.checked_document(REF).proof))
    registry.liar.frozen = {"fetch_asset"}
    registry.world.govern("revoke", "acme/late@1", {"reason": "backdoor"})
    registry.settle()
    assert registry.client.checked_document(REF).revoked is not None
    registry.liar.edits["prove"] = lambda _: before
    with pytest.raises(Mismatch, match=r"REWROTE|older state"):
        registry.version()


@on_both_ledgers
def test_max_age_refuses_a_frozen_ledger_but_not_an_idle_one(registry):
    now, clock = registry.server.clock.time, registry.server.clock
    clock.time = now - 600
    registry.fetch()
    registry.liar.frozen = {"fetch_asset", "prove"}
    for read in (registry.version, registry.fetch):
        with pytest.raises(Undecided, match=r"seconds old, more than the 60"):
            read(max_age=60)
    assert registry.client.verify(registry.folder, max_age=60).verdict == "undecided"
    registry.liar.frozen, clock.time = set(), now
    assert registry.client.verify(registry.folder, max_age=60).verdict == "verified"
    assert verify(registry.folder, registry.root, max_age=60).verdict == "undecided"
    registry.fetch(max_age=60)
    assert verify(registry.folder, registry.root, max_age=60).verdict == "verified"
    assert registry.offline() == ("verified", {"alias": "proven"})
    clock.time = now + 600
    with pytest.raises(Undecided, match="in the future"):
        registry.version(max_age=3600)


def test_max_age_needs_a_proof_and_a_positive_number(registry):
    with registry.server.client() as unpinned, pytest.raises(Undecided, match="pins no ledger"):
        unpinned.checked_document("acme/late@1", max_age=60)
    for wrong in (0, -1, float("nan")):
        with pytest.raises(Invalid, match="positive number"):
            registry.version(max_age=wrong)


@pytest.mark.skipif(not shutil.which("ssh-keygen"), reason="there is no ssh-keygen")
@pytest.mark.parametrize("forged", [{"reason": "it passed"}, {"approved_by": "ada"}, {"reason": None}])
def test_the_proof_of_a_move_shows_its_reason(registry, forged):
    registry.world.govern("alias", "acme/late@2", {"alias": "production", "reason": "größer <b>"})
    registry.settle()
    registry.fetch()
    assert registry.offline() == ("verified", {"alias": "proven"})
    assert verify(registry.folder, registry.root).claims[-1].detail.endswith("; reason: größer <b>")
    document = json.loads((registry.folder / "polyshare.json").read_text())
    document["alias"]["move"] |= forged
    (registry.folder / "polyshare.json").write_text(json.dumps(document))
    assert registry.offline()[1]["alias"] != "proven"


def test_signed_move(registry, tmp_path):
    for name in ("alice", "bob"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / name], check=True)
    alice, bob = ((tmp_path / f"{name}.pub").read_text() for name in ("alice", "bob"))
    registry.fetch()
    assert registry.offline(alice=alice)[1] == {"alias": "proven", "alias signed": "open"}
    registry.liar.edits["govern"] = lambda history: {"moves": []}  # as if the alias had moved meanwhile
    registry.client.set_alias("acme/late@1", "production", reason="tested", sign=tmp_path / "alice")
    move = registry.fetch().alias.move
    assert registry.offline() == ("verified", {"alias": "proven", "alias signed": "proven"})
    assert registry.offline(bob=bob)[1]["alias signed"] == "open"

    signed = {"previous": move.previous, "salt": move.salt, "signature": move.signature}
    registry.world.govern("alias", "acme/late@1", {"alias": "production", "reason": "tested", "signed": signed})
    assert len(registry.world.rows(sa.select(aliases))) == 2, "a retry is no move"
    with pytest.raises(Conflict, match="sign again"):
        registry.world.govern("alias", "acme/late@2", {"alias": "production", "signed": signed})
    with pytest.raises(Invalid, match="not that of this move"):
        registry.world.govern("alias", "acme/late@2", {"alias": "other", "signed": signed | {"previous": None}})
    registry.forge(2, number=3)
    with pytest.raises(Mismatch, match="signed something else"):
        registry.version()
