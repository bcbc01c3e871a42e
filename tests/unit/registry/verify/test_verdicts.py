"""Both verifiers give the same verdict, and show nothing as proven that isn't."""

from __future__ import annotations

import dataclasses
import json
import tempfile
import uuid
from pathlib import Path
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from harness.attackers.attacks import Case, case
from harness.proofs.vectors import FOLDER, Vector
from harness.proofs.verdicts import in_javascript, judge
from harness.worlds.proven_world import ProvenWorld
from polyshare.core.api import AssetDocument, LogProof, Relative, RelativeResult
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.listing import FileList
from polyshare.core.domain.trust_root import Log
from polyshare.registry.ledger.log import HeaderLog
from polyshare.registry.ports import Result
from polyshare.verify import verify
from polyshare.verify.checks.versions import outcome_nodes
from polyshare.verify.document import files_of, manifest_of, only
from polyshare.verify.ledger.record import COMPLETED, FAILED, read_trust_root, trust_root_document

REFUTED = "1 NOT VERIFIED: a claim is refuted"
PARTIAL = "0 VERIFIED: only some of the asset's files"


def shown(world: ProvenWorld, document: AssetDocument, *missing: str, **options: bool) -> dict[str, str]:
    """The claims, the subject, and the exit code with the summary, on which both verifiers agree."""
    root = dataclasses.replace(world.ledger.trust_root(), finality=world.ledger.finality())
    files = {path: data.decode() for path, data in world.files[document.id].items() if path not in missing}
    document = document if document.proof else world.proven(document)
    found = Case(trust_root_document(root), msgspec.to_builtins(document), files)
    report = judge(found, Path(tempfile.mkdtemp(dir=world.folder)), **options)
    (answer,) = in_javascript([dataclasses.asdict(found) | options])
    assert (answer["exitCode"], answer["summary"], answer["subject"]) == (
        report.exit_code,
        report.summary,
        report.subject,
    )
    for claim, (name, outcome, detail) in zip(report.claims, answer["claims"], strict=True):
        assert (claim.name, claim.outcome) == (name, outcome)
        assert name == "identity" or claim.detail.partition("; by uv:")[0] == detail
    assert (report.revoked is not None) == (report.summary == "REVOKED" or document.revoked is not None)
    claims = {claim.name: f"{claim.outcome}: {claim.detail}" for claim in report.claims}
    return claims | {"verdict": f"{report.exit_code} {report.summary}", "subject": report.subject}


def test_listed_files_must_be_there(world: ProvenWorld) -> None:
    assert shown(world, world.dataset)["verdict"] == "0 VERIFIED"
    found = shown(world, world.dataset, "train/a.csv")
    assert (found["verdict"], found["identity"]) == (REFUTED, "refuted: missing, or not a regular file: train/a.csv")
    assert shown(world, world.dataset, "train/a.csv", partial=True)["verdict"] == PARTIAL
    assert shown(world, world.dataset, "train/a.csv", "test/b.csv", partial=True)["verdict"] == REFUTED


def test_total_of_a_partial_proof_is_the_sealed_one(world: ProvenWorld) -> None:
    def part(total: int, *, partial: bool = True, **sealed: int) -> dict[str, str]:
        whole = world.add(Kind.DATASET, "four", dict.fromkeys("abcd", b"1"), None, **sealed)
        document: Any = only(whole, FileList.of(manifest_of(files_of(whole))), "a".__eq__)
        document.content.total = total
        return shown(world, document, *"bcd", partial=partial)

    unasked = part(4, files=4, partial=False)
    assert unasked["verdict"] == "2 NOT VERIFIED: a claim could not be checked"
    assert "lists only some of the asset's files" in unasked["identity"]
    assert part(4, files=4)["verdict"] == PARTIAL
    assert part(3, files=4)["verdict"] == REFUTED
    assert part(3)["identity"].endswith("; any others of the asset were not checked")


@pytest.mark.parametrize("withheld", [False, True])
def test_revoked_source_is_a_claim_of_its_own(world: ProvenWorld, withheld: bool) -> None:
    document = world.translation
    if withheld:
        document.lineage[1:] = [Relative(address=world.model.address, kind="model", withheld=True)]
    assert shown(world, document)["sources not revoked"] == "proven: 2 checked"
    world.revoke(world.dataset, "poisoned", 1)
    found, name = shown(world, document), world.dataset.address if withheld else "local/digits@1"
    assert (found["verdict"], found["sources not revoked"]) == ("1 SOURCE REVOKED", f"refuted: REVOKED: dataset {name}")
    assert shown(world, document, allow_revoked=True)["verdict"] == "0 VERIFIED: a source is revoked, which you allowed"


def test_source_whose_revocation_is_not_on_the_ledger_is_open(world: ProvenWorld) -> None:
    world.model.lineage[1].revoked = True
    assert shown(world, world.model)["verdict"].startswith("2 ")
    assert shown(world, world.model, allow_revoked=True)["verdict"].startswith("0 ")


def test_translation_is_revoked_with_its_model(world: ProvenWorld) -> None:
    stated = world.revoked(world.translation, "backdoor", 1)
    assert shown(world, stated)["not revoked"] == "open: revoked, but not on the ledger yet"
    world.revoke(world.model, "backdoor", 1)
    assert shown(world, stated)["not revoked"] == "refuted: REVOKED with its model on 1970-01-01: backdoor"
    for document in (replace(world.translation, lineage=[]), world.revoked(world.translation, "harmless", 1)):
        found = shown(world, document, allow_revoked=True)
        assert found["verdict"] == "1 REVOKED"
        assert "harmless" not in str(found)


