"""Files without a document are found in the registry by their content; single files are checked with a proof."""

from __future__ import annotations

import shutil
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest

from harness.worlds.proven_world import FILES, ProvenWorld
from polyshare.core.api import FileDocument
from polyshare.core.disk import folder as folder_module
from polyshare.core.disk.progress import Silent
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.listing import FileList
from polyshare.core.domain.manifest import LIST, content_root
from polyshare.core.domain.metadata import Metadata
from polyshare.errors import Invalid, Unavailable
from polyshare.verify import verify
from polyshare.verify.checks.local_files import identify
from polyshare.verify.document import DOCUMENT, PARTIAL, facts, files_of, manifest_of, only, side_by_side


class StubClient:
    """Finds one document, by a folder's content root or a file's SHA-256."""

    def __init__(self, document: Any, *, by_root: int = 0, by_file: int = 0) -> None:
        self._document, self._counts = document, {"root": by_root, "file": by_file}
        self.asked: list[object] = []

    def by_content(self, root: bytes) -> Any:
        self.asked.append(root.hex())
        return self._listed("root")

    def list(self, sha256: str) -> Any:
        self.asked.append(sha256)
        return self._listed("file")

    def _listed(self, by: str) -> Any:
        return SimpleNamespace(
            assets=[SimpleNamespace(id=self._document.id, erased=False)] * self._counts[by], cursor=None
        )

    def document(self, ref: str) -> Any:
        assert ref == self._document.id
        return self._document

    def files(self, document: Any) -> FileList:
        return FileList.of(manifest_of(files_of(document)))


def found(path: Path, client: Any = None, proof: Path | None = None) -> tuple[str, str, Any]:
    """The outcome and the detail of the only check, and the document."""
    result = identify(path, client, None, proof)
    (check,) = result.checks
    assert (check.name, check.needed) == ("files", True)
    return check.outcome.value, check.detail, result.document


@pytest.fixture
def folder(world: ProvenWorld) -> Path:
    """The files of the dataset, without its document."""
    fetched = world.fetch(world.dataset)
    (fetched / DOCUMENT).unlink()
    return fetched


def test_folder_is_found_by_its_content_root(world: ProvenWorld, folder: Path) -> None:
    client = StubClient(world.dataset, by_root=1)
    assert found(folder, client) == ("proven", "2 files, found in the registry by content", world.dataset)
    assert world.dataset.content is not None
    assert client.asked == [world.dataset.content.root]
    (folder / ".hidden").write_text("x")
    _, detail, _ = found(folder, StubClient(world.dataset, by_root=3))
    assert detail == ("2 files, found in the registry by content; 1 hidden files or folders skipped")


def test_single_file_is_found_by_its_sha256(world: ProvenWorld, folder: Path) -> None:
    file = (folder / "train" / "a.csv").rename(folder / "renamed.csv")
    client = StubClient(world.dataset, by_file=1)
    outcome, detail, document = found(file, client)
    assert (outcome, detail) == ("proven", "1 file, found in the registry by content")
    assert [one.path for one in files_of(document)] == ["train/a.csv"]
    assert client.asked == [files_of(document)[0].digest[7:]]


@pytest.mark.parametrize("inner", ["", "train/a.csv"])
def test_every_asset_with_the_content_is_checked(world: ProvenWorld, folder: Path, inner: str) -> None:
    known = {one.id: one for one in (world.add(Kind.DATASET, "copy", FILES), world.dataset)}
    page = SimpleNamespace(assets=list(known.values()), cursor=None)

    class Several(StubClient):
        profile = "another"

        def _listed(self, by: str) -> Any:
            return page

        def document(self, ref: str) -> Any:
            return world.proven(known[ref])

    client: Any = Several(None)
    root = replace(world.ledger.trust_root(), finality=world.ledger.finality())
    assert verify(folder / inner, root, client=client).verdict == "verified"
    page.cursor = "more"
    assert verify(folder / inner, root, client=client).verdict == "undecided"
    page.cursor = None
    world.revoke(world.dataset, "poisoned", 1)
    report = verify(folder / inner, root, client=client)
    assert (report.verdict, report.subject) == ("revoked", "dataset local/digits@1")
    assert report.claims[-1].detail == "dataset local/copy@1 (verified)"


