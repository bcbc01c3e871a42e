"""Registering files: only missing files are uploaded, and interrupted uploads resume."""

from __future__ import annotations

import hashlib
import os
from pathlib import Path
from typing import Any

import pytest

from harness.machines.systems import posix_only
from harness.servers.http_server import reply
from harness.servers.scripted_registry import hang_up, problem, status
from polyshare import errors
from polyshare.client import Client
from polyshare.core.disk.folder import check_unchanged, hash_sources, split
from polyshare.core.disk.progress import Silent
from polyshare.core.disk.scan import scan
from polyshare.core.domain.hashing import SMALLEST_PART
from polyshare.core.transport.connections import Aborted
from polyshare.core.waiting import wait_until


class Recorder(Silent):
    def __init__(self) -> None:
        self.notes: list[str] = []
        self.moved = 0

    def begin(self, what: str, total: int) -> None:
        self.moved = 0

    def advance(self, count: int) -> None:
        self.moved += count

    def note(self, text: str) -> None:
        self.notes.append(text)


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    made = tmp_path / "digits"
    for name, data in {"train/a.csv": b"1,2\n", "train/b.csv": b"3,4\n", "test/c.csv": b"", ".git/x": b"x"}.items():
        (made / name).parent.mkdir(parents=True, exist_ok=True)
        (made / name).write_bytes(data)
    (made / "large.bin").write_bytes(os.urandom(SMALLEST_PART + 5))
    return made


def test_all_files_are_uploaded_and_hidden_files_are_reported(store: Any, client: Client, folder: Path) -> None:
    recorder = Recorder()
    registered = client.add_dataset(folder, progress=recorder)
    there = {key.removeprefix(f"/{registered.id}/"): data for key, data in store.objects.items()}
    assert sorted(there) == ["large.bin.1", "large.bin.2", "test/c.csv.1", "train/a.csv.1", "train/b.csv.1"]
    assert there["large.bin.1"] + there["large.bin.2"] == (folder / "large.bin").read_bytes()
    assert recorder.notes == ["left out as hidden (--include keeps them): .git"]
    assert recorder.moved == SMALLEST_PART + 13


def test_small_files_are_sent_inline(store: Any, registry: Any, client: Client, folder: Path) -> None:
    (folder / "large.bin").unlink()
    store.faults += [status(500)] * 9
    registered = client.add_dataset(folder)
    assert store.objects[f"/{registered.id}/train/a.csv.1"] == b"1,2\n"
    assert len(registry.traces) == 1


def test_many_small_files_are_not_sent_inline(registry: Any, client: Client, folder: Path) -> None:
    (folder / "large.bin").unlink()
    for number in range(6):
        (folder / f"{number}").write_bytes(b"1")
    client.add_dataset(folder)
    (upload,) = registry.uploads.values()
    assert not any("data" in file for file in upload["files"])


def test_changed_file_is_named(folder: Path) -> None:
    sources = hash_sources(folder, Silent())
    file = folder / "train" / "a.csv"
    file.write_bytes(b"9,9\n")
    with pytest.raises(errors.Mismatch, match=r"a\.csv changed during the registration"):
        check_unchanged(sources, Silent())
    file.write_bytes(b"longer")
    with pytest.raises(errors.Mismatch, match=r"a\.csv changed during the registration"):
        [source.read() for source in sources if source.path == "train/a.csv"]


def test_all_calls_of_a_registration_share_one_trace(registry: Any, client: Client, folder: Path) -> None:
    client.add_dataset(folder)
    first = list(registry.traces)
    client.add_dataset(folder)
    traces = [{text.split("-")[1] for text in headers} for headers in (first, registry.traces[len(first) :])]
    assert len(first) > 2
    assert [len(ids) for ids in traces] == [1, 1]
    assert traces[0] != traces[1]
    assert len(set(first)) == len(first)


def test_interrupted_upload_resumes(store: Any, registry: Any, client: Client, folder: Path) -> None:
    answer = store.answer

    def refuse_one_file_last(handler, body):
        """A failure stops the other transfers, so it waits for them."""
        if handler.path.endswith("/train/b.csv.1"):
            wait_until(lambda: len(store.objects) == 4, seconds=60, pause=0.01)
            status(405)(handler, body)
        else:
            answer(handler, body)

    store.answer = refuse_one_file_last
    with pytest.raises(errors.Unavailable):
        client.add_dataset(folder)
    store.answer = answer
    store.requests.clear()
    registered = client.add_dataset(folder)
    assert len(registry.uploads) == 1
    assert store.requests == [("PUT", f"/{registered.id}/train/b.csv.1")]


def test_cancelled_upload_resumes(store: Any, registry: Any, client: Client, folder: Path) -> None:
    """AsyncClient interrupts its requests like this."""
    store.faults += [store.answer, lambda handler, body: client._endpoint.connections.abort()]
    with pytest.raises(Aborted):
        client.add_dataset(folder)
    client._endpoint.connections.resume()
    client.add_dataset(folder)
    assert len(registry.uploads) == 1


def test_repeating_a_finished_registration_creates_a_new_asset(registry: Any, client: Client, folder: Path) -> None:
    first, second = client.add_dataset(folder), client.add_dataset(folder)
    assert first.id != second.id
    assert len(registry.uploads) == 2


def test_upload_forgotten_by_the_registry_restarts(store: Any, registry: Any, client: Client, folder: Path) -> None:
    store.faults += [status(405)]
    with pytest.raises(errors.Unavailable):
        client.add_dataset(folder)
    store.faults.clear()
    real, forgotten = registry.act, list(registry.uploads)

    def act(method: str, path: str, body: Any, key: str | None) -> Any:
        if key in forgotten:
            return problem(409, "conflict", "begin again")
        return real(method, path, body, key)

    registry.act = act
    client.add_dataset(folder)
    assert len(registry.uploads) == 2


