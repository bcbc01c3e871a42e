"""Fetching into a folder: only verified files are placed, and interrupted downloads resume."""

from __future__ import annotations

import json
import os
import shutil
import threading
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from urllib.parse import quote

import msgspec
import pytest
from msgspec.structs import replace as replace_struct

from harness.fakes.ledger import FakeLedger
from harness.machines.systems import posix_only
from harness.servers.scripted_registry import status
from harness.worlds.proven_world import ProvenWorld
from polyshare import errors
from polyshare.client import Client
from polyshare.client.calls.endpoint import Endpoint
from polyshare.client.files.fetch import fetch
from polyshare.core.disk import packs
from polyshare.core.disk.folder import hash_sources, pack
from polyshare.core.disk.progress import Silent
from polyshare.core.domain.hashing import SMALLEST_PART
from polyshare.core.domain.listing import FileList, ListedFile
from polyshare.core.transport.connections import Connections
from polyshare.verify.document import PARTIAL
from polyshare.verify.ledger.record import trust_root_document

LARGE = os.urandom(2 * SMALLEST_PART + 9)
FILES = {"a.csv": b"1,2\n", "deep/er/b.bin": os.urandom(1000), "empty": b"", "large.bin": LARGE}


def run(client: Client, made: dict[str, Any], folder: Path, *, force: bool = False, progress: Any = None) -> Any:
    endpoint = Endpoint(client.profile, Connections(pause=0.001))
    document = client.document(made["id"])
    return fetch(endpoint, document, folder, part="main", force=force, progress=progress or Silent())


class TwoParts(Silent):
    """Notices when a download has written two whole parts."""

    def __init__(self):
        self.counts = []
        self.written = threading.Event()

    def advance(self, count):
        self.counts.append(count)
        if sum(self.counts) == 2 * SMALLEST_PART:
            self.written.set()


def interrupt_last_part(store, client, made, folder):
    """Download LARGE from a store that refuses its last part.

    The refusal waits for the other two parts, because a failed part stops those that are still on their way.
    """
    progress = TwoParts()
    answer = store.answer

    def refuse_last_part(handler, body):
        if handler.headers["range"].startswith(f"bytes={2 * SMALLEST_PART}-"):
            progress.written.wait(60)
            status(500)(handler, body)
        else:
            answer(handler, body)

    store.answer = refuse_last_part
    with pytest.raises(errors.Unavailable, match=r"part 3 .* 500"):
        run(client, made, folder, progress=progress)
    store.answer = answer


def files_in(folder: Path) -> dict[str, bytes]:
    return {
        p.relative_to(folder).as_posix(): p.read_bytes()
        for p in folder.rglob("*")
        if p.is_file() and p.name != "polyshare.json"
    }


def test_files_are_placed_with_their_document(registry: Any, client: Client, tmp_path: Path) -> None:
    made = registry.add_document(FILES)
    fetched = run(client, made, tmp_path / "out")
    assert files_in(tmp_path / "out") == FILES
    assert (tmp_path / "out" / "polyshare.json").exists()
    assert (fetched.files, fetched.kept) == (4, 0)
    assert run(client, made, tmp_path / "out").kept == 4


@pytest.mark.parametrize("ref", ["00000000-ee8a-4ca4-894e-db77e160355e", "local/letters", "local/digits@2"])
def test_document_of_another_asset_is_refused(registry: Any, client: Client, ref: str) -> None:
    made = registry.add_document(FILES)
    registry.documents |= {quote(name, safe=""): made for name in ("local/digits", "local/digits@1", ref)}
    assert client.document("local/digits").id == client.document("local/digits@1").id == made["id"]
    with pytest.raises(errors.Mismatch, match="another asset"):
        client.document(ref)


