"""Verification results: any single change to the files, the document or the ledger is detected."""

from __future__ import annotations

import copy
import json
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgspec
import pytest

from harness.fakes.ledger import FakeLedger
from harness.worlds.proven_world import ProvenWorld
from polyshare.core.api import AssetDocument
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.hashing import digest_bytes
from polyshare.core.domain.listing import FileList
from polyshare.core.domain.metadata import Metadata
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Invalid, Unavailable
from polyshare.verify import Check, Outcome, Report
from polyshare.verify.checks.steps import Steps
from polyshare.verify.document import files_of, manifest_of, only
from polyshare.verify.ledger.headers import Header


def outcomes(report: Report) -> dict[str, str]:
    return {check.name: check.outcome.value for check in report.checks}


@pytest.mark.parametrize("which", ["dataset", "model", "translation"])
def test_registered_assets_verify(world: Any, which: str) -> None:
    folder = world.fetch(getattr(world, which))
    report = world.verify(folder)
    assert report.verdict == "verified", report.checks
    assert report.exit_code == 0
    assert json.dumps(report.to_json())


def test_changed_byte_is_a_mismatch(world: Any) -> None:
    folder = world.fetch(world.model)
    (folder / "model.skops").write_bytes(b"wEights")
    report = world.verify(folder)
    assert report.exit_code == 1
    assert any("model.skops" in check.detail for check in report.checks if check.outcome == Outcome.REFUTED)


def test_extra_files_are_a_mismatch(world: Any) -> None:
    folder = world.fetch(world.dataset)
    (folder / "extra.py").write_text("import os")
    assert "extra.py" in world.verify(folder).checks[0].detail
    assert world.verify(folder).exit_code == 1
    (folder / "extra.py").unlink()
    os.mkfifo(folder / "pipe")
    assert world.verify(folder).exit_code == 1
    (folder / "pipe").unlink()
    (folder / "train" / "a.csv").rename(folder / "moved")
    (folder / "train" / "a.csv").symlink_to(folder / "moved")
    assert world.verify(folder).exit_code == 1


def test_document_can_prove_a_file_without_listing_the_others(world: Any) -> None:
    listing = FileList.of(manifest_of(files_of(world.dataset)))
    part = only(world.dataset, listing, lambda path: path == "train/a.csv")
    assert [file.path for file in part.content.files] == ["train/a.csv"]
    folder = world.fetch(part)
    for path in world.files[part.id].keys() - {"train/a.csv"}:
        (folder / path).unlink()
    assert world.verify(folder).verdict == world.verify(folder / "train").verdict == "undecided"
    assert world.verify(folder, partial=True).verdict == world.verify(folder, reduced=True).verdict == "verified"
    assert world.verify(folder / "train" / "a.csv").verdict == "verified"
    (folder / "train" / "a.csv").write_text("forged")
    assert world.verify(folder).exit_code == 1
    listed = msgspec.structs.replace(part.content.files[0], digest=str(digest_bytes(b"forged")), size=6)
    forged = msgspec.structs.replace(part, content=msgspec.structs.replace(part.content, files=[listed]))
    (folder / "polyshare.json").write_bytes(msgspec.json.encode(forged))
    assert "does not lead to the content root" in str(world.verify(folder).checks)


def test_single_file_of_a_folder_can_be_verified(world: Any) -> None:
    folder = world.fetch(world.dataset)
    (folder / "extra.py").write_text("import os")
    assert world.verify(folder / "train" / "a.csv").verdict == "verified"
    assert world.verify(folder / "train").verdict == "verified"
    assert world.verify(folder / "extra.py").verdict == "mismatch"
    assert world.verify(folder / "polyshare.json").verdict == "mismatch"


def test_file_without_a_document_is_undecided(world: Any, tmp_path: Path) -> None:
    (tmp_path / "file").write_text("x")
    assert world.verify(tmp_path / "file").exit_code == 2
    with pytest.raises(Invalid, match="does not exist"):
        world.verify(tmp_path / "nothing")


