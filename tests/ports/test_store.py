"""One suite for every store.

The store in memory, SeaweedFS and MinIO check digests themselves; MinIO has the AWS example's policy. Azurite,
fake-gcs-server and moto get a staging area.
"""

from __future__ import annotations

import hashlib
import os
import time
from base64 import b64encode
from collections.abc import Callable
from dataclasses import dataclass

import pytest

from harness.fakes.store import MemoryStore
from harness.servers.seaweedfs import SeaweedFS, over_http, s3_store
from harness.servers.stores import Emulator, new_name
from polyshare.errors import Mismatch, NotFound, Unavailable
from polyshare.registry.ports import Bucket, Signed, Store
from polyshare.registry.store.probe import as_store
from polyshare.registry.store.s3 import S3Store

BIG = 5 * 1024 * 1024  # the minimum size of all parts but the last in S3
Make = Callable[[str, Signed, bytes], tuple[int, bytes]]


@dataclass(frozen=True)
class Server:
    """A store, a function that sends presigned requests to it, and its capabilities."""

    store: Store
    make: Make
    keeps_digests: bool = True
    checks_signatures: bool = True

    def check_sha256(self, given: str | None, wanted: str) -> None:
        assert given == (wanted if self.keeps_digests else None)

    def put(self, signed: Signed, data: bytes, key: str) -> bool:
        """Upload as a client does. Returns whether the bytes were accepted, at once or by the registry."""
        status, _ = self.make("PUT", signed, data)
        assert status in (200, 201, 400)
        intake = self.store.take_uploads(Bucket.BLOBS, key, seconds=60)
        assert intake.is_complete
        return status != 400 and key not in intake.refused


SEAWEEDFS, MINIO, AZURITE, FAKE_GCS, MOTO = (
    pytest.param(name, marks=pytest.mark.slow) for name in ("seaweedfs", "minio", "azurite", "fake_gcs", "moto")
)


@pytest.fixture(scope="module", params=["memory", SEAWEEDFS, MINIO, AZURITE, FAKE_GCS, MOTO])
def server(request: pytest.FixtureRequest) -> Server:
    if request.param == "memory":
        store = MemoryStore()
        return Server(store, store.make)
    if request.param == "seaweedfs":
        return Server(request.getfixturevalue("seaweedfs").store(), over_http)
    if request.param == "minio":
        return Server(as_store(request.getfixturevalue("on_minio")), over_http)
    staged = as_store(request.getfixturevalue(request.param).with_buckets(new_name()))
    return Server(staged, over_http, keeps_digests=False, checks_signatures=request.param == "azurite")


@pytest.fixture
def folder() -> str:
    """A unique prefix for the test, because buckets are shared."""
    return f"{os.urandom(6).hex()}/"


def test_stored_object_is_read_back(server: Server, folder: str) -> None:
    for data in (b"", b"x", bytes(range(256)) * 1000):
        assert server.store.put(Bucket.BLOBS, f"{folder}a b/ü+%~.bin", data)
        assert server.store.get(Bucket.BLOBS, f"{folder}a b/ü+%~.bin") == data


def test_a_head_has_size_and_sha256(server: Server, folder: str) -> None:
    server.store.put(Bucket.BLOBS, f"{folder}x", b"some bytes")
    head = server.store.head(Bucket.BLOBS, f"{folder}x")
    assert head is not None
    assert head.size == 10
    server.check_sha256(head.sha256, base64(hashlib.sha256(b"some bytes").digest()))
    assert head.etag
    assert '"' not in head.etag


def test_missing_object_raises_not_found(server: Server, folder: str) -> None:
    assert server.store.head(Bucket.BLOBS, f"{folder}none") is None
    with pytest.raises(NotFound, match="none"):
        server.store.get(Bucket.BLOBS, f"{folder}none")
    server.store.delete(Bucket.BLOBS, [f"{folder}none"])
    server.store.delete(Bucket.BLOBS, [])


