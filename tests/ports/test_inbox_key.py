"""Permissions of an organisation's inbox key on a real SeaweedFS, for permanent keys and STS sessions."""

from __future__ import annotations

import base64
import contextlib
import json
import os
import subprocess
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from typing import Any

import boto3
import httpx
import pytest
from botocore.client import Config
from botocore.exceptions import ClientError
from botocore.parsers import ResponseParserError

from harness.machines.machine import s3
from harness.paths import ROOT as ROOT_FOLDER
from harness.servers.minio import ROOT_KEY, Minio, SessionCredentials
from harness.servers.upload_keys import assert_only_uploads
from polyshare.core.api import InboxCredentials
from polyshare.core.domain.assets import Uploader
from polyshare.errors import Invalid, Misconfigured, Unavailable
from polyshare.registry.operations.inbox.sources import QUIET_STATUS, status_key
from polyshare.registry.ports import Bucket
from polyshare.registry.settings import Settings
from polyshare.registry.store.inbox_gate import InboxGate
from polyshare.registry.store.inbox_session import inbox_session
from polyshare.registry.store.keys import AccessKey, StaticCredentials
from polyshare.registry.store.sign import UrlSigner
from polyshare.stack.folder.layout import Layout
from polyshare.stack.seaweedfs import weed
from polyshare.stack.supervision.listening import answers, inner_ports

INBOX, BLOBS = weed.BUCKETS["inbox"], weed.BUCKETS["blobs"]
ROOT = ("root-access", "root-secret")


@dataclass(frozen=True)
class Seaweed:
    endpoint: str
    root: Any
    settings: Settings


@dataclass(frozen=True)
class Mine:
    """The inbox key of the organisation `mine`."""

    access: str
    secret: str
    token: str = ""

    def client(self, service: str, endpoint: str) -> Any:
        config = Config(
            retries={"max_attempts": 0}, connect_timeout=5, read_timeout=20, s3={"addressing_style": "path"}
        )
        return boto3.client(
            service,
            endpoint_url=endpoint,
            region_name=weed.REGION,
            aws_access_key_id=self.access,
            aws_secret_access_key=self.secret,
            aws_session_token=self.token or None,
            config=config,
        )

    def key(self) -> AccessKey:
        return AccessKey(self.access, self.secret, self.token)


@pytest.fixture(scope="module")
def server(slow: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Seaweed]:
    """SeaweedFS as configured by the Terraform module `storage`, with the organisations `mine` and `yours`."""
    layout = Layout(tmp_path_factory.mktemp("weed"))
    layout.make()
    conf, ports = layout.store / "conf", inner_ports(layout, weed.PORTS)
    below = f"{INBOX}/mine/*"
    identities = [
        weed.identity("polyshare", *ROOT, "Admin Read Write List Tagging"),
        weed.identity("inbox-mine", "mine-access", "mine-secret", f"Read:{below} Write:{below} List:{below}"),
    ]
    signing_key = base64.b64encode(os.urandom(32)).decode()
    (conf / "s3.json").write_text(json.dumps({"identities": identities}))
    (conf / "iam.json").write_text(json.dumps(weed.roles(signing_key, INBOX)))
    command = [part for part in weed.command(layout, ports) if part != "-disableHttp"]
    environ = {"HOME": str(conf), "PATH": os.environ["PATH"], "GOMEMLIMIT": "400MiB"}
    with (tmp_path_factory.mktemp("log") / "weed").open("w") as log:
        process = subprocess.Popen(
            [*command, "-s3.iam.config=iam.json"], cwd=conf, env=environ, stdout=log, stderr=subprocess.STDOUT
        )
    endpoint = weed.endpoint(ports)
    settings = Settings(
        database="",
        s3_endpoint=endpoint,
        functions_url="",
        event_token_file="",
        jwt_issuer="",
        jwks_file="",
        inbox_role=weed.INBOX_ROLE,
        sts_endpoint=endpoint,
    )
    try:
        wait_until(lambda: answers(f"{weed.endpoint(ports)}/healthz"), 60)
        root = Mine(*ROOT).client("s3", endpoint)
        for bucket in (INBOX, BLOBS):
            root.create_bucket(Bucket=bucket)
            for organisation in ("mine", "yours", "mine2"):
                root.put_object(Bucket=bucket, Key=f"{organisation}/set/file", Body=b"first")
        InboxGate(UrlSigner(endpoint, weed.REGION, StaticCredentials(*ROOT)), INBOX).set_closed(False)
        yield Seaweed(endpoint, root, settings)
    finally:
        process.terminate()
        process.wait(30)
        weed.remove_sockets(ports)


