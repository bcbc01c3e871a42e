"""The registry's operations on stores with a staging area."""

import hashlib
import random
import time
from dataclasses import replace
from datetime import UTC, datetime
from types import SimpleNamespace

import httpx
import pytest
from azure.storage.blob import BlobClient

from harness.fakes.runner import FakeRunner
from harness.seed import SEED
from harness.servers.seaweedfs import over_http
from harness.servers.stores import new_name
from harness.worlds.world import Files, RunnerTransport, World
from polyshare.core import api
from polyshare.core.domain.hashing import SMALLEST_PART
from polyshare.errors import Conflict, Mismatch, NotFound
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.operations.uploads.damage import marked_keys
from polyshare.registry.ports import Bucket, Signed
from polyshare.registry.store.inbox import StoreInbox
from polyshare.registry.store.probe import as_store
from polyshare.registry.store.staging import STAGING, StagingStore

pytestmark = pytest.mark.slow
LARGE = bytes(SMALLEST_PART) + b"tail"


@pytest.fixture(params=["azurite", "fake_gcs", "moto"])
def store(request):
    return as_store(request.getfixturevalue(request.param).with_buckets(new_name()))


def world_on(store):
    def request(method, signed, body):
        return 200 if over_http(method, signed, body)[0] in (200, 201) else 400

    world = World()
    world.clock.time = time.time()  # the store stamps its objects with the real time
    world.store = SimpleNamespace(request=request, read=lambda signed: over_http("GET", signed))
    world.runner = FakeRunner(RunnerTransport(lambda: world.ports, world.store), world.clock.now)
    world.ports = replace(world.ports, store=lambda: store, inbox=lambda: StoreInbox(store))
    return world


def url_of(world, upload, path, data, part=1):
    asked = {"path": path, "part": part, "sha256": hashlib.sha256(data).hexdigest()}
    (signed,) = world.post("register_dataset", f"/{upload.id}/urls", {"parts": [asked]}).urls
    return signed and Signed(signed.url, signed.headers)


def confirm(world, upload):
    return world.post("register_dataset", f"/{upload.id}/confirm", {})


def contents(store, prefix):
    return {store.get(Bucket.BLOBS, item.key) for item in store.list(Bucket.BLOBS, prefix)}


@pytest.mark.parametrize("wrong", [b"WRONG", b"", b"right and more"])
def test_wrong_bytes_are_named_and_change_no_stored_file(store, wrong):
    world = world_on(store)
    upload = world.declared({"a.csv": b"right", "b.csv": b"other"})
    signed = url_of(world, upload, "a.csv", b"right")
    assert f"/{STAGING}" in signed.url
    over_http("PUT", signed, wrong)
    over_http("PUT", url_of(world, upload, "b.csv", b"other"), b"other")  # that request has checked the first file
    with pytest.raises(Mismatch, match=r"rejected 'a\.csv'"):
        confirm(world, upload)
    assert contents(store, "acme/") == {b"other"}

    over_http("PUT", signed, b"right")
    assert isinstance(confirm(world, upload), api.Registered)
    over_http("PUT", signed, wrong)
    confirm(world, upload)
    world.settle()
    assert contents(store, "acme/") == {b"right", b"other"}
    world.clock.time += world.ports.settings.upload_seconds + 60
    world.sweep()
    assert not store.all_keys(Bucket.BLOBS, STAGING)


def test_files_are_reused_and_do_not_count_as_damaged(store):
    world = world_on(store)
    files = {"large.bin": LARGE, "empty": b"", "a.csv": b"1,2\n"}
    world.dataset(files)
    assert isinstance(world.post("register_dataset", "/", {"files": Files(files).listed()}), api.Registered)
    assert not marked_keys(world.ports)


def test_staged_parts_are_not_requested_again(store):
    world = world_on(store)
    upload = world.declared({"large.bin": LARGE})
    over_http("PUT", url_of(world, upload, "large.bin", b"tail", 2), b"tail")
    assert url_of(world, upload, "large.bin", b"tail", 2) is None
    with pytest.raises(Conflict, match="not uploaded yet"):
        confirm(world, upload)


@pytest.mark.parametrize("end", ["expiry", "erasure"])
def test_nothing_remains_of_staged_and_checked_parts(store, end):
    world = world_on(store)
    upload = world.declared({"large.bin": LARGE, "a.csv": b"secret"})
    over_http("PUT", url_of(world, upload, "large.bin", b"tail", 2), b"tail")
    signed = url_of(world, upload, "a.csv", b"secret")
    if end == "erasure":
        world.upload("register_dataset", upload, Files({"large.bin": LARGE, "a.csv": b"secret"}))
        confirm(world, upload)
        world.settle()
    over_http("PUT", signed, b"secret")
    if end == "erasure":
        world.govern("erase", upload.id, {"confirm": upload.id})
    else:
        world.clock.time += world.ports.settings.upload_seconds + 60
        world.sweep()
    assert store.all_keys(Bucket.BLOBS, "") <= {".probed"}


class Hurried(StagingStore):
    """Each call has the time for its first few parts only."""

    def take_uploads(self, bucket, prefix, *, seconds):
        return super().take_uploads(bucket, prefix, seconds=0.005)


