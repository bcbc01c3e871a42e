"""Attestations: who can make them, how often, and that they survive the loss of the database."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy as sa

from harness.worlds.world import ALICE, ANONYMOUS, CAROL, READER, World
from polyshare.client import Client
from polyshare.client.auth.signing import sign
from polyshare.core import api
from polyshare.core.domain.assets import Caller
from polyshare.errors import Conflict, Erased, Forbidden, Invalid, Mismatch, NotFound, Unauthenticated
from polyshare.registry.catalogue.tables import attestations, audit, writes
from polyshare.registry.operations.recovery.rebuild import rebuild
from polyshare.verify.checks.attestations import attestation_digest, attestation_statement
from polyshare.verify.checks.proof import ProvenState
from polyshare.verify.ledger.headers import Header

MACHINE = {"architecture": "x86_64", "cpu": "x86-64-v3"}


@pytest.fixture
def model(world: World) -> str:
    digits = world.dataset(name="digits")
    model = world.model(digits.id, name="classifier", translate=False)
    world.settle()
    return str(model.id)


def attest(world: World, ref: str, caller: Caller = ALICE, **changes: Any) -> api.Attestation:
    made = world.govern("attest", ref, {"outcome": "MATCH", "machine": MACHINE, **changes}, caller)
    assert isinstance(made, api.Attestation)
    return made


def shown(world: World, ref: str) -> list[api.Attestation]:
    found: list[api.Attestation] = world.get("fetch_asset", f"/{ref}").attestations
    return found


def recorded(world: World, ref: str) -> list[bytes]:
    """The digests on the ledger."""
    world.settle()
    address = bytes.fromhex(world.get("fetch_asset", f"/{ref}").address[2:])
    proof = world.ledger.prove(address)
    return ProvenState(proof, Header(proof.block.header)).attestations(address)


def test_the_same_model_is_an_outcome_of_its_own(world: World, model: str) -> None:
    made = [attest(world, model, outcome=outcome) for outcome in ("DIFFERENT-ENVIRONMENT", "SAME-MODEL")]
    assert [one.outcome for one in shown(world, model)] == ["DIFFERENT-ENVIRONMENT", "SAME-MODEL"]
    assert recorded(world, model) == [attestation_digest(one) for one in made]


def test_readers_attest_and_the_ledger_has_the_digests(world: World, model: str) -> None:
    world.govern("share", model, {"organisation": "other"})
    mine, theirs = attest(world, model, READER), attest(world, model, CAROL, outcome="MISMATCH", detail="model.bin")
    assert (mine.organisation, theirs.organisation) == ("acme", "other")
    assert shown(world, model) == [mine, theirs]
    assert recorded(world, model) == [attestation_digest(mine), attestation_digest(theirs)]
    (noted, _) = world.rows(sa.select(audit).where(audit.c.action == "attest").order_by(audit.c.row))
    assert (noted.subject, noted.asset, noted.detail["outcome"]) == (READER.subject, model, "MATCH")


def test_organisation_can_not_repeat_itself(world: World, model: str) -> None:
    made = attest(world, model)
    assert attest(world, model, READER, detail="again") == made
    other = attest(world, model, machine={"architecture": "aarch64"})
    assert shown(world, model) == [made, other]
    for number in range(18):
        attest(world, model, machine={"architecture": str(number)})
    with pytest.raises(Conflict, match="too many"):
        attest(world, model, machine={"architecture": "one more"})
    assert len(recorded(world, model)) == 20


def test_attestation_needs_read_access_and_a_finished_job(world: World, model: str) -> None:
    for caller, error in ((CAROL, NotFound), (ANONYMOUS, Unauthenticated)):
        with pytest.raises(error):
            attest(world, model, caller)
    with pytest.raises(Forbidden):
        attest(world, model, organisation="other")
    with pytest.raises(Invalid, match="only the results of jobs"):
        attest(world, "acme%2Fdigits")
    waiting = world.model(world.dataset().id)
    with pytest.raises(Conflict, match="when it is finished"):
        attest(world, waiting.id)
    world.settle()
    world.govern("erase", model, {"confirm": model})
    with pytest.raises(Erased):
        attest(world, model)


@pytest.mark.parametrize(
    "changes",
    [{"outcome": "PERHAPS"}, {"machine": {}}, {"detail": "\x1b]0;owned\x07"}, {"machine": {"cpu": "line\n"}}],
)
def test_malformed_attestation_is_refused(world: World, model: str, changes: dict[str, Any]) -> None:
    with pytest.raises(Invalid):
        attest(world, model, **changes)


@pytest.mark.skipif(not shutil.which("ssh-keygen"), reason="there is no ssh-keygen")
def test_signature_must_be_of_the_same_statement(world: World, model: str, tmp_path: Path) -> None:
    key = tmp_path / "key"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
    address = world.get("fetch_asset", f"/{model}").address
    signature = sign(key, attestation_statement(address, "acme", "MATCH", MACHINE, ""))
    assert attest(world, model, signature=signature).signature == signature
    with pytest.raises(Mismatch, match="signed something else"):
        attest(world, model, signature=signature, outcome="MISMATCH")
    with pytest.raises(Invalid, match="not an SSH signature"):
        attest(world, model, signature="AAAA")


def test_attestations_survive_database_loss_but_not_erasure(world: World, model: str) -> None:
    made = [attest(world, model), attest(world, model, outcome="MISMATCH")]
    before = recorded(world, model)
    world.lose_database()
    rebuild(world.ports)
    assert shown(world, model) == made
    assert recorded(world, model) == before, "the ledger ignores those that it has"
    assert {row.state for row in world.rows(sa.select(writes))} == {"done"}
    world.govern("erase", model, {"confirm": model})
    assert not world.rows(sa.select(attestations))


def test_the_client_records_the_same_model_as_that(late):
    with late.server.lock:
        model = late.world.model(late.dataset.id, translate=False).id
        late.world.settle()
    with Client() as client:
        made = client.attest(model, "SAME-MODEL", {"architecture": "x86_64"}, detail="equal answers")
    assert (made.outcome, made.detail) == ("SAME-MODEL", "equal answers")