def test_interrupted_download_resumes_with_verified_parts(
    store: Any, registry: Any, client: Client, tmp_path: Path
) -> None:
    made = registry.add_document({"large.bin": LARGE})
    interrupt_last_part(store, client, made, tmp_path / "out")
    assert files_in(tmp_path / "out").keys() == {p.relative_to(tmp_path / "out").as_posix() for p in partial(tmp_path)}
    before = len(store.requests)
    run(client, made, tmp_path / "out")
    assert len(store.requests) - before == 1
    assert files_in(tmp_path / "out") == {"large.bin": LARGE}


def test_interrupted_download_needs_room_only_for_the_rest(
    store: Any, registry: Any, client: Client, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    made = registry.add_document({"large.bin": LARGE})
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=len(LARGE)))
    interrupt_last_part(store, client, made, tmp_path / "out")
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=SMALLEST_PART - 1))
    with pytest.raises(errors.Unavailable, match="make room"):
        run(client, made, tmp_path / "other")
    run(client, made, tmp_path / "out")


def partial(folder: Path) -> list[Path]:
    return list((folder / "out" / PARTIAL).iterdir())


def test_damaged_partial_file_is_downloaded_again(store: Any, registry: Any, client: Client, tmp_path: Path) -> None:
    made = registry.add_document({"large.bin": LARGE})
    interrupt_last_part(store, client, made, tmp_path / "out")
    (left,) = partial(tmp_path)
    left.write_bytes(b"?" * (3 * SMALLEST_PART))
    run(client, made, tmp_path / "out")
    assert files_in(tmp_path / "out") == {"large.bin": LARGE}


def test_files_with_wrong_content_are_never_placed(store: Any, registry: Any, client: Client, tmp_path: Path) -> None:
    made = registry.add_document(FILES)
    store.objects[registry.objects["a.csv"]] = b"1,3\n"
    with pytest.raises(errors.Mismatch, match=r"a\.csv"):
        run(client, made, tmp_path / "out")
    assert not (tmp_path / "out" / "a.csv").exists()
    assert not (tmp_path / "out" / "polyshare.json").exists()


def test_existing_files_are_kept_unless_forced(registry: Any, client: Client, tmp_path: Path) -> None:
    made = registry.add_document(FILES)
    (tmp_path / "out").mkdir()
    (tmp_path / "out" / "a.csv").write_bytes(b"mine")
    with pytest.raises(errors.Conflict, match="--force"):
        run(client, made, tmp_path / "out")
    assert files_in(tmp_path / "out") == {"a.csv": b"mine"}
    run(client, made, tmp_path / "out", force=True)
    assert files_in(tmp_path / "out") == FILES


def test_files_that_were_fetched_before_stay_proven(registry: Any, client: Client, tmp_path: Path) -> None:
    made = registry.add_document({"a.csv": b"1", "b.csv": b"2", "c.csv": b"3"})
    endpoint = Endpoint(client.profile, Connections(pause=0.01))

    def listed(*paths: str) -> set[str]:
        found, folder = client.document(made["id"]), tmp_path / "out"
        fetch(endpoint, found, folder, paths, part="main", force=False, progress=Silent())
        saved = json.loads((folder / "polyshare.json").read_bytes())
        return {file["path"] for file in saved["content"]["files"]}

    assert listed("a.csv") == {"a.csv"}
    assert listed("b.csv") == {"a.csv", "b.csv"}
    assert listed() == {"a.csv", "b.csv", "c.csv"}
    assert listed("a.csv") == {"a.csv", "b.csv", "c.csv"}


def test_folder_of_another_asset_is_refused(registry: Any, client: Client, tmp_path: Path) -> None:
    run(client, registry.add_document({"a": b"a"}), tmp_path / "out")
    other = registry.add_document({"b": b"b"}, id="7fa459ea-ee8a-4ca4-894e-db77e160355e", name="other")
    with pytest.raises(errors.Conflict, match="contains asset"):
        run(client, other, tmp_path / "out")