def test_verification_without_a_node_is_undecided(world: Any) -> None:
    report = world.verify(world.fetch(world.dataset), node=False)
    assert report.exit_code == 2
    assert outcomes(report)["contract"] == "proven"
    assert outcomes(report)["block"] == "open"


def test_saved_proof_is_used_if_there_is_no_newer_one(world: Any) -> None:
    proof = world.ask(world.model)
    folder = world.fetch(msgspec.structs.replace(world.model, proof=proof))

    def fail(document: AssetDocument) -> Any:
        raise Unavailable("the registry went away")

    world.ask = fail
    report = world.verify(folder)
    assert report.exit_code == 0
    assert report.claims[-1].name == "newer proof"
    assert "went away" in report.claims[-1].detail
    assert world.verify(folder, node=False).claims == report.claims[:-1]
    assert world.verify(world.fetch(world.model)).exit_code == 2


def test_newest_proof_counts(world: Any) -> None:
    """A registry with an old proof can't hide a revocation that the document's own proof shows, nor the other way."""
    old = world.ask(world.dataset)
    world.revoke(world.dataset, "wrong labels", 1_700_000_000)
    new = world.ask(world.dataset)
    for first, second in ((old, new), (new, old)):
        folder = world.fetch(msgspec.structs.replace(world.dataset, proof=first))
        world.ask = lambda document, answer=second: answer
        report = world.verify(folder)
        assert (report.verdict, report.block) == ("revoked", Header(new.block.header).number)


def test_later_proof_of_a_forked_ledger_hides_no_revocation(tmp_path: Path) -> None:
    world = ProvenWorld(tmp_path, FakeLedger())
    fork = copy.deepcopy(world.ledger)
    fork._block += 100
    world.revoke(world.dataset, "wrong labels", 1_700_000_000)
    forked = fork.prove(bytes.fromhex(world.dataset.address[2:]))
    assert world.verify(world.fetch(msgspec.structs.replace(world.dataset, proof=forked))).verdict == "revoked"


def test_agreement_of_a_translation_is_shown(world: Any) -> None:
    claims = {claim.name: claim.detail for claim in world.verify(world.fetch(world.translation)).claims}
    assert claims["agreement"] == "agrees; the compared outputs differ by at most 0.5"


def test_record_with_another_environment_than_the_request_is_a_mismatch(tmp_path: Path) -> None:
    class Dishonest(ProvenWorld):
        environment = "uv:sklearn@sha256:" + "cd" * 32

    world = Dishonest(tmp_path, FakeLedger())
    report = world.verify(world.fetch(world.model))
    assert report.exit_code == 1
    assert "the job's environment does not match the record" in [check.detail for check in report.checks]


def test_unreachable_node_leaves_the_ledger_open(world: Any) -> None:
    def fail(address: bytes) -> Any:
        raise Unavailable("nobody answers")

    steps = Steps(world.dataset, [], world.ledger.trust_root())
    assert steps.check_document()
    assert not steps.check_ledger(fail)
    assert steps.checks[-1] == Check("ledger", Outcome.OPEN, "nobody answers")


def test_asset_of_another_ledger_is_a_mismatch(world: Any) -> None:
    root = world.ledger.trust_root()
    other = TrustRoot(root.chain_id, b"\x09" * 20, root.definitions)
    assert world.verify(world.fetch(world.dataset), pinned=other).exit_code == 1


def test_asset_with_other_contract_definitions_is_a_mismatch(world: Any) -> None:
    root = world.ledger.trust_root()
    other = TrustRoot(root.chain_id, root.registry, dict.fromkeys(root.definitions, b"\t" * 20))
    assert world.verify(world.fetch(world.dataset), pinned=other).exit_code == 1


def test_unanchored_asset_is_undecided(world: Any) -> None:
    folder = world.fetch(world.dataset)
    before = world.ledger
    world.ledger = type(before)()
    report = world.verify(folder)
    assert report.exit_code == 2
    assert "yet" in report.checks[-1].detail


def replaced(**changes: Any) -> Callable[[AssetDocument], AssetDocument]:
    return lambda document: msgspec.structs.replace(document, **changes)


