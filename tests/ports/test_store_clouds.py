"""The adapters of Azure and Google Cloud. A proxy gives the answers that the emulators never give."""

import base64
import json
import subprocess
import time
from urllib.parse import parse_qs, urlsplit

import httpx
import pytest
from azure.core.credentials import AccessToken
from azure.storage.blob import BlobClient
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from harness.servers.stores import ACCOUNT, emulating, new_name
from polyshare.core.domain.store_url import StoreUrl
from polyshare.errors import Misconfigured, Unavailable
from polyshare.registry.ports import Bucket
from polyshare.registry.store.azure import AzureStore
from polyshare.registry.store.google import GoogleStore
from polyshare.registry.store.probe import probe_store

pytestmark = pytest.mark.slow
BUCKETS = {bucket: f"test-{bucket}" for bucket in Bucket}
SOFT_DELETED = """<EnumerationResults><Blobs><Blob><Name>x</Name><Deleted>true</Deleted><Properties>
<BlobType>BlockBlob</BlobType><RemainingRetentionDays>6</RemainingRetentionDays>
</Properties></Blob></Blobs><NextMarker/></EnumerationResults>"""


@pytest.fixture(params=["azurite", "fake_gcs"])
def emulator(request):
    return request.getfixturevalue(request.param)


def refusal(status, code):
    """In the form of both services."""
    return httpx.Response(status, headers={"x-ms-error-code": code}, json={"error": {"message": code}})


def test_probe_passes_and_keeps_nothing(emulator):
    store = emulator.with_buckets(new_name())
    store.create_buckets()
    assert probe_store(store).startswith("the registry checks uploads")
    assert not store.all_keys(Bucket.BLOBS, "")


def test_folders_of_spark_are_not_listed_in_the_inbox(azurite):
    store = azurite.with_buckets(new_name())
    store.create_buckets()
    signed = store.sign_unchecked(Bucket.INBOX, "acme/sales/year=2026", size=0, seconds=60)
    folder = BlobClient.from_blob_url(signed.url, api_version="2026-02-06")
    folder.upload_blob(b"", overwrite=True, metadata={"hdi_isfolder": "true"})
    store.put(Bucket.INBOX, "acme/sales/_SUCCESS", b"")
    assert [item.key for item in store.list(Bucket.INBOX)] == ["acme/sales/_SUCCESS"]


def test_missing_bucket_is_named(emulator):
    with pytest.raises(Misconfigured, match=r"lacks one of the .* absent-blobs, absent-journal, absent-inbox"):
        probe_store(emulator.service("absent"))


def test_missing_role_is_named(emulator):
    name, role = new_name(), {"azurite": "Storage Blob Data Owner", "fake-gcs": "roles/storage.objectUser"}
    emulator.with_buckets(name)

    def reader(request, body):
        return None if request.command in ("GET", "HEAD") else refusal(403, "AuthorizationPermissionMismatch")

    with emulator.behind(reader) as reading, pytest.raises(Misconfigured, match=role[emulator.kind]):
        probe_store(reading.service(name))


def test_throttling_is_retried(emulator):
    name, left = new_name(), [refusal(503 if emulator.kind == "azurite" else 429, "ServerBusy")]
    store = emulator.with_buckets(name)
    with emulator.behind(lambda request, body: left.pop() if left else None) as busy:
        assert busy.service(name).put(Bucket.JOURNAL, "x", b"entry", if_absent=True)
    assert not left
    assert store.get(Bucket.JOURNAL, "x") == b"entry"


@pytest.mark.exhaustive
def test_lasting_throttling_is_an_outage(emulator):
    with emulator.behind(lambda *_: refusal(503, "ServerBusy")) as busy, pytest.raises(Unavailable):
        busy.service("busy").put(Bucket.JOURNAL, "x", b"entry")


def test_azure_soft_delete_is_named_with_its_remedy(azurite):
    def keeping(request, body):
        is_asked = "include=deleted" in request.path
        return httpx.Response(200, text=SOFT_DELETED, headers={"content-type": "application/xml"}) if is_asked else None

    with azurite.behind(keeping) as behind:
        store = behind.with_buckets(new_name())
        with pytest.raises(Misconfigured, match=f"soft delete .* {ACCOUNT} --enable-delete-retention false"):
            probe_store(store)
        assert store.recoverable_until(Bucket.BLOBS, "x") == pytest.approx(time.time() + 7 * 86_400, abs=60)


def test_google_soft_delete_is_named_with_its_remedy(fake_gcs):
    name = new_name()

    def keeping(request, body):
        bucket = {"name": f"{name}-journal", "softDeletePolicy": {"retentionDurationSeconds": "604800"}}
        return httpx.Response(200, json=bucket) if f"/b/{name}-journal?" in request.path else None

    with fake_gcs.behind(keeping) as behind:
        store = behind.with_buckets(name)
        with pytest.raises(Misconfigured, match=f"buckets update gs://{name}-journal --clear-soft-delete"):
            probe_store(store)


def test_many_parts_are_joined_in_order(emulator):
    """Google composes 32 objects at a time."""
    store, parts = emulator.with_buckets(new_name()), [b"%d," % number for number in range(65)]
    upload = store.start_multipart(Bucket.BLOBS, "many")
    for number, part in enumerate(parts, 1):
        store.put_part(Bucket.BLOBS, "many", upload, number, part)
    store.complete_multipart(Bucket.BLOBS, "many", upload, [None] * len(parts))
    assert store.get(Bucket.BLOBS, "many") == b"".join(parts)
    assert store.all_keys(Bucket.BLOBS, "") == {"many"}


