"""Newer versions and attestations, in both verifiers: they are shown, but don't make an asset invalid."""

from __future__ import annotations

import shutil
import subprocess
import tempfile
from collections.abc import Mapping
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

import msgspec
import pytest

from harness.attackers.attacks import Case
from harness.proofs.verdicts import in_javascript, judge
from harness.worlds.proven_world import attestation
from polyshare.client.auth.signing import sign
from polyshare.core.api import AssetDocument, Attestation, Repeated, SkippedVersion
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.job import PLAIN_PROCESS
from polyshare.verify.checks.attestations import attestation_statement
from polyshare.verify.ledger.record import trust_root_document


def claims(
    world: Any, folder: Path, document: AssetDocument, signers: Mapping[str, str] = {}
) -> dict[str, tuple[str, str]]:
    """The outcome and the detail of each claim, which are the same in both verifiers; and the exit code."""
    root = replace(world.ledger.trust_root(), finality=world.ledger.finality(), signers=signers)
    files = {path: data.decode() for path, data in world.files[document.id].items()}
    case = Case(trust_root_document(root), msgspec.to_builtins(world.proven(document)), files)
    report = judge(case, Path(tempfile.mkdtemp(dir=folder)))
    (answer,) = in_javascript([asdict(case)])
    since = ("newest", "reproduced", "isolation")
    found = {claim.name: (claim.outcome.value, claim.detail) for claim in report.claims}
    theirs = {name: (outcome, detail) for name, outcome, detail in answer["claims"] if name in since}
    assert theirs.keys() == {name for name in since if name in found}
    for name, (outcome, detail) in theirs.items():
        assert found[name][0] == outcome
        assert found[name][1].endswith(detail)
    assert answer["exitCode"] == report.exit_code
    return {**found, "exit": (str(report.exit_code), report.verdict)}


def test_newer_version_is_reported(world: Any, tmp_path: Path) -> None:
    assert claims(world, tmp_path, world.dataset)["newest"] == ("proven", "no newer version")
    assert "newest" not in claims(world, tmp_path, world.translation), "it has no versions"
    world.supersede(world.dataset)
    found = claims(world, tmp_path, world.dataset)
    assert found["newest"][0] == "refuted"
    assert found["newest"][1].startswith("there is a newer version, 0x")
    assert found["exit"] == ("0", "verified")


def test_versions_that_the_name_skips_are_named_but_not_proven(world: Any, tmp_path: Path) -> None:
    rejected = world.supersede(world.dataset)
    document = msgspec.structs.replace(world.dataset, skipped=[SkippedVersion(2, rejected.address, "not good enough")])
    outcome, detail = claims(world, tmp_path, document)["newest"]
    assert (outcome, detail.rpartition(": ")[2]) == ("open", "2 (not good enough)")
    world.supersede(rejected)
    assert claims(world, tmp_path, document)["newest"][0] != "proven"


def test_organisations_count_once_and_the_own_one_is_named(world: Any, tmp_path: Path) -> None:
    assert "reproduced" not in claims(world, tmp_path, world.model)
    own = world.attested(world.model, attestation("local"))
    assert claims(world, tmp_path, own)["reproduced"] == (
        "open",
        "by nobody, contradicted by nobody; also by its own organisation",
    )
    more = [attestation("globex"), attestation("globex", machine={"cpu": "other"}), attestation("initech")]
    others = world.attested(own, *more, attestation("umbrella", "DIFFERENT-ENVIRONMENT"))
    outcome, detail = claims(world, tmp_path, others)["reproduced"]
    assert outcome == "proven"
    assert detail.startswith("by 2 (globex, initech), contradicted by nobody; also by its own organisation")
    assert "unsigned: 2 (globex, initech)" in detail
    against = world.attested(others, attestation("initech", "MISMATCH"))
    found = claims(world, tmp_path, against)
    assert found["reproduced"][0] == "refuted"
    assert found["reproduced"][1].startswith("by 1 (globex), contradicted by 1 (initech)")
    assert found["exit"] == ("0", "verified")


@pytest.mark.parametrize(
    ("outcome", "detail"),
    [("SAME-MODEL", "equal translations"), ("DIFFERENT-ENVIRONMENT", "SAME-MODEL: equal translations")],
    ids=["format 9", "format 8"],
)
def test_the_same_model_in_other_bytes_is_named_but_is_no_match(
    outcome: Repeated, detail: str, world: Any, tmp_path: Path
) -> None:
    document = world.attested(world.model, attestation("globex", outcome, detail=detail))
    assert claims(world, tmp_path, document)["reproduced"] == (
        "open",
        "by nobody, contradicted by nobody; the same model in other bytes: by 1 (globex); unsigned: 1 (globex)",
    )


def test_hidden_changed_and_invented_attestations_are_noticed(world: Any, tmp_path: Path) -> None:
    made = [attestation("globex"), attestation("initech", "MISMATCH")]
    document = world.attested(world.model, *made)
    hidden = msgspec.structs.replace(document, attestations=made[:1])
    assert claims(world, tmp_path, hidden)["reproduced"][0] == "open"
    assert "1 more on the ledger" in claims(world, tmp_path, hidden)["reproduced"][1]
    changed = msgspec.structs.replace(made[1], outcome="MATCH")
    for forged in ([made[0], changed], [made[0], attestation("stranger")], [made[0]] * 2):
        found = claims(world, tmp_path, msgspec.structs.replace(document, attestations=forged))["reproduced"]
        assert found[0] == "open"
        assert found[1].startswith("by 1 (globex), contradicted by nobody")


@pytest.mark.skipif(not shutil.which("ssh-keygen"), reason="there is no ssh-keygen")
def test_signatures_are_checked_and_a_key_counts_once(world: Any, tmp_path: Path) -> None:
    key = tmp_path / "key"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)

    def signed(organisation: str, outcome: str = "MATCH") -> Attestation:
        made = attestation(organisation, outcome)
        address = world.model.address
        return msgspec.structs.replace(
            made, signature=sign(key, attestation_statement(address, organisation, outcome, made.machine, ""))
        )

    two = world.attested(world.model, signed("globex"), signed("sockpuppet"), attestation("initech"))
    outcome, detail = claims(world, tmp_path, two)["reproduced"]
    assert outcome == "proven"
    assert detail == "by 2 (globex, initech), contradicted by nobody; unsigned: 1 (initech)"
    public = " ".join(key.with_suffix(".pub").read_text().split()[:2])
    known = claims(world, tmp_path, two, {"someone": public})
    assert known["reproduced"] == ("proven", "by 1 (globex), contradicted by nobody")
    forged = msgspec.structs.replace(signed("globex"), outcome="MISMATCH")
    found = claims(world, tmp_path, world.attested(two, forged))
    assert found["exit"][0] == "1"
    assert "signed something else" in found["reproduced"][1]


def test_gaps_of_a_job_without_namespaces_are_shown(world: Any, tmp_path: Path) -> None:
    sandbox = {"name": PLAIN_PROCESS, "gaps": ["one", "two"]}
    world.predicate = {"buildDefinition": {"internalParameters": {"sandbox": sandbox}}}
    model = world.add(Kind.MODEL, "plain", {"a": b"1"}, world.dataset)
    assert claims(world, tmp_path, model)["isolation"] == ("open", "one; two")