def test_buckets_are_separate(server: Server, folder: str) -> None:
    server.store.put(Bucket.BLOBS, f"{folder}x", b"x")
    assert server.store.head(Bucket.JOURNAL, f"{folder}x") is None
    assert server.store.head(Bucket.INBOX, f"{folder}x") is None


def test_put_if_absent_never_replaces(server: Server, folder: str) -> None:
    assert server.store.put(Bucket.JOURNAL, f"{folder}x", b"first", if_absent=True)
    assert not server.store.put(Bucket.JOURNAL, f"{folder}x", b"second", if_absent=True)
    assert server.store.get(Bucket.JOURNAL, f"{folder}x") == b"first"
    assert server.store.put(Bucket.JOURNAL, f"{folder}x", b"third")
    assert server.store.get(Bucket.JOURNAL, f"{folder}x") == b"third"


def test_list_returns_each_object_once_in_order(server: Server, folder: str) -> None:
    keys = [f"{folder}{n:04d}" for n in range(25)] + [f"{folder}ä/{n}" for n in range(3)]
    for key in reversed(keys):
        server.store.put(Bucket.BLOBS, key, key.encode())
    found = list(server.store.list(Bucket.BLOBS, folder))
    assert [item.key for item in found] == keys
    assert [item.size for item in found] == [len(key.encode()) for key in keys]
    assert all(item.modified > 1.7e9 for item in found)
    assert found[0].etag == server.store.head(Bucket.BLOBS, keys[0]).etag  # type: ignore[union-attr]
    assert [item.key for item in server.store.list(Bucket.BLOBS, folder, after=keys[9])] == keys[10:]
    assert [item.key for item in server.store.list(Bucket.BLOBS, f"{folder}001")] == keys[10:20]
    assert list(server.store.list(Bucket.BLOBS, f"{folder}9")) == []


@pytest.mark.parametrize(
    "server", ["memory", SEAWEEDFS, AZURITE, FAKE_GCS, MOTO], indirect=True
)  # MinIO hides such a folder
def test_list_is_complete_when_a_key_is_also_a_folder(server: Server, folder: str) -> None:
    keys = {f"{folder}{name}" for name in ("a", "a-b", "a/b", "a/b/c", "a/b/d", "a/b-c", "a.b", "b", "z/1", "z-")}
    for key in keys:
        server.store.put(Bucket.INBOX, key, b"x")
    whole = [item.key for item in server.store.list(Bucket.INBOX, folder)]
    assert len(whole) == len(keys)
    assert set(whole) == keys
    for place, key in enumerate(whole):
        assert [item.key for item in server.store.list(Bucket.INBOX, folder, after=key)] == whole[place + 1 :], key
    below = [item.key for item in server.store.list(Bucket.INBOX, f"{folder}a/")]
    assert set(below) == {key for key in keys if key.startswith(f"{folder}a/")}


def test_deleted_objects_are_gone(server: Server, folder: str) -> None:
    keys = [f"{folder}{n}" for n in range(5)]
    for key in keys:
        server.store.put(Bucket.BLOBS, key, b"x")
    server.store.delete(Bucket.BLOBS, keys[:4])
    assert [item.key for item in server.store.list(Bucket.BLOBS, folder)] == keys[4:]
    assert server.store.all_keys(Bucket.BLOBS, folder) == {keys[4]}


def test_signed_put_accepts_only_the_signed_content(server: Server, folder: str) -> None:
    data = b"the right bytes"
    key = f"{folder}p q/ü"
    signed = server.store.sign_put(Bucket.BLOBS, key, **described(data))
    assert not server.put(signed, b"other bytes!!!!", key)
    assert server.store.head(Bucket.BLOBS, key) is None
    assert server.put(signed, data, key)
    assert server.put(signed, data, key)
    assert not server.put(signed, b"other bytes!!!!", key)
    assert server.store.get(Bucket.BLOBS, key) == data
    head = server.store.head(Bucket.BLOBS, f"{folder}p q/ü")
    assert head is not None
    assert head.size == len(data)
    server.check_sha256(head.sha256, base64(hashlib.sha256(data).digest()))