@pytest.fixture(scope="module", params=["key", "session"])
def held(request: pytest.FixtureRequest, server: Seaweed) -> Mine:
    if request.param == "key":
        return Mine("mine-access", "mine-secret")
    found = inbox_session(server.settings, StaticCredentials(*ROOT), "mine")
    return Mine(found.access_key, found.secret_key, found.session_token)


@pytest.fixture(scope="module")
def mine(server: Seaweed, held: Mine) -> Any:
    return held.client("s3", server.endpoint)


def wait_until(true: Callable[[], bool], seconds: float) -> None:
    deadline = time.monotonic() + seconds
    while not true():
        assert time.monotonic() < deadline, "it did not come true"
        time.sleep(0.1)


def refused(act: Callable[[], Any]) -> bool:
    try:
        answer = act()
    except ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"] in (400, 403)
    return {error["Code"] for error in answer.get("Errors", ())} in ({"AccessDenied"}, {"InvalidRequest"})


def test_an_inbox_key_works_below_its_prefix(mine: Any) -> None:
    mine.get_bucket_location(Bucket=INBOX)  # MinIO's clients ask before their first upload
    mine.put_object(Bucket=INBOX, Key="mine/a/b", Body=b"x")
    assert mine.get_object(Bucket=INBOX, Key="mine/a/b")["Body"].read() == b"x"
    assert "mine/a/b" in [found["Key"] for found in mine.list_objects_v2(Bucket=INBOX, Prefix="mine/a/")["Contents"]]
    upload = mine.create_multipart_upload(Bucket=INBOX, Key="mine/a/c")["UploadId"]
    part = mine.upload_part(Bucket=INBOX, Key="mine/a/c", UploadId=upload, PartNumber=1, Body=b"y")
    parts = {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}
    mine.complete_multipart_upload(Bucket=INBOX, Key="mine/a/c", UploadId=upload, MultipartUpload=parts)
    mine.delete_object(Bucket=INBOX, Key="mine/a/b")


def test_pandas_and_rclone_write_with_their_defaults(server, held, tmp_path):
    import pandas
    from pyarrow.fs import S3FileSystem

    key = {"access_key": held.access, "secret_key": held.secret, "session_token": held.token or None}
    files, folder = S3FileSystem(endpoint_override=server.endpoint, region=weed.REGION, **key), f"mine/{held.access}"
    table = pandas.DataFrame({"meter": ["a", "b"], "load": [1, 2]})
    table.to_parquet(f"{INBOX}/{folder}", filesystem=files, partition_cols=["meter"])
    remote = {"type": "s3", "provider": "Other", "endpoint": server.endpoint, "session_token": held.token}
    remote |= {"access_key_id": held.access, "secret_access_key": held.secret}
    environ = {f"RCLONE_CONFIG_INBOX_{name.upper()}": value for name, value in remote.items()}
    touch = [ROOT_FOLDER / ".venv/bin/rclone", "--retries=1", "touch", f"inbox:{INBOX}/{folder}/_SUCCESS"]
    subprocess.run(touch, env={**environ, "HOME": str(tmp_path)}, check=True, timeout=60)
    server.root.head_object(Bucket=INBOX, Key=f"{folder}/_SUCCESS")
    server.root.put_object(Bucket=INBOX, Key=f"{folder}/{QUIET_STATUS}", Body=b"{}")
    assert len(pandas.read_parquet(f"{INBOX}/{folder}", filesystem=files)) == 2