@pytest.mark.parametrize("source", ["model", "dataset"])
def test_later_proof_of_a_fork_hides_no_revoked_source(world: ProvenWorld, source: str) -> None:
    world.ledger._block += 100
    forked = world.proven(world.translation)
    world.ledger._block -= 100
    world.revoke(getattr(world, source), "poisoned", 1)
    assert world.verify(world.fetch(forked)).verdict == "revoked"


def test_only_a_usable_version_is_newer(world: ProvenWorld) -> None:
    results: dict[str, RelativeResult] = {}

    def finish(version: AssetDocument, outcome: int) -> None:
        world.write([Result(uuid.UUID(version.id).bytes, outcome, bytes(32), bytes(32), bytes(32))])
        results[version.address] = RelativeResult(outcome, "00" * 32, "00" * 32, "00" * 32)

    def newest() -> str:
        proof = world.ask(world.model)
        proof.nodes += list(outcome_nodes(proof, world.model, results.get))
        return shown(world, replace(world.model, proof=proof))["newest"]

    finish(second := world.supersede(world.model), FAILED)
    assert shown(world, world.model)["newest"].startswith("open: the proof doesn't show")
    third = world.supersede(second)
    assert newest() == "proven: no newer version, except 2 failed, unfinished or revoked"
    finish(third, COMPLETED)
    assert newest() == f"refuted: there is a newer version, {third.address}"
    results[third.address].outcome = FAILED
    assert newest().startswith("open"), "a registry can't invent a failure"
    world.revoke(third, "overfitted", 1)
    assert newest().startswith("proven")


def test_sources_of_an_imported_model_are_only_declared(world: ProvenWorld) -> None:
    imported = world.add(Kind.IMPORTED_MODEL, "base", {"a": b"1"}, world.dataset)
    declared = "open: dataset local/digits@1 (declared at import, not proven)"
    found = shown(world, imported)
    assert (found["verdict"], found["made from"]) == ("0 VERIFIED", declared)
    found = shown(world, world.add(Kind.MODEL, "tuned", {"a": b"2"}, imported))
    assert found["made from"].startswith("proven: imported model local/base@1; by ")
    assert found["declared sources"] == declared
    assert shown(world, world.add(Kind.IMPORTED_MODEL, "alone", {"a": b"1"}))["made from"].startswith("open")


@pytest.mark.parametrize(
    ("agreement", "data", "expected"),
    [
        ("agrees", "registered", "proven: agrees;"),
        ("agrees", "generated inputs only", "open: agrees on generated inputs; no real row"),
        ("agrees on generated inputs", "generated inputs only", "open: agrees on generated inputs; no real row"),
        ("agrees_except", "registered", "open: agrees with exceptions"),
    ],
)
def test_agreement_has_its_reservations(world: ProvenWorld, agreement: str, data: str, expected: str) -> None:
    found = shown(
        world, world.add(Kind.TRANSLATION, None, {"a": b"1"}, world.model, agreement=agreement, test_data=data)
    )
    assert found["agreement"].startswith(expected)
    assert found["verdict"] == "0 VERIFIED"


def test_forged_name_is_marked(world: ProvenWorld) -> None:
    found = shown(world, replace(world.dataset, organisation="famous"))
    assert (found["verdict"], found["subject"]) == (REFUTED, "dataset famous/digits@1 (name not proven)")


@pytest.mark.parametrize(
    ("key", "before", "code"),
    [('"name"', '"name": "x"', 2), ('"salt"', r'"\u0073alt" : "}"', 2), ('"name"', r'"x": "\"name\": {\\"', 0)],
)
def test_duplicate_keys_are_refused(tmp_path: Path, key: str, before: str, code: int) -> None:
    found = case("log", 0)
    judge(found, tmp_path)
    text = json.dumps(found.document).replace(key, f"{before}, {key}", 1)
    (tmp_path / "polyshare.json").write_text(text)
    assert verify(tmp_path, read_trust_root(found.trust)).exit_code == code
    assert in_javascript([dataclasses.asdict(found) | {"document": text}])[0]["exitCode"] == code


def test_trust_root_covers_earlier_logs_of_its_key_and_no_later_one(tmp_path: Path) -> None:
    vector = Vector.read(FOLDER / "log.json")
    log, document = HeaderLog(tmp_path / "log"), vector.documents[0]

    def vouched(proof: LogProof, key: str) -> tuple[int, str | None]:
        root = dataclasses.replace(vector.trust_root, finality=Log(key))
        logged = replace(document, proof=replace(document.proof, log=proof))
        found = Case(trust_root_document(root), msgspec.to_builtins(logged), dict(vector.files[0]))
        report = judge(found, Path(tempfile.mkdtemp(dir=tmp_path)))
        (answer,) = in_javascript([dataclasses.asdict(found)])
        assert (answer["exitCode"], answer["vouched"]) == (report.exit_code, report.vouched)
        return report.exit_code, report.vouched

    old_proof, old_key = log.prove(document.proof.block.header), log.key.text
    log.replace(1_800_000_000)
    new_proof, new_key = log.prove(document.proof.block.header), log.key.text
    assert vouched(new_proof, new_key) == (0, "the operator's key alone")
    assert vouched(old_proof, new_key) == (0, "the operator's key alone, in a log that was replaced since")
    assert vouched(new_proof, old_key) == (2, None)
    assert vouched(old_proof, HeaderLog(tmp_path / "other").key.log_since(1_800_000_000).text) == (1, None)