def test_signed_request_is_bound_to_method_object_and_headers(server: Server, folder: str) -> None:
    if not server.checks_signatures:
        pytest.skip("this server checks no signatures")
    data = b"mine"
    key = f"{folder}mine"
    signed = server.store.sign_put(Bucket.BLOBS, key, **described(data))
    evil = base64(hashlib.sha256(b"evil").digest())
    if server.keeps_digests:
        assert server.make("PUT", Signed(signed.url, {"x-amz-checksum-sha256": evil}), b"evil")[0] == 403
    assert server.make("PUT", Signed(signed.url, {}), b"evil")[0] in (400, 403)
    assert server.make("PUT", Signed(signed.url.replace("mine", "yours"), signed.headers), data)[0] == 403
    assert server.make("GET", signed, b"")[0] == 403
    address, _, _ = server.store.sign_get(Bucket.BLOBS, key, seconds=60).url.partition("?")
    final = f"{address}?{signed.url.partition('?')[2]}"
    assert server.make("PUT", Signed(final, signed.headers), b"evil")[0] in (400, 403)
    assert server.store.head(Bucket.BLOBS, key) is None
    server.store.put(Bucket.BLOBS, key, data)
    got = server.store.sign_get(Bucket.BLOBS, key, seconds=60)
    assert server.make("GET", got, b"") == (200, data)
    assert server.make("PUT", Signed(got.url, signed.headers), data)[0] in (400, 403)


def test_a_signed_request_expires(server: Server, folder: str) -> None:
    if not server.checks_signatures:
        pytest.skip("this server checks no signatures")
    server.store.put(Bucket.BLOBS, f"{folder}x", b"x")
    signed = server.store.sign_get(Bucket.BLOBS, f"{folder}x", seconds=1)
    time.sleep(2.1)
    assert server.make("GET", signed, b"")[0] == 403


def test_a_signed_get_can_be_pinned_to_an_etag(server: Server, folder: str) -> None:
    server.store.put(Bucket.INBOX, f"{folder}x", b"first")
    head = server.store.head(Bucket.INBOX, f"{folder}x")
    assert head is not None
    signed = server.store.sign_get(Bucket.INBOX, f"{folder}x", seconds=60, if_match=head.etag)
    assert server.make("GET", signed, b"") == (200, b"first")
    server.store.put(Bucket.INBOX, f"{folder}x", b"second")
    assert server.make("GET", signed, b"")[0] in (404, 412)  # Google no longer finds that generation


def test_signed_get_of_a_missing_object_returns_404(server: Server, folder: str) -> None:
    assert server.make("GET", server.store.sign_get(Bucket.BLOBS, f"{folder}x", seconds=60), b"")[0] == 404


def upload(server: Server, key: str, parts: list[bytes]) -> tuple[str, list[bytes]]:
    digests = [hashlib.sha256(part).digest() for part in parts]
    name = server.store.start_multipart(Bucket.BLOBS, key)
    for number, part in enumerate(parts, 1):
        signed = server.store.sign_part(Bucket.BLOBS, key, name, number, **described(part))
        assert server.put(signed, part, key)
    return name, digests


def test_parts_become_one_object_with_a_composite_digest(server: Server, folder: str) -> None:
    parts = [b"a" * BIG, b"b" * BIG, b"tail"]
    name, digests = upload(server, f"{folder}big", parts)
    assert server.store.list_parts(Bucket.BLOBS, f"{folder}big", name) == {1: BIG, 2: BIG, 3: 4}
    assert server.store.head(Bucket.BLOBS, f"{folder}big") is None
    server.store.complete_multipart(Bucket.BLOBS, f"{folder}big", name, digests)
    head = server.store.head(Bucket.BLOBS, f"{folder}big")
    assert head is not None
    assert head.size == 2 * BIG + 4
    server.check_sha256(head.sha256, f"{base64(hashlib.sha256(b''.join(digests)).digest())}-3")
    assert server.store.get(Bucket.BLOBS, f"{folder}big") == b"".join(parts)