@pytest.mark.parametrize("key", ["yours/set/file", "mine2/set/file", "mine", "file", "mine/../yours/set/file"])
def test_inbox_key_cannot_access_other_prefixes(server: Seaweed, mine: Any, key: str) -> None:
    assert refused(lambda: mine.get_object(Bucket=INBOX, Key=key))
    assert refused(lambda: mine.head_object(Bucket=INBOX, Key=key))
    assert refused(lambda: mine.put_object(Bucket=INBOX, Key=key, Body=b"evil"))
    assert refused(lambda: mine.delete_object(Bucket=INBOX, Key=key))
    assert refused(lambda: mine.delete_objects(Bucket=INBOX, Delete={"Objects": [{"Key": key}]}))
    assert refused(lambda: mine.create_multipart_upload(Bucket=INBOX, Key=key))
    assert refused(lambda: mine.get_object_tagging(Bucket=INBOX, Key=key))
    assert refused(lambda: mine.copy_object(Bucket=INBOX, Key="mine/stolen", CopySource=f"{INBOX}/{key}"))
    for organisation in ("yours", "mine2"):
        found = server.root.get_object(Bucket=INBOX, Key=f"{organisation}/set/file")
        assert found["Body"].read() == b"first"


@pytest.mark.parametrize("prefix", ["", "m", "mine", "yours/", "mine2/", "/"])
def test_inbox_key_cannot_list_other_prefixes(mine: Any, prefix: str) -> None:
    assert refused(lambda: mine.list_objects_v2(Bucket=INBOX, Prefix=prefix))
    assert refused(lambda: mine.list_objects(Bucket=INBOX, Prefix=prefix))
    assert refused(lambda: mine.list_object_versions(Bucket=INBOX, Prefix=prefix))
    assert refused(lambda: mine.list_multipart_uploads(Bucket=INBOX, Prefix=prefix))


def test_inbox_key_cannot_list_malformed_prefixes(mine: Any) -> None:
    for prefix in ("mine/../yours/", "mine//../yours/", "mine/../"):
        assert not mine.list_objects_v2(Bucket=INBOX, Prefix=prefix).get("Contents")
        with contextlib.suppress(mine.exceptions.AccessDenied):
            assert not mine.list_object_versions(Bucket=INBOX, Prefix=prefix).get("Versions")


def test_inbox_key_cannot_post_forms_to_other_prefixes(server: Seaweed, mine: Any) -> None:
    for key, name in (("mine/../yours/f", "f"), ("mine/${filename}", "../yours/f"), ("yours/f", "f")):
        form = mine.generate_presigned_post(INBOX, key)
        answer = httpx.post(form["url"], data=form["fields"], files={"file": (name, b"evil")}, timeout=20)
        assert answer.status_code in (400, 403), key
    assert [o["Key"] for o in server.root.list_objects_v2(Bucket=INBOX, Prefix="yours/")["Contents"]] == [
        "yours/set/file"
    ]


