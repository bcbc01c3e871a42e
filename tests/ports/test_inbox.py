"""One suite for every inbox: in memory, on SeaweedFS, and on Azure and Google Cloud through obstore.

Azure is emulated by Azurite, and Google Cloud by our own fake server.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any
from uuid import uuid4

import msgspec
import pytest
import sqlalchemy as sa

from harness.fakes.runner import FakeRunner
from harness.fakes.store import MemoryStore
from harness.servers import google_storage
from harness.servers.azure_blobs import Azure
from harness.servers.google_storage import Google
from harness.servers.seaweedfs import over_http
from harness.servers.stores import ACCOUNT
from harness.worlds.world import RunnerTransport, World
from polyshare.errors import Invalid, Misconfigured, NotFound, TooLarge, Unavailable
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.ports import Bucket, Inbox, Signed
from polyshare.registry.store.inbox import CloudInbox, StoreInbox

Read = Callable[[Signed], tuple[int, bytes]]
Drop = Callable[[str, bytes], None]


@dataclass(frozen=True)
class Server:
    """An inbox, a function that sends signed requests, and one that uploads objects under any key."""

    inbox: Inbox
    read: Read
    drop: Drop


@pytest.fixture(scope="module")
def azure(azurite) -> Azure:
    return Azure(f"{azurite.origin}/{ACCOUNT}")


@pytest.fixture(scope="session")
def google() -> Iterator[Google]:
    pytest.importorskip("obstore")
    with google_storage.google() as running:
        yield running


SEAWEEDFS, AZURE = (pytest.param(name, marks=pytest.mark.slow) for name in ("seaweedfs", "azure"))


@pytest.fixture(params=["memory", SEAWEEDFS, AZURE, "google"])
def server(request: pytest.FixtureRequest) -> Server:
    if request.param == "memory":
        store = MemoryStore()
        return Server(StoreInbox(store), lambda signed: store.make("GET", signed, b""), store_drop(store))
    if request.param == "seaweedfs":
        real = request.getfixturevalue("seaweedfs").store()
        for item in list(real.list(Bucket.INBOX)):
            real.delete(Bucket.INBOX, [item.key])
        return Server(StoreInbox(real), lambda signed: over_http("GET", signed), store_drop(real))
    name = f"inbox-{uuid4().hex[:8]}"
    if request.param == "azure":
        azure: Azure = request.getfixturevalue("azure")
        azure.container(name)
        return Server(azure.inbox(name), lambda s: over_http("GET", s), lambda k, d: azure.put(name, k, d))
    google: Google = request.getfixturevalue("google")
    return Server(google.inbox(name), lambda s: over_http("GET", s), lambda k, d: google.put(name, k, d))


def store_drop(store: Any) -> Drop:
    return lambda key, data: store.put(Bucket.INBOX, key, data)


def test_inbox_lists_objects_by_folder(server: Server) -> None:
    keys = ["acme/a-b/x", "acme/a/deep/y", "acme/a/x", "acme/ü z#%41/x", "b/c/d"]
    for key in (*keys, "acme/loose"):
        server.drop(key, key.encode())
    listed = list(server.inbox.list())
    found = [item.key for item in listed if item.key != "acme/loose"]
    assert sorted(found) == sorted(keys)
    folders = ["/".join(key.split("/")[:2]) for key in found]
    assert len(set(folders)) == sum(here != before for here, before in zip(folders, ["", *folders], strict=False))
    assert [item.key for item in server.inbox.list("acme/a/")] == ["acme/a/deep/y", "acme/a/x"]
    assert list(server.inbox.list("none/none/")) == []
    assert server.inbox.find("acme/loose") in listed
    assert server.inbox.find("acme/loos") is None
    item = next(item for item in listed if item.key == "acme/a/x")
    assert item.size == len("acme/a/x")
    assert abs(item.modified - time.time()) < 60
    assert item.etag
    assert '"' not in item.etag


def test_objects_are_read_and_status_is_overwritten(server: Server) -> None:
    server.drop("acme/a/dataset.json", b"{}")
    assert server.inbox.get("acme/a/dataset.json", limit=2) == b"{}"
    with pytest.raises(TooLarge, match=r"acme/a/dataset\.json has more than 1 bytes"):
        server.inbox.get("acme/a/dataset.json", limit=1)
    server.drop("acme/a/empty", b"")
    assert server.inbox.get("acme/a/empty", limit=1) == b""
    for text in (b"1", b"2"):
        server.inbox.put("acme/a/polyshare.status.json", text)
    assert server.inbox.get("acme/a/polyshare.status.json", limit=1) == b"2"
    for absent in ("acme/a/none", "acme/none"):
        with pytest.raises(NotFound, match=absent):
            server.inbox.get(absent, limit=1)


@pytest.mark.parametrize("server", ["memory", SEAWEEDFS, AZURE], indirect=True)  # Google's stand-in can't delete
def test_objects_are_deleted(server: Server) -> None:
    for key in ("acme/a/x", "acme/a/y"):
        server.drop(key, b"1")
    server.inbox.delete(["acme/a/none", "acme/a/x"])
    assert [item.key for item in server.inbox.list()] == ["acme/a/y"]


def test_signed_request_reads_only_the_listed_version(server: Server) -> None:
    server.drop("acme/a/x", b"first")
    server.drop("acme/a/y", b"other")
    etag = next(item.etag for item in server.inbox.list("acme/a/") if item.key == "acme/a/x")
    signed = server.inbox.sign_get("acme/a/x", seconds=60, if_match=etag)
    assert server.read(signed) == (200, b"first")
    assert server.read(replace(signed, url=signed.url.replace("acme/a/x", "acme/a/y")))[0] == 403
    server.drop("acme/a/x", b"second")
    assert server.read(signed)[0] == 412


class Reader(RunnerTransport):
    """Sends the inbox's signed requests over HTTP."""

    reading: Read

    def get(self, url: str, headers: Mapping[str, str]) -> bytes | None:
        if url.startswith("memory://blobs/"):  # the list of files is in the registry's own store
            return super().get(url, headers)
        status, data = self.reading(Signed(url, headers))
        return data if status == 200 else None