def test_link_to_another_file_of_the_asset_is_refuted(world: ProvenWorld) -> None:
    file = world.fetch(world.dataset) / "test/b.csv"
    file.unlink()
    file.symlink_to("../train/a.csv")
    assert world.verify(file).verdict == "mismatch"


def test_unknown_files_stay_open(world: ProvenWorld, folder: Path) -> None:
    assert found(folder) == ("open", "there is no polyshare.json to identify the asset", None)
    client = StubClient(world.dataset)
    outcome, detail, document = found(folder, client)
    assert (outcome, document) == ("open", None)
    assert detail == f"no asset that you can read has these files (content root {str(client.asked[0])[:16]}…)"
    _, detail, _ = found(folder / "test" / "b.csv", client)
    assert detail == f"no asset that you can read has this file (SHA-256 {str(client.asked[1])[:16]}…)"

    def fail(root: bytes) -> Any:
        raise Unavailable("nobody answers")

    client.by_content = fail  # type: ignore[method-assign]
    assert found(folder, client) == ("open", "the registry can't be searched: nobody answers", None)


def test_registry_that_returns_another_asset_is_refuted(world: ProvenWorld, folder: Path) -> None:
    for other in (world.model, msgspec.structs.replace(world.dataset, content=None)):
        answer = found(folder, StubClient(other, by_root=1))
        assert answer == ("refuted", "the registry returned an asset with different files", other)


def test_folder_with_other_files_in_polyshare_s_own_places_is_not_verified(world: ProvenWorld) -> None:
    folder = world.fetch(world.dataset)
    (folder / PARTIAL).mkdir()
    (folder / PARTIAL / "poison.csv").write_bytes(b"5,6\n")
    outcome, detail, _ = found(folder)
    assert (outcome, "interrupted download" in detail) == ("open", True)
    (folder / PARTIAL / "poison.csv").rename(folder / LIST)
    (folder / PARTIAL).rmdir()
    assert found(folder)[0] == "refuted"


def test_file_sent_alone_is_checked_with_its_proof(world: ProvenWorld, folder: Path, tmp_path: Path) -> None:
    proof = tmp_path / "digits.proof"
    proof.write_bytes(msgspec.json.encode(world.dataset))
    alone = tmp_path / "sent.csv"
    alone.write_bytes((folder / "test" / "b.csv").read_bytes())
    assert found(alone, None, proof) == ("proven", "this is test/b.csv, as registered", world.dataset)
    alone.write_text("other")
    assert found(alone, None, proof) == ("refuted", "sent.csv is not a file of this asset", world.dataset)
    assert found(folder, None, proof)[:2] == ("proven", "2 files, 8 bytes, as registered")
    assert verify(folder, None, proof=proof).document == world.dataset
    beside = proof.rename(folder / "digits.proof")
    assert found(folder, None, beside)[:2] == ("proven", "2 files, 8 bytes, as registered")
    beside.rename(proof)
    proof.write_text("{}")
    outcome, detail, document = found(alone, None, proof)
    assert (outcome, document) == ("open", None)
    assert detail.startswith(f"{proof} can't be read: ")


def test_many_wrong_files_are_abbreviated(world: ProvenWorld) -> None:
    folder = world.fetch(world.dataset)
    for number in range(7):
        (folder / f"{number}.txt").write_text("x")
    assert found(folder)[1] == (
        "not files of the asset: 0.txt, 1.txt, 2.txt, 3.txt, 4.txt and 2 more; remove them, or verify single files"
    )


