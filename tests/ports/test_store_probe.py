"""The probe accepts SeaweedFS and MinIO, and names what another store lacks: here, MinIO behind a faulty proxy."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from http.server import BaseHTTPRequestHandler
from pathlib import Path

import httpx
import pytest

from harness.servers.minio import ROOT_KEY, Minio
from harness.servers.seaweedfs import SeaweedFS, s3_store
from harness.servers.stores import new_name, proxy
from polyshare.errors import Misconfigured
from polyshare.registry.ports import Bucket
from polyshare.registry.store.__main__ import main
from polyshare.registry.store.keys import StaticCredentials
from polyshare.registry.store.probe import as_store, probe_store
from polyshare.registry.store.s3 import S3Store

CHECKSUM = "x-amz-checksum-sha256"
Fault = Callable[[str, bytes, dict[str, str]], int | None]  # path, body and headers → the proxy's own status


def faulty(minio: Minio, fault: Fault) -> AbstractContextManager[str]:
    def answer(request: BaseHTTPRequestHandler, body: bytes) -> httpx.Response | None:
        status = fault(request.path, body, {name.lower(): value for name, value in request.headers.items()})
        error = b"<Error><Code>NotImplemented</Code></Error>" * (status != 200)
        return httpx.Response(status, content=error) if status else None

    return proxy(minio.endpoint, answer)


def store_at(url: str) -> S3Store:
    """A store with new buckets, since the probe leaves its choice in them."""
    name = new_name()
    buckets = {bucket: f"{name}-{bucket}" for bucket in Bucket}
    store = S3Store(endpoint=url, region="us-east-1", keys=StaticCredentials(*ROOT_KEY), buckets=buckets)
    store.create_buckets()
    return store


def test_seaweedfs_and_minio_pass_and_keep_nothing(seaweedfs: SeaweedFS, on_minio: S3Store) -> None:
    on_minio.create_buckets()  # they exist, and the role has no other rights
    for store in (seaweedfs.store(), on_minio):
        assert probe_store(store) == "the store checks uploads"
        assert not store.all_keys(Bucket.BLOBS, ".probe/")


@pytest.mark.parametrize(
    "fault",
    [
        lambda path, body, _: 200 * (body == b"wrong bytes" and "X-Amz-Sig" in path),
        lambda path, body, _: 200 * (body == b"wrong bytes" and "partNumber" in path),
        lambda path, body, headers: 200 * (b"wrong" in body and "X-Amz-Sig" in path and CHECKSUM not in headers),
        lambda path, _, headers: 501 * ("partNumber" in path and CHECKSUM in headers),  # as Cloudflare R2
        lambda path, _, headers: 400 * any("checksum" in name for name in headers if not path.endswith("?delete")),
    ],
    ids=["wrong-bytes", "wrong-parts", "no-checksum", "no-checksums-of-parts", "no-checksums"],
)
@pytest.mark.parametrize("was_probed", [True, False])
def test_store_that_checks_no_digests_is_staged(minio: Minio, fault: Fault, was_probed: bool) -> None:
    with faulty(minio, fault) as url:
        service = store_at(url)
        if was_probed:
            assert probe_store(service).startswith("the registry checks uploads")
        signed = as_store(service).sign_put(Bucket.BLOBS, "acme/1/x", sha256=bytes(32), size=4, seconds=60)
        assert "/.staging/" in signed.url
        assert service.send("PUT", signed, b"too long")[0] == 403
        assert service.send("PUT", signed, b"four")[0] == 200


def test_store_stays_staged_and_a_copied_note_proves_nothing(minio: Minio) -> None:
    with faulty(minio, lambda path, body, _: 200 * (body == b"wrong bytes" and "X-Amz-Sig" in path)) as url:
        lenient = store_at(url)
        strict = S3Store(endpoint=minio.endpoint, region="us-east-1", keys=lenient._keys, buckets=lenient._buckets)
        assert probe_store(strict) == "the store checks uploads"
        assert "/.staging/" in as_store(lenient).sign_put(Bucket.BLOBS, "x", sha256=bytes(32), size=1, seconds=60).url
    assert probe_store(strict).startswith("the registry checks uploads")


@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        (lambda path, *_: 501 * ("partNumber" in path), "in parts: .* support UploadPart"),
        (lambda path, *_: 400 * path.endswith("?delete"), "deletion: .* support DeleteObjects"),  # as Google's
        (lambda _, body, headers: 200 * ("if-none-match" in headers), "ignores If-None-Match"),  # as Google's
    ],
)
def test_missing_feature_is_named(minio: Minio, fault: Fault, reason: str) -> None:
    with faulty(minio, fault) as url, pytest.raises(Misconfigured, match=reason):
        probe_store(store_at(url))


def test_ignored_if_match_is_named(minio: Minio) -> None:
    seen = []

    def answer(request: BaseHTTPRequestHandler, body: bytes) -> httpx.Response | None:
        seen.extend(request.headers.get_all("if-match", []))
        return httpx.Response(200, content=b"wrong bytes") if "if-match" in request.headers and len(seen) > 1 else None

    with proxy(minio.endpoint, answer) as url, pytest.raises(Misconfigured, match="ignores If-Match"):
        probe_store(store_at(url))


def test_store_that_requires_md5_for_deletion_passes(minio: Minio, on_minio: S3Store) -> None:
    with faulty(
        minio, lambda path, _, headers: 400 * (path.endswith("?delete") and "content-md5" not in headers)
    ) as url:
        store = s3_store(url, *ROOT_KEY)
        store.put(Bucket.BLOBS, "md5", b"x")
        store.delete(Bucket.BLOBS, ["md5"])
        assert store.head(Bucket.BLOBS, "md5") is None


def test_missing_permission_is_named(minio: Minio) -> None:
    with pytest.raises(Misconfigured, match=r"deletion: .*AccessDenied for GetBucketVersioning"):
        probe_store(minio.store(minio.buckets("narrow"), without="s3:GetBucketVersioning"))


def test_deployment_refuses_a_public_bucket(minio: Minio, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    arguments = ["buckets", "--endpoint", minio.endpoint, "open-blobs", "open-journal", "open-inbox"]
    for name, value in zip(("access", "secret"), ROOT_KEY, strict=True):
        (tmp_path / name).write_text(value)
        arguments += [f"--{name}-key-file", str(tmp_path / name)]
    assert main(arguments) == 0
    anyone = '{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::open-blobs/*"}'
    minio.root().put_bucket_policy(Bucket="open-blobs", Policy=f'{{"Version": "2012-10-17", "Statement": [{anyone}]}}')
    assert main(arguments) == 1
    assert "anyone can read the blobs" in capsys.readouterr().err