def test_inbox_key_cannot_access_other_buckets_or_bucket_settings(mine: Any) -> None:
    assert refused(lambda: mine.get_object(Bucket=BLOBS, Key="mine/set/file"))
    assert refused(lambda: mine.put_object(Bucket=BLOBS, Key="mine/set/file", Body=b"evil"))
    assert refused(lambda: mine.list_objects_v2(Bucket=BLOBS, Prefix="mine/"))
    assert refused(lambda: mine.copy_object(Bucket=INBOX, Key="mine/x", CopySource=f"{BLOBS}/mine/set/file"))
    assert refused(lambda: mine.create_bucket(Bucket="evil"))
    assert refused(lambda: mine.delete_bucket(Bucket=INBOX))
    assert refused(lambda: mine.put_bucket_versioning(Bucket=INBOX, VersioningConfiguration={"Status": "Enabled"}))
    open_to_all = {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": f"arn:aws:s3:::{INBOX}/*"}
    policy = json.dumps({"Version": "2012-10-17", "Statement": [open_to_all]})
    assert refused(lambda: mine.put_bucket_policy(Bucket=INBOX, Policy=policy))
    assert refused(lambda: mine.put_bucket_acl(Bucket=INBOX, ACL="public-read-write"))
    assert mine.list_buckets()["Buckets"] == []


@pytest.mark.parametrize("what", ["policy", "lifecycle", "cors", "tagging", "versioning", "acl", "object-lock"])
def test_prefix_parameter_does_not_allow_bucket_requests(
    server: Seaweed, held: Mine, client: httpx.Client, what: str
) -> None:
    """SeaweedFS uses the query's prefix as the object key if the request has none."""
    signer = UrlSigner(server.endpoint, weed.REGION, held.key)
    for method in ("GET", "PUT", "DELETE"):
        url = signer.url(method, INBOX, "", seconds=60, query={what: "", "prefix": "mine/set"})
        assert client.request(method, url, content=b"<x/>" if method == "PUT" else None, timeout=20).status_code == 403


def test_inbox_key_cannot_create_keys(server: Seaweed, held: Mine) -> None:
    with pytest.raises((ClientError, ResponseParserError)):
        held.client("iam", server.endpoint).create_access_key()
    for organisation in ("mine", "yours"):
        with pytest.raises(Misconfigured, match="AccessDenied"):
            inbox_session(server.settings, SessionCredentials(held.key()), organisation)


def test_session_on_minio_has_only_its_prefix(server: Seaweed, minio: Minio) -> None:
    bucket = minio.buckets("sessions")[Bucket.INBOX]
    settings = replace(server.settings, s3_endpoint=minio.endpoint, sts_endpoint=minio.endpoint, bucket_inbox=bucket)
    found = inbox_session(settings, StaticCredentials(*ROOT_KEY), "mine")
    mine = s3(found)
    mine.get_bucket_location(Bucket=bucket)
    mine.put_object(Bucket=bucket, Key="mine/a", Body=b"x")
    assert mine.list_objects_v2(Bucket=bucket, Prefix="mine/")["KeyCount"] == 1
    assert refused(lambda: mine.put_object(Bucket=bucket, Key="yours/a", Body=b"x"))
    assert refused(lambda: mine.list_objects_v2(Bucket=bucket))
    assert refused(lambda: mine.put_object(Bucket="sessions-blobs", Key="mine/a", Body=b"x"))
    with pytest.raises(Misconfigured, match="signature we calculated does not match"):
        inbox_session(settings, StaticCredentials(ROOT_KEY[0], "wrong"), "mine")


@pytest.mark.parametrize("store", ["seaweedfs", "minio"])
def test_uploaders_session_can_only_upload_to_its_folder(server, minio, store):
    settings, root = server.settings, ROOT
    if store == "minio":
        root, bucket = ROOT_KEY, minio.buckets("uploaders")[Bucket.INBOX]
        settings = replace(settings, s3_endpoint=minio.endpoint, sts_endpoint=minio.endpoint, bucket_inbox=bucket)
    found = inbox_session(settings, StaticCredentials(*root), "mine", Uploader("mine", "hall", "meters/hall", ""))
    assert_only_uploads(found, "mine/meters/hall/")


@pytest.mark.parametrize("store", ["seaweedfs", "minio"])
@pytest.mark.parametrize("others", [0, 500])
def test_session_of_an_organisation_with_a_private_source_reads_only_the_others(server, minio, store, others):
    settings, root = server.settings, ROOT
    if store == "minio":
        root, bucket = ROOT_KEY, minio.buckets(f"private{others}")[Bucket.INBOX]
        settings = replace(settings, s3_endpoint=minio.endpoint, sts_endpoint=minio.endpoint, bucket_inbox=bucket)
    readable = ["ours/open/", "ours/p*", *(f"ours/{number}.csv" for number in range(others))]
    found = inbox_session(settings, StaticCredentials(*root), "ours", readable=readable)
    client = s3(found)

    def is_readable(key):
        client.put_object(Bucket=found.bucket, Key=key, Body=b"rows")
        return not refused(lambda: client.get_object(Bucket=found.bucket, Key=key))

    assert not is_readable("ours/private/a.csv")
    assert refused(
        lambda: client.copy_object(
            Bucket=found.bucket, Key="ours/open/b", CopySource=f"{found.bucket}/ours/private/a.csv"
        )
    )
    assert is_readable(status_key("ours/private/"))
    assert is_readable("ours/private/_temporary/0/a.csv")
    assert is_readable("ours/open/a.csv") == (others == 0)  # a policy has no room for so many


def test_session_has_expiry_bucket_and_prefix(server: Seaweed) -> None:
    found: InboxCredentials = inbox_session(server.settings, StaticCredentials(*ROOT), "acme")
    assert (found.bucket, found.prefix, found.endpoint) == (INBOX, "acme/", server.endpoint)
    assert found.expires is not None
    assert 3500 < found.expires - time.time() < 3700


@pytest.mark.parametrize("organisation", ["", "*", "a/b", "a*", "../x", "A", "a" * 65])
def test_session_for_invalid_organisation_name_is_rejected(server: Seaweed, organisation: str) -> None:
    with pytest.raises(Invalid):
        inbox_session(server.settings, StaticCredentials(*ROOT), organisation)


def test_sts_errors_are_reported(server: Seaweed) -> None:
    with pytest.raises(Misconfigured, match="POLYSHARE_INBOX_ROLE"):
        inbox_session(server.settings, StaticCredentials("root-access", "wrong"), "mine")
    other = replace(server.settings, inbox_role=f"{weed.INBOX_ROLE}-other")
    with pytest.raises(Misconfigured, match="inbox-other"):
        inbox_session(other, StaticCredentials(*ROOT), "mine")
    with pytest.raises(Unavailable, match="STS"):
        inbox_session(replace(server.settings, sts_endpoint="http://127.0.0.1:9"), StaticCredentials(*ROOT), "mine")


def test_session_keys_without_valid_token_are_rejected(server: Seaweed) -> None:
    found = inbox_session(server.settings, StaticCredentials(*ROOT), "mine")
    for token in ("", found.session_token[:-4] + "AAAA"):
        client = Mine(found.access_key, found.secret_key, token).client("s3", server.endpoint)
        assert refused(lambda client=client: client.get_object(Bucket=INBOX, Key="mine/set/file"))  # type: ignore[misc]


def test_closed_inbox_refuses_every_kind_of_upload_but_can_be_read_and_emptied(server: Seaweed, mine: Any) -> None:
    gate = InboxGate(UrlSigner(server.endpoint, weed.REGION, StaticCredentials(*ROOT)), INBOX)
    file, parts = {"Bucket": INBOX, "Key": "mine/gate/file"}, {"Bucket": INBOX, "Key": "mine/gate/parts"}
    mine.put_object(**file, Body=b"before")
    begun = {**parts, "UploadId": mine.create_multipart_upload(**parts)["UploadId"]}
    uploads = (
        lambda: mine.put_object(**file, Body=b"after"),
        lambda: mine.copy_object(**parts, CopySource=file),
        lambda: mine.create_multipart_upload(**parts),
        lambda: mine.upload_part(**begun, PartNumber=1, Body=b"after"),
        lambda: mine.upload_part_copy(**begun, PartNumber=1, CopySource=file),
    )
    gate.set_closed(True)
    try:
        for upload in uploads:
            with pytest.raises(ClientError, match="AccessDenied"):
                upload()
        server.root.put_object(Bucket=INBOX, Key=status_key("mine/gate/"), Body=b"{}")
        assert mine.get_object(**file)["Body"].read() == b"before"
        mine.abort_multipart_upload(**begun)
        mine.delete_object(**file)
    finally:
        gate.set_closed(False)
    mine.put_object(**file, Body=b"after")
    for key in (file["Key"], status_key("mine/gate/")):
        mine.delete_object(Bucket=INBOX, Key=key)