def test_completing_an_upload_is_idempotent(server: Server, folder: str) -> None:
    name, digests = upload(server, f"{folder}big", [b"a" * BIG, b"tail"])
    server.store.complete_multipart(Bucket.BLOBS, f"{folder}big", name, digests)
    server.store.complete_multipart(Bucket.BLOBS, f"{folder}big", name, digests)
    with pytest.raises(NotFound, match="already completed"):
        server.store.list_parts(Bucket.BLOBS, f"{folder}big", name)


def test_wrong_part_is_rejected_and_can_be_resent(server: Server, folder: str) -> None:
    key = f"{folder}big"
    right, wrong = b"a" * BIG, b"b" * BIG
    name = server.store.start_multipart(Bucket.BLOBS, key)
    signed = server.store.sign_part(Bucket.BLOBS, key, name, 1, **described(right))
    assert not server.put(signed, wrong, key)
    assert server.store.list_parts(Bucket.BLOBS, key, name) == {}
    assert server.put(signed, right, key)
    assert server.store.list_parts(Bucket.BLOBS, key, name) == {1: BIG}
    assert not server.put(signed, wrong, key)
    server.store.complete_multipart(Bucket.BLOBS, key, name, [hashlib.sha256(right).digest()])
    server.make("PUT", signed, b"wrong")
    server.store.take_uploads(Bucket.BLOBS, key, seconds=60)
    assert server.store.get(Bucket.BLOBS, key) == right


def test_completing_with_wrong_digests_creates_no_object(server: Server, folder: str) -> None:
    if not server.keeps_digests:
        pytest.skip("this store keeps no digests")
    key = f"{folder}big"
    name, digests = upload(server, key, [b"a" * BIG, b"tail"])
    with pytest.raises(Mismatch):
        server.store.complete_multipart(Bucket.BLOBS, key, name, [digests[1], digests[0]])
    assert server.store.head(Bucket.BLOBS, key) is None


def test_unchecked_parts_need_no_digests(server: Server, folder: str) -> None:
    key, parts = f"{folder}big", [b"a" * BIG, b"tail"]
    name = server.store.start_multipart(Bucket.BLOBS, key, checked=False)
    for number, part in enumerate(parts, 1):
        server.store.put_part(Bucket.BLOBS, key, name, number, part, checked=False)
    for _ in range(2):
        server.store.complete_multipart(Bucket.BLOBS, key, name, [None, None])
    assert server.store.get(Bucket.BLOBS, key) == b"".join(parts)
    with pytest.raises((NotFound, Unavailable)):  # nobody can change it any more; moto answers 500
        server.store.put_part(Bucket.BLOBS, key, name, 2, b"more", checked=False)
    assert server.store.get(Bucket.BLOBS, key) == b"".join(parts)


def test_completing_with_a_missing_part_reports_the_part(server: Server, folder: str) -> None:
    key = f"{folder}big"
    name, digests = upload(server, key, [b"a" * BIG])
    with pytest.raises(Mismatch, match="part 2"):
        server.store.complete_multipart(Bucket.BLOBS, key, name, [*digests, hashlib.sha256(b"tail").digest()])
    assert server.store.head(Bucket.BLOBS, key) is None


def test_aborted_upload_leaves_nothing(server: Server, folder: str) -> None:
    key = f"{folder}big"
    name, digests = upload(server, key, [b"a" * BIG])
    server.store.abort_multipart(Bucket.BLOBS, key, name)
    server.store.abort_multipart(Bucket.BLOBS, key, name)
    with pytest.raises(NotFound):
        server.store.complete_multipart(Bucket.BLOBS, key, name, digests)
    assert server.store.all_keys(Bucket.BLOBS, folder) == set()