def test_inbox_folder_becomes_a_dataset_with_a_status_file(server: Server) -> None:
    world = World(seed="inbox")
    world.ports = replace(world.ports, inbox=lambda: server.inbox)
    reader = Reader(lambda: world.ports, world.store)
    reader.reading = server.read
    world.runner = FakeRunner(reader, world.clock.now)
    world.ports = replace(world.ports, runner=lambda: world.runner)
    server.drop("acme/iris/train/a.csv", b"1")
    server.drop("acme/iris/notes.txt", b"2")
    time.sleep(1.1)  # the marker must be newer, also for a clock with whole seconds
    server.drop("acme/iris/dataset.json", b'{"visibility": "public"}')
    world.settle(sweeps=3)
    rows = world.rows(sa.select(assets).where(assets.c.owner == "inbox:acme"))
    assert [(row.state, row.name, row.visibility) for row in rows] == [("registered", "iris", "public")]
    assert msgspec.json.decode(server.inbox.get("acme/iris/polyshare.status.json", limit=1000))["state"] == "registered"
    files = [item for item in world.store.list(Bucket.BLOBS) if not item.key.endswith("/fingerprints")]
    assert len(files) == 2


def test_empty_objects_that_stand_for_folders_are_no_files(azure: Azure) -> None:
    name = f"inbox-{uuid4().hex[:8]}"
    azure.container(name)
    files = ["acme/empty", "acme/sales.csv", "acme/sales/_SUCCESS", "acme/sales/year=2026/part-0.csv"]
    for key in (*files, "acme", "acme/sales", "acme/sales/year=2026"):
        azure.put(name, key, b"")
    assert [item.key for item in azure.inbox(name).list()] == files
    assert azure.inbox(name).find("acme/sales") is None


def test_malformed_key_does_not_hide_other_folders(azure: Azure, caplog: pytest.LogCaptureFixture) -> None:
    name = f"inbox-{uuid4().hex[:8]}"
    azure.container(name)
    for key in ("acme/a/x", "evil/a/1", "evil/b/1", "evil/b//2", "evil/b/3", "evil/c/1", "worse//x", "zoo/a/x"):
        azure.put(name, key, b"1")
    assert [item.key for item in azure.inbox(name).list()] == ["acme/a/x", "evil/a/1", "evil/c/1", "zoo/a/x"]
    assert "evil/b/" in caplog.text
    assert "worse/" in caplog.text


def test_azure_signing_rejects_unsupported_keys(azure: Azure) -> None:
    inbox = azure.inbox("any")
    assert inbox.sign_get("acme/a/x-1_2+3.csv", seconds=60).url
    with pytest.raises(Invalid, match="no spaces"):
        inbox.sign_get("acme/a/one two", seconds=60)


def test_inbox_access_errors_are_reported_without_secrets(azure: Azure) -> None:
    name = f"inbox-{uuid4().hex[:8]}"
    azure.container(name)
    other_key = "AAAA" * 21 + "AA=="
    for inbox, message in (
        (azure.inbox(f"{name}-none"), "answers 404"),
        (azure.inbox(name, account_key=other_key), "answers 403"),
    ):
        with pytest.raises(Misconfigured, match=message) as caught:
            list(inbox.list())
        assert other_key not in str(caught.value)
    with pytest.raises(Misconfigured):
        azure.inbox(f"{name}-none").put("acme/a/x", b"")
    with pytest.raises(Misconfigured):
        azure.inbox(name, account_key=other_key).get("acme/a/x", limit=100)
    with pytest.raises(Unavailable, match="does not answer"):
        list(azure.inbox(name, endpoint="http://127.0.0.1:9/x").list())


@pytest.mark.parametrize("url", ["s3://bucket", "gs://", "gs://bucket/path", "bucket", "http://127.0.0.1/x"])
def test_unsupported_inbox_url_is_rejected(url: str) -> None:
    with pytest.raises(Misconfigured, match="POLYSHARE_INBOX_URL"):
        CloudInbox(url)