def test_part_of_an_asset_has_proofs_and_cannot_be_divided_again(world: ProvenWorld) -> None:
    listing = FileList.of(manifest_of(files_of(world.model)))
    part = only(world.model, listing, lambda path: True)
    assert part.result is not None
    assert (part.result.content.total, len(part.result.content.proofs)) == (1, 1)
    with pytest.raises(Invalid, match=f"^{world.model.id} has no complete list of files$"):
        only(part, listing, lambda path: True)
    with pytest.raises(Invalid, match=f"^{world.model.id} has none of these files: polyshare show "):
        only(world.model, listing, lambda path: False)


def test_facts_of_a_model_are_parameters_inputs_and_metrics(world: ProvenWorld) -> None:
    model = world.translation
    assert model.request is not None
    request = {**model.request.request, "parameters": {"trees": 3, "depth": 2}}
    changed = msgspec.structs.replace(model, request=msgspec.structs.replace(model.request, request=request))
    assert facts(changed) == {
        "parameter depth": 2,
        "parameter trees": 3,
        "environment": "uv:sklearn",
        "input dataset": "local/model@1",
        "accuracy": 0.97,
        "agreement": "agrees",
        "max absolute difference": 0.5,
    }
    unfinished = msgspec.structs.replace(changed, result=None)
    assert facts(unfinished).keys() == {"parameter depth", "parameter trees", "environment", "input dataset"}
    sealed = Metadata.seal({"train_rows": 4, "signature": "x"}, bytes).to_json()
    named = msgspec.structs.replace(world.dataset, metadata=sealed, lineage=[])
    assert facts(named) == {"train rows": 4}
    hidden = msgspec.structs.replace(model, lineage=[one for one in model.lineage if one.kind != "model"])
    assert facts(hidden)["input dataset"] == world.model.address
    assert facts(world.dataset)["licence"] == "CC0"


def test_list_beside_the_files_of_a_packed_dataset_is_checked(world: ProvenWorld, tmp_path: Path) -> None:
    there = tmp_path / "many"
    there.mkdir()
    for number in range(120):
        (there / f"{number:03}.txt").write_text(str(number))
    sources = folder_module.hash_sources(there, Silent())
    root = content_root(sorted((one.entry for one in sources), key=lambda entry: entry.path))
    packed = folder_module.pack(sources)
    entries = folder_module.manifest_of(packed).entries
    files = [FileDocument(one.path, one.size, str(one.digest)) for one in entries]
    content = msgspec.structs.replace(world.dataset.content, files=files, root=root.hex())
    document = msgspec.structs.replace(world.dataset, content=content)
    (there / LIST).write_bytes(next(one.read() for one in packed if one.path == LIST))
    (there / DOCUMENT).write_bytes(msgspec.json.encode(document))
    assert found(there)[:2] == ("proven", f"120 files, {10 + 180 + 60} bytes, as registered")
    alone = tmp_path / "x"
    alone.write_text("7")
    shutil.copy(there / LIST, tmp_path)
    (tmp_path / "p").write_bytes(msgspec.json.encode(document))
    assert found(alone, None, tmp_path / "p")[:2] == ("proven", "this is 007.txt, as registered")
    other = msgspec.structs.replace(document, content=msgspec.structs.replace(content, root="00" * 32))
    for file in (there / DOCUMENT, tmp_path / "p"):
        file.write_bytes(msgspec.json.encode(other))
    wrong = "the asset's list of files is invalid: polyshare.files.gz does not hash to the content root"
    assert found(there) == ("refuted", wrong, other)
    assert found(alone, None, tmp_path / "p") == ("refuted", wrong, other)
    (there / LIST).unlink()
    assert found(there)[0] == "refuted"


def test_compared_scores_keep_their_equal_baseline_and_rows() -> None:
    same = {"scored on": "test: 9 rows", "metric f1 baseline": 0.4, "metric mae": 1, "metric mae baseline": 2}
    rows = side_by_side([same | {"metric f1": 0.5}, same | {"metric f1": 0.9}])
    assert dict(rows) == {"scored on": ["test: 9 rows"] * 2, "metric f1 baseline": [0.4, 0.4], "metric f1": [0.5, 0.9]}