def test_aborting_one_upload_keeps_the_parts_of_another(server: Server, folder: str) -> None:
    """Concurrent requests each start an upload, and all but one abort theirs."""
    key = f"{folder}big"
    loser = server.store.start_multipart(Bucket.BLOBS, key)
    name, digests = upload(server, key, [b"a" * BIG, b"tail"])
    server.store.abort_multipart(Bucket.BLOBS, key, loser)
    server.store.complete_multipart(Bucket.BLOBS, key, name, digests)
    assert server.store.get_range(Bucket.BLOBS, key, BIG - 1, 100) == b"atail"
    assert server.store.all_keys(Bucket.BLOBS, folder) == {key}


def test_upload_in_parts_replaces_an_object(server: Server, folder: str) -> None:
    key = f"{folder}big"
    server.store.put(Bucket.BLOBS, key, b"of an interrupted restore")
    server.store.complete_multipart(Bucket.BLOBS, key, *upload(server, key, [b"new"]))
    assert server.store.get(Bucket.BLOBS, key) == b"new"


def test_range_after_the_end_is_empty(server: Server, folder: str) -> None:
    server.store.put(Bucket.BLOBS, f"{folder}x", b"abc")
    assert server.store.get_range(Bucket.BLOBS, f"{folder}x", 3, 10) == b""


def test_all_versions_are_deleted(moto: Emulator, folder: str) -> None:
    check_versions_are_deleted(moto.service(new_name()), folder)


def test_all_versions_are_deleted_on_seaweedfs(seaweedfs: SeaweedFS, folder: str) -> None:
    check_versions_are_deleted(seaweedfs.store(), folder)


def check_versions_are_deleted(store: S3Store, folder: str) -> None:
    buckets = {Bucket.BLOBS: "versioned"}
    versioned = S3Store(endpoint=store.endpoint, region="us-east-1", keys=store._keys, buckets=buckets)
    versioned.create_buckets()
    client = versioned._client()
    client.put_bucket_versioning(Bucket="versioned", VersioningConfiguration={"Status": "Enabled"})
    for data in (b"1", b"2"):
        versioned.put(Bucket.BLOBS, f"{folder}x", data)
        versioned.put(Bucket.BLOBS, f"{folder}xy", data)
    client.delete_object(Bucket="versioned", Key=f"{folder}x")
    versioned.delete(Bucket.BLOBS, [f"{folder}x"])
    left = client.list_object_versions(Bucket="versioned", Prefix=f"{folder}x")
    assert [version["Key"] for version in left["Versions"]] == [f"{folder}xy"] * 2
    assert not left.get("DeleteMarkers")
    versioned.delete(Bucket.BLOBS, [f"{folder}xy"], older=True)
    assert len(client.list_object_versions(Bucket="versioned", Prefix=f"{folder}x")["Versions"]) == 1
    assert versioned.get(Bucket.BLOBS, f"{folder}xy") == b"2"


def test_buckets_are_created_outside_the_default_region(moto: Emulator) -> None:
    store = moto.service(new_name())
    S3Store(endpoint=moto.origin, region="eu-west-1", keys=store._keys, buckets={Bucket.BLOBS: "eu1"}).create_buckets()
    assert store._client().get_bucket_location(Bucket="eu1")["LocationConstraint"] == "eu-west-1"


def test_unreachable_store_raises_unavailable() -> None:
    store = s3_store("http://127.0.0.1:9", "testing", "testing")
    with pytest.raises(Unavailable, match=r"127\.0\.0\.1:9"):
        store.head(Bucket.BLOBS, "x")


def test_store_repr_contains_no_keys() -> None:
    store = s3_store("http://127.0.0.1:9", "testing-access", "testing-secret")
    assert "testing" not in repr(store)
    assert "testing" not in repr(vars(store)["_signer"])


def described(data: bytes) -> dict[str, object]:
    return {"sha256": hashlib.sha256(data).digest(), "size": len(data), "seconds": 60}


def base64(data: bytes) -> str:
    return b64encode(data).decode()