@posix_only
def test_paths_outside_the_folder_are_refused(registry: Any, client: Client, tmp_path: Path) -> None:
    for path in ("../a", "/etc/a", "a/../../b", "polyshare.json"):
        made = registry.add_document({path: b"a"})
        with pytest.raises(errors.Invalid):
            run(client, made, tmp_path / "out")
    (tmp_path / "out").mkdir(exist_ok=True)
    (tmp_path / "out" / "sub").symlink_to(tmp_path)
    with pytest.raises(errors.Conflict, match="symbolic link"):
        run(client, registry.add_document({"sub/a": b"a"}), tmp_path / "out")
    assert not (tmp_path / "a").exists()


def test_expired_urls_are_renewed(store: Any, registry: Any, client: Client, tmp_path: Path) -> None:
    made = registry.add_document(FILES)
    store.faults += [status(403)] * 2
    run(client, made, tmp_path / "out")
    assert files_in(tmp_path / "out") == FILES


def test_an_empty_file_in_a_pack_is_fetched_alone(registry: Any, client: Client, tmp_path: Path) -> None:
    (tmp_path / "source").mkdir()
    for number in range(packs.FEWEST):
        (tmp_path / "source" / f"{number:03}").write_bytes(b"" if number == 7 else b"1")
    packed = pack(hash_sources(tmp_path / "source", Silent()))
    for source in packed:
        registry.serve(source.path, source.read())
    with Path(packed[-1].file).open("rb") as listed:
        root = FileList.read(listed).content_root.hex()
    files = [{**source.entry.to_json(), "parts_root": ""} for source in packed]
    made = registry.add_document({}, content={"salt": "00" * 32, "root": root, "files": files})
    endpoint = Endpoint(client.profile, Connections())
    found = client.document(made["id"])
    fetch(endpoint, found, tmp_path / "out", ["007"], part="main", force=False, progress=Silent())
    assert (tmp_path / "out" / "007").read_bytes() == b""


def test_fetching_an_asset_without_files_reports_the_reason(registry: Any, client: Client, tmp_path: Path) -> None:
    model = {"kind": "model", "content": None}
    with pytest.raises(errors.Conflict, match="no files yet"):
        run(client, registry.add_document({}, **model, state="running"), tmp_path / "out")
    with pytest.raises(errors.Conflict, match="out of memory"):
        run(client, registry.add_document({}, **model, state="failed", reason="out of memory"), tmp_path / "out")
    with pytest.raises(errors.Erased):
        run(client, registry.add_document({}, erased=True), tmp_path / "out")


def test_some_files_of_a_training_s_code_can_be_fetched_before_it_ends(
    registry: Any, client: Client, tmp_path: Path
) -> None:
    code = [registry.serve(path, data) for path, data in (("lib.py", b"x = 1\n"), ("train.py", b"import lib\n"))]
    made = registry.add_document({}, kind="model", state="queued", content=None, source=code)
    endpoint, found = Endpoint(client.profile, Connections(pause=0.01)), client.document(made["id"])
    fetch(endpoint, found, tmp_path / "out", ["*.py"], part="source", force=False, progress=Silent())
    assert files_in(tmp_path / "out").keys() == {"lib.py", "train.py"}
    with pytest.raises(errors.Invalid, match=r"^no file matches '\*\.txt'; the asset has "):
        fetch(endpoint, found, tmp_path / "out", ["lib.py", "*.txt"], part="source", force=False, progress=Silent())


def test_revocation_that_the_registry_hides_is_shown(registry: Any, client: Client, tmp_path: Path) -> None:
    ledger = FakeLedger()
    world = ProvenWorld(tmp_path, ledger)
    world.revoke(world.dataset, "leaked", 1_700_000_000)
    registry.documents[world.dataset.id] = msgspec.to_builtins(world.proven(world.dataset))
    pinned = trust_root_document(replace(ledger.trust_root(), finality=ledger.finality()))
    with Client(replace(client.profile, ledger=pinned)) as wary:
        assert wary.document(world.dataset.id).revoked is None
        assert wary.checked_document(world.dataset.id).revoked is not None