def test_a_long_check_continues_in_later_requests_of_other_processes(azurite):
    name = new_name()
    world = world_on(as_store(azurite.with_buckets(name)))
    files = {f"{number}.csv": b"%d" % number for number in range(20)}
    upload = world.declared(files)
    for path, signed in upload.urls.items():
        over_http("PUT", Signed(signed.url, signed.headers), files[path])
    answers = []
    while not answers or isinstance(answers[-1], api.Uploading):
        world.ports = replace(world.ports, store=lambda: Hurried(azurite.service(name)))
        answers.append(confirm(world, upload))
        assert len(answers) < 200
    assert answers[0].missing == []
    assert contents(world.ports.store(), "acme/") == set(files.values())


def test_a_job_stores_its_result(store):
    world = world_on(store)
    model = world.model(world.dataset().id)
    world.settle()
    assert world.row(assets, model.id).state == "trained"
    assert not store.all_keys(Bucket.BLOBS, STAGING)


def test_a_part_of_a_very_large_file_is_checked_on_the_disk(store):
    digest, key = hashlib.sha256(LARGE).digest(), "acme/1/large"
    upload = store.start_multipart(Bucket.BLOBS, key)
    signed = store.sign_part(Bucket.BLOBS, key, upload, 1, sha256=digest, size=len(LARGE), seconds=60)
    for data, refused in ((LARGE[:-1] + b"!", {key}), (LARGE, set())):
        over_http("PUT", signed, data)
        assert store.take_uploads(Bucket.BLOBS, "acme/", seconds=60).refused == refused
    store.complete_multipart(Bucket.BLOBS, key, upload, [digest])
    assert store.get(Bucket.BLOBS, key) == LARGE


def test_any_order_of_uploads_and_checks_stores_only_the_signed_bytes(azurite):
    store, choices = as_store(azurite.with_buckets(new_name())), random.Random(SEED)
    parts, stored = [b"first", b"second"], 0
    digests = [hashlib.sha256(part).digest() for part in parts]
    for history in range(8):
        key = f"acme/{history}/file"
        upload = store.start_multipart(Bucket.BLOBS, key)
        for _ in range(12):
            index = choices.randrange(len(parts))
            right = parts[index]
            signed = store.sign_part(
                Bucket.BLOBS, key, upload, index + 1, sha256=digests[index], size=len(right), seconds=60
            )
            over_http("PUT", signed, choices.choice([right, right, right.upper(), right + b"!", parts[index - 1], b""]))
            if choices.random() < 0.7:
                store.take_uploads(Bucket.BLOBS, key, seconds=60)
            try:
                store.complete_multipart(Bucket.BLOBS, key, upload, digests)
            except Mismatch:
                assert store.head(Bucket.BLOBS, key) is None
            else:
                assert store.get(Bucket.BLOBS, key) == b"".join(parts)
                stored += 1
    assert stored > 10


def test_azure_deletes_an_oversized_part_unread_despite_lease_and_snapshot(azurite):
    reads = []

    def watch(request, body):
        if request.command == "GET" and "restype=container" not in request.path:
            reads.append(request.path)

    with azurite.behind(watch) as watched:
        store = as_store(watched.with_buckets(new_name()))
        signed = store.sign_put(Bucket.BLOBS, "acme/1/x", sha256=bytes(32), size=4, seconds=60)
        for remove in (
            lambda: store.take_uploads(Bucket.BLOBS, "acme/", seconds=60),
            lambda: store.expire_uploads(Bucket.BLOBS, before=0),
        ):
            over_http("PUT", signed, bytes(1000))
            staged = BlobClient.from_blob_url(signed.url, api_version="2026-02-06")
            staged.create_snapshot()
            staged.acquire_lease()
            remove()
            assert [item.size for item in store.list(Bucket.BLOBS)] == [0]
        assert not reads
        with pytest.raises(NotFound):
            store.get(Bucket.BLOBS, "acme/1/x")


def test_an_erasure_says_until_when_soft_delete_keeps_files(fake_gcs):
    kept = [{"name": "acme/x", "generation": "1", "hardDeleteTime": "2031-02-03T04:05:06.000Z"}]

    def soft_delete(request, body):
        return httpx.Response(200, json={"items": kept}) if "softDeleted=" in request.path else None

    with fake_gcs.behind(soft_delete) as keeping:
        store = as_store(keeping.with_buckets(new_name()))
        world = world_on(store)
        asset = world.dataset(inline=True).id
        world.settle()
        with pytest.raises(Conflict, match="soft delete keeps them until 2031-02-03 04:05 UTC"):
            world.govern("erase", asset, {"confirm": asset})
        assert not list(store.list(Bucket.BLOBS))
        buried = store.head(Bucket.JOURNAL, f"{asset}/registration")
        world.clock.time += 7200
        world.sweep()
        assert world.row(assets, asset).erase_again > world.clock.time
        assert store.head(Bucket.JOURNAL, f"{asset}/registration") == buried, "soft delete would keep that version too"
        kept.clear()
        world.clock.time += 7200
        world.sweep()
        assert world.row(assets, asset).erase_again is not None, "Google keeps them although it lists them no more"
        world.clock.time = datetime(2031, 2, 4, tzinfo=UTC).timestamp()
        world.sweep()
        assert world.row(assets, asset).erase_again is None