def test_google_deletes_all_versions(fake_gcs):
    def in_lower_case(request, body):  # the emulator doesn't understand the SDK's spelling
        request.path = request.path.replace("versions=True", "versions=true")

    with fake_gcs.behind(in_lower_case) as behind:
        store = behind.service(name := new_name())
        bucket = store._client.bucket(f"{name}-journal")
        bucket.versioning_enabled = True
        store._client.create_bucket(bucket, project="test")
        for key in ("x", "x", "xy", "xy"):
            store.put(Bucket.JOURNAL, key, key.encode())
        assert len(list(bucket.list_blobs(versions=True))) == 4
        store.delete(Bucket.JOURNAL, ["x"])
        store.delete(Bucket.JOURNAL, ["xy"], older=True)
        assert [blob.name for blob in bucket.list_blobs(versions=True)] == ["xy"]
        assert store.get(Bucket.JOURNAL, "xy") == b"xy"


def test_azure_deletes_the_blob_before_its_versions(azurite):
    """Azurite has no versions. Azure refuses to delete the current one by its id."""
    properties = "<Properties><BlobType>BlockBlob</BlobType></Properties>"
    versions = "".join(
        f"<Blob><Name>x</Name><VersionId>{version}</VersionId>{current}{properties}</Blob>"
        for version, current in (("old", ""), ("new", "<IsCurrentVersion>true</IsCurrentVersion>"))
    )
    listing, deleted = f"<EnumerationResults><Blobs>{versions}</Blobs><NextMarker/></EnumerationResults>", []

    def versioned(request, body):
        if request.command == "GET":
            return httpx.Response(200, text=listing, headers={"content-type": "application/xml"})
        query = parse_qs(urlsplit(request.path).query)
        deleted.append(query.get("versionid", [request.headers["x-ms-delete-snapshots"]])[0])
        return httpx.Response(202)

    with azurite.behind(versioned) as behind:
        behind.service("test").delete(Bucket.JOURNAL, ["x"], older=True)
        assert sorted(deleted) == ["old", "only"]
        deleted.clear()
        behind.service("test").delete(Bucket.JOURNAL, ["x"])
        assert "old" in deleted
        assert [one for one in deleted if one != "old"] == ["include", "new"]


class Identity:
    """Azurite checks a token's audience, issuer and times, but not its signature."""

    def get_token(self, *scopes, **options):
        now = int(time.time())
        claims = {"aud": "https://storage.azure.com", "iss": "https://sts.windows.net/tenant/", "oid": "me", "tid": "t"}
        parts = {"alg": "none"}, claims | {"iat": now - 60, "nbf": now - 60, "exp": now + 3600}
        encoded = (base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") for part in parts)
        return AccessToken(".".join([*encoded, "unsigned"]), now + 3600)


def test_azure_identity_signs_with_a_delegation_key(tmp_path, monkeypatch):
    certificate, key = str(tmp_path / "tls.crt"), str(tmp_path / "tls.key")
    names = "-subj", "/CN=127.0.0.1", "-addext", "subjectAltName=IP:127.0.0.1"
    command = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", *names, "-keyout", key, "-out", certificate]
    subprocess.run(command, check=True, capture_output=True)
    for variable in ("REQUESTS_CA_BUNDLE", "SSL_CERT_FILE"):
        monkeypatch.setenv(variable, certificate)
    with emulating("azurite", tmp_path / "store", "--oauth", "basic", "--cert", certificate, "--key", key) as running:
        endpoint = f"{running.origin.replace('http:', 'https:')}/{ACCOUNT}"
        store = AzureStore(StoreUrl.parse(f"az://{ACCOUNT}/test?endpoint={endpoint}"), BUCKETS, Identity())
        store.create_buckets()
        probe_store(store)
        assert "skoid=me" in store.sign_get(Bucket.BLOBS, "x", seconds=60).url


def test_google_key_signs_the_size_without_a_request():
    encoding = serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    private = rsa.generate_private_key(65537, 2048).private_bytes(*encoding).decode()
    key = {"client_email": "store@example.org", "token_uri": "https://127.0.0.1:9", "private_key": private}
    store = GoogleStore(StoreUrl.parse("gs://test?endpoint=https://127.0.0.1:9"), BUCKETS, json.dumps(key))
    signed = store.sign_unchecked(Bucket.BLOBS, "a b", size=5, seconds=60)
    query = parse_qs(urlsplit(signed.url).query)
    assert urlsplit(signed.url).path == "/test-blobs/a%20b"
    assert query["X-Goog-Credential"][0].startswith("store@example.org/")
    assert query["X-Goog-SignedHeaders"] == ["host;x-goog-content-length-range"]
    assert signed.headers == {"x-goog-content-length-range": "5,5"}


@pytest.mark.parametrize(
    ("adapter", "url", "key", "reason"),
    [
        (AzureStore, "az://acme/test?endpoint=https://127.0.0.1:9", "AccountName=a;AccountKey=b", "not a connection"),
        (AzureStore, "az://acme/test?endpoint=http://127.0.0.1:9", None, "only over HTTPS"),
        (GoogleStore, "gs://test?endpoint=https://127.0.0.1:9", "[]", "JSON key of a service account"),
    ],
)
def test_unusable_credentials_are_named(adapter, url, key, reason):
    with pytest.raises(Misconfigured, match=reason):
        adapter(StoreUrl.parse(url), BUCKETS, key)