def test_upload_restarts_if_the_registry_forgets_it_midway(registry: Any, client: Client, folder: Path) -> None:
    real = registry.act

    def act(method: str, path: str, body: Any, key: str | None) -> Any:
        if path.endswith("/confirm") and len(registry.seen) == 0:
            registry.seen.append(key)
            registry.uploads.clear()  # as if its database was lost and rebuilt
        return real(method, path, body, key)

    registry.seen, registry.act = [], act
    registered = client.add_dataset(folder)
    assert [upload["id"] for upload in registry.uploads.values()] == [registered.id]
    assert list(registry.uploads) == registry.seen, "under the same key"


def test_expired_urls_are_renewed(store: Any, client: Client, folder: Path) -> None:
    store.faults += [status(403), status(403)]
    client.add_dataset(folder)
    assert store.faults == []
    assert len(store.objects) == 5


def test_the_reason_of_a_cancelled_upload_is_reported(
    store: Any, registry: Any, client: Client, folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    store.faults += [status(404)]
    detail = "upload 7 is closed: cancelled by alice"
    closed = {"type": "urn:polyshare:problem:conflict", "title": "conflict", "status": 409, "detail": detail}
    act = registry.act
    monkeypatch.setattr(registry, "act", lambda *asked: act(*asked) if store.faults else (409, closed))
    with pytest.raises(errors.Conflict, match="cancelled by alice"):
        client.add_dataset(folder)


def test_client_waits_for_a_restarting_registry(registry: Any, client: Client, folder: Path) -> None:
    registry.faults += [hang_up, hang_up]
    registered = client.add_dataset(folder)
    assert registry.faults == []
    assert registry.requests[:3] == [registry.requests[0]] * 3, "the first request was sent three times"
    assert [upload["id"] for upload in registry.uploads.values()] == [registered.id]


def test_small_files_travel_together(store: Any, registry: Any, client: Client, tmp_path: Path) -> None:
    for number in range(1200):
        (tmp_path / "many" / str(number % 7)).mkdir(parents=True, exist_ok=True)
        (tmp_path / "many" / str(number % 7) / f"{number}.txt").write_text(str(number))
    client.add_dataset(tmp_path / "many")
    (upload,) = registry.uploads.values()
    assert len(store.objects) == len(upload["files"]) < 30
    requests = len(registry.requests)
    client.add_dataset(tmp_path / "many")
    assert len(registry.requests) == 2 * requests, "the same files give the same packs"


@posix_only
def test_file_that_the_user_names_can_be_a_link(tmp_path: Path) -> None:
    (tmp_path / "data").write_bytes(b"1")
    link = tmp_path / "a.csv"
    link.symlink_to("data")
    assert scan(link) == ([("a.csv", str(link))], [])


@posix_only
def test_links_pipes_and_empty_folders_are_refused(tmp_path: Path) -> None:
    with pytest.raises(errors.Invalid, match="no files"):
        scan(tmp_path)
    (tmp_path / "a").write_text("a")
    (tmp_path / "b").symlink_to(__file__)
    with pytest.raises(errors.Invalid, match="symbolic link"):
        scan(tmp_path)
    (tmp_path / "b").unlink()
    os.mkfifo(tmp_path / "c")
    with pytest.raises(errors.Invalid, match="regular file"):
        scan(tmp_path)


@posix_only
def test_non_portable_file_names_are_refused(tmp_path: Path) -> None:
    (Path(os.fsencode(tmp_path).decode()) / "a\nb").write_text("x")
    with pytest.raises(errors.Invalid, match="control character"):
        scan(tmp_path)


def test_split_by_fraction_or_glob_is_deterministic(tmp_path: Path) -> None:
    for number in range(20):
        (tmp_path / f"{number:02}.csv").write_text(str(number))
    sources = hash_sources(tmp_path, Silent())
    by_fraction = [s.path for s in split(sources, "0.25")]
    assert sum(path.startswith("test/") for path in by_fraction) == 5
    assert sorted(by_fraction) == sorted(s.path for s in split(list(reversed(sources)), "0.25"))
    by_glob = [s.path for s in split(sources, "test=1*.csv")]
    assert sum(path.startswith("test/1") for path in by_glob) == 10
    for rule in ("0", "1.5", "x", "train=*", "test=nothing*", "0.001"):
        with pytest.raises(errors.Invalid):
            split(sources, rule)


def test_file_changed_during_upload_is_not_registered(store: Any, client: Client, tmp_path: Path) -> None:
    file = tmp_path / "file"
    file.write_bytes(b"before" * 20_000)

    def change(handler: Any, body: bytes) -> None:
        file.write_bytes(b"beyond" * 20_000)
        reply(handler, 503)

    store.faults.append(change)
    with pytest.raises(errors.Mismatch, match="file changed during the registration"):
        client.add_dataset(file)


def test_only_large_files_are_hashed_twice(
    store: Any, client: Client, folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    hashed: list[int] = []
    real = hashlib.sha256

    class Counting:
        def __init__(self, data: bytes = b"") -> None:
            self.state = real(data)
            hashed.append(len(data))

        def update(self, data: bytes) -> None:
            self.state.update(data)
            hashed.append(len(data))

        def digest(self) -> bytes:
            return self.state.digest()

        def hexdigest(self) -> str:
            return self.state.hexdigest()

    monkeypatch.setattr(hashlib, "sha256", Counting)
    client.add_dataset(folder)
    size = sum(len(data) for data in store.objects.values()) + (folder / "large.bin").stat().st_size
    assert size <= sum(hashed) < size + 10_000  # the rest is the manifest