def in_result(**changes: Any) -> Callable[[AssetDocument], AssetDocument]:
    def change(document: AssetDocument) -> AssetDocument:
        assert document.result is not None
        return msgspec.structs.replace(document, result=msgspec.structs.replace(document.result, **changes))

    return change


def in_request(**changes: Any) -> Callable[[AssetDocument], AssetDocument]:
    def change(document: AssetDocument) -> AssetDocument:
        assert document.request is not None
        request = {**document.request.request, **changes}
        return msgspec.structs.replace(document, request=msgspec.structs.replace(document.request, request=request))

    return change


OTHER = Metadata.seal({"accuracy": 0.99}, os.urandom).to_json()
FORGERIES: dict[str, Callable[[AssetDocument], AssetDocument]] = {
    "another name": replaced(name="better"),
    "another version": replaced(version=2),
    "another organisation": replaced(organisation="famous"),
    "another registrant": replaced(registrant="you"),
    "another kind": replaced(kind="imported_model"),
    "an unknown kind": replaced(kind="spaceship"),
    "another id": replaced(id="6fa459ea-ee8a-4ca4-894e-db77e160355e"),
    "another address": replaced(address="0x" + "11" * 20),
    "another record": replaced(record="00"),
    "no record": replaced(record="zz"),
    "other metadata": replaced(metadata=OTHER),
    "no metadata": replaced(metadata={}),
    "another result": in_result(metadata=OTHER),
    "another outcome": in_result(outcome=2),
    "another run": in_result(run={"subject": []}),
    "another provenance": in_result(provenance="00" * 32),
    "no provenance": in_result(provenance="zz"),
    "other parameters": in_request(parameters={"seed": 1}),
    "another environment": in_request(environment="uv:sklearn@sha256:" + "cd" * 32),
    "other inputs": in_request(inputs={"dataset": "00" * 32}),
}


@pytest.mark.parametrize("forgery", FORGERIES)
def test_forged_document_is_a_mismatch(world: Any, forgery: str) -> None:
    folder = world.fetch(world.model)
    forged = FORGERIES[forgery](world.model)
    (folder / "polyshare.json").write_bytes(msgspec.json.encode(forged))
    report = world.verify(folder)
    assert report.exit_code == 1, report.checks


def test_forged_file_list_is_a_mismatch(world: Any) -> None:
    folder = world.fetch(world.model)
    (folder / "model.skops").write_bytes(b"evil")
    document = json.loads((folder / "polyshare.json").read_bytes())
    from polyshare.core.domain.hashing import digest_bytes
    from polyshare.core.domain.manifest import Entry, Manifest

    entry = Entry("model.skops", digest_bytes(b"evil"))
    document["result"]["content"]["files"] = [{"path": entry.path, "size": entry.size, "digest": str(entry.digest)}]
    (folder / "polyshare.json").write_text(json.dumps(document))
    assert world.verify(folder).exit_code == 1
    document["result"]["content"]["root"] = Manifest.of([entry]).content_root.hex()
    (folder / "polyshare.json").write_text(json.dumps(document))
    report = world.verify(folder)
    assert report.exit_code == 1
    assert outcomes(report)["content"] == "proven"
    assert outcomes(report)["result"] == "refuted"


@pytest.mark.parametrize("junk", [b"", b"{}", b"[]", b"\xff", b"{" * 100_000, b'{"schema": 1}'])
def test_unreadable_document_is_undecided(world: Any, junk: bytes) -> None:
    folder = world.fetch(world.dataset)
    (folder / "polyshare.json").write_bytes(junk)
    assert world.verify(folder).exit_code == 2


def test_revocation_is_found_on_the_ledger(world: Any) -> None:
    world.revoke(world.dataset, "wrong labels", 1_700_000_000)
    report = world.verify(world.fetch(world.revoked(world.dataset, "wrong labels", 1_700_000_000)))
    assert (report.exit_code, report.revoked.reason) == (1, "wrong labels")
    assert report.verdict == "revoked"
    (revoked,) = [check.detail for check in report.checks if check.name == "revocation"]
    assert revoked == "REVOKED on 2023-11-14: wrong labels"
    untold = world.verify(world.fetch(world.dataset))
    assert untold.exit_code == 1
    assert untold.revoked is not None