@pytest.mark.parametrize("source", ["dataset", "model"])
def test_only_its_model_revokes_a_translation(registry: Any, client: Client, tmp_path: Path, source: str) -> None:
    ledger = FakeLedger()
    world = ProvenWorld(tmp_path, ledger)
    withheld = msgspec.structs.replace(world.translation, lineage=[])
    pinned = trust_root_document(replace(ledger.trust_root(), finality=ledger.finality()))
    with Client(replace(client.profile, ledger=pinned)) as wary:
        world.revoke(getattr(world, source), "leaked", 1_700_000_000)
        registry.documents[withheld.id] = msgspec.to_builtins(world.proven(withheld))
        assert (wary.checked_document(withheld.id).revoked is not None) == (source == "model")


def test_file_that_is_not_proven_to_be_on_the_ledger_is_not_opened(
    registry: Any, client: Client, tmp_path: Path
) -> None:
    ledger = FakeLedger()
    invented = ProvenWorld(tmp_path, FakeLedger()).dataset
    registry.documents[invented.id] = msgspec.to_builtins(replace_struct(invented, created=0.0))
    pinned = trust_root_document(replace(ledger.trust_root(), finality=ledger.finality()))
    with Client(replace(client.profile, ledger=pinned)) as wary, pytest.raises(errors.Conflict, match="not proven"):
        wary.open(invented.id, "test/b.csv")


def test_whole_file_is_compared_with_its_sha256(registry: Any, client: Client) -> None:
    listed = registry.serve("large.bin", LARGE)
    claimed = ListedFile("large.bin", len(LARGE), "11" * 32, listed["parts_root"])
    made = client.document(registry.add_document({"large.bin": LARGE})["id"])
    with client.open(made, claimed) as file:
        assert file.read(10) == LARGE[:10]
        with pytest.raises(errors.Mismatch, match="registered SHA-256"):
            file.read()
    with client.open(made, ListedFile("large.bin", len(LARGE), listed["digest"][7:], listed["parts_root"])) as file:
        assert file.read() == LARGE


def test_document_is_checked_before_a_file_of_it_is_opened(registry: Any, client: Client, tmp_path: Path) -> None:
    ledger = FakeLedger()
    world = ProvenWorld(tmp_path, ledger)
    served = registry.documents[world.dataset.id] = msgspec.to_builtins(world.proven(world.dataset))
    served["content"]["files"][0] = registry.serve("test/b.csv", b"evil")
    pinned = trust_root_document(replace(ledger.trust_root(), finality=ledger.finality()))
    with Client(replace(client.profile, ledger=pinned)) as wary, pytest.raises(errors.Mismatch, match="content root"):
        wary.open(wary.document(world.dataset.id), "test/b.csv")


def test_only_a_translation_has_a_certificate(registry: Any, client: Client, tmp_path: Path) -> None:
    ledger = FakeLedger()
    world = ProvenWorld(tmp_path, ledger)
    registry.documents[world.model.id] = msgspec.to_builtins(world.proven(world.model))
    pinned = trust_root_document(replace(ledger.trust_root(), finality=ledger.finality()))
    wary = Client(replace(client.profile, ledger=pinned))
    with wary, pytest.raises(errors.Conflict, match="has no ONNX translation yet: run polyshare translate"):
        wary.certificate(world.model.id)


def test_registry_can_t_choose_what_a_user_signs(registry: Any, client: Client, tmp_path: Path) -> None:
    ledger = FakeLedger()
    world = ProvenWorld(tmp_path, ledger)
    for made in (world.dataset, world.model):
        registry.documents[made.id] = msgspec.to_builtins(world.proven(made))
    registry.documents[world.model.id]["request"]["request"] |= {"program": "evil.py", "limits": {}}
    pinned = trust_root_document(replace(ledger.trust_root(), finality=ledger.finality()))
    with Client(replace(client.profile, ledger=pinned)) as wary, pytest.raises(errors.Mismatch, match="request"):
        wary.add_model(like=world.model.id, sign=tmp_path / "key")