def test_lineage_from_a_withheld_dataset_is_established_by_the_ledger(world: Any) -> None:
    relatives = [
        msgspec.structs.replace(r, withheld=True, id=None, record=None) if r.kind == "dataset" else r
        for r in world.model.lineage
    ]
    report = world.verify(world.fetch(msgspec.structs.replace(world.model, lineage=relatives)))
    assert report.exit_code == 0
    (check,) = [check for check in report.checks if check.name == "lineage"]
    assert check.outcome == Outcome.PROVEN
    assert "(you can't read it); the job used its content" in check.detail


def test_lineage_hidden_by_the_document_is_read_from_the_ledger(world: Any) -> None:
    report = world.verify(world.fetch(msgspec.structs.replace(world.translation, lineage=[])))
    assert sum(check.name == "lineage" for check in report.checks) == 2


def test_ancestors_have_the_names_that_their_records_prove(world: Any) -> None:
    def lineage(**changes: Any) -> str:
        relatives = [msgspec.structs.replace(r, **changes) if r.kind == "dataset" else r for r in world.model.lineage]
        report = world.verify(world.fetch(msgspec.structs.replace(world.model, lineage=relatives)))
        return next(check.detail for check in report.checks if check.name == "lineage")

    (dataset,) = [r for r in world.model.lineage if r.kind == "dataset"]
    assert lineage(organisation="famous", name="curated").startswith("dataset local/digits@1;")
    forged = [msgspec.structs.replace(field, value="famous") for field in dataset.named]
    assert lineage(named=forged).startswith(f"dataset {dataset.id};")


def test_relative_with_another_record_is_a_mismatch(world: Any) -> None:
    relatives = [
        msgspec.structs.replace(r, record=world.model.record) if r.kind == "dataset" else r for r in world.model.lineage
    ]
    assert world.verify(world.fetch(msgspec.structs.replace(world.model, lineage=relatives))).exit_code == 1


def test_ancestor_missing_on_the_ledger_is_undecided(world: Any) -> None:
    folder = world.fetch(world.model)
    del world.ledger._contracts[bytes.fromhex(world.dataset.address[2:])]
    assert world.verify(folder).exit_code == 2


FORGED_PARENTS: dict[str, dict[str, Any]] = {
    "another content": {"commitment": "00" * 32},
    "a result that failed": {"outcome": 2},
    "another run": {"provenance": "00" * 32},
    "junk": {"commitment": "zz"},
}


@pytest.mark.parametrize("forgery", FORGED_PARENTS)
def test_translation_of_a_different_model_result_is_a_mismatch(world: Any, forgery: str) -> None:
    def forge(relative: Any) -> Any:
        if relative.kind != "model":
            return relative
        return msgspec.structs.replace(
            relative, result=msgspec.structs.replace(relative.result, **FORGED_PARENTS[forgery])
        )

    relatives = [forge(relative) for relative in world.translation.lineage]
    report = world.verify(world.fetch(msgspec.structs.replace(world.translation, lineage=relatives)))
    assert report.exit_code == 1, report.checks


def test_job_input_different_from_its_parent_is_a_mismatch(world: Any) -> None:
    model = world.model
    world.model = msgspec.structs.replace(
        model, result=msgspec.structs.replace(model.result, content=world.dataset.content)
    )
    stranger = world.add(Kind.TRANSLATION, None, {"model.onnx": b"graph"}, parent=world.model)
    report = world.verify(world.fetch(stranger))
    assert report.exit_code == 1
    assert any("the job used different content" in check.detail for check in report.checks)


def test_input_from_an_erased_parent_stays_unverified(world: Any) -> None:
    relatives = [msgspec.structs.replace(r, result=None) if r.kind == "model" else r for r in world.translation.lineage]
    report = world.verify(world.fetch(msgspec.structs.replace(world.translation, lineage=relatives)))
    assert report.exit_code == 0
    assert any(check.outcome == Outcome.OPEN and "can't check" in check.detail for check in report.checks)
