"""Files uploaded to the inbox with any S3 client become a registered, anchored dataset without further requests."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import time
from hashlib import sha256
from io import BytesIO
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest
from boto3.s3.transfer import TransferConfig
from botocore.exceptions import ClientError

from harness.machines.machine import Machine, s3
from harness.servers.upload_keys import assert_only_uploads
from harness.waiting import wait_until
from polyshare.client import Client
from polyshare.core.api import InboxCredentials
from polyshare.core.domain.assets import Visibility
from polyshare.errors import NotFound

pytestmark = pytest.mark.slow

if TYPE_CHECKING:
    from mypy_boto3_s3 import S3Client

MIB = 1024 * 1024


class Inbox:
    """The inbox, accessed with an organisation's key."""

    def __init__(self, key: InboxCredentials) -> None:
        self.key = key
        self.s3: S3Client = s3(key)

    def put(self, name: str, files: dict[str, bytes], marker: bytes | None = b"{}") -> None:
        """Upload files, then the marker that completes them."""
        for path, data in files.items():
            self.s3.put_object(Bucket=self.key.bucket, Key=f"{self.key.prefix}{name}/{path}", Body=data)
        if marker is not None:
            self.s3.put_object(Bucket=self.key.bucket, Key=f"{self.key.prefix}{name}/dataset.json", Body=marker)

    def status(self, name: str) -> dict[str, Any]:
        """The status file beside the files; {} if there is none yet."""
        key = f"{self.key.prefix}{name}{'.' if name.endswith('.csv') else '/'}polyshare.status.json"
        try:
            answer = self.s3.get_object(Bucket=self.key.bucket, Key=key)
        except ClientError:
            return {}
        status: dict[str, Any] = json.loads(answer["Body"].read())
        return status

    def wait(self, name: str, state: str, *, version: int | None = None, seconds: float = 120) -> dict[str, Any]:
        status: dict[str, Any] = {}
        deadline = time.monotonic() + seconds
        while status.get("state") != state or (version and status.get("version") != version):
            assert time.monotonic() < deadline, f"{name} is not {state}: {status}"
            time.sleep(0.2)
            status = self.status(name)
        return status


@pytest.fixture(scope="module")
def inbox(stack: Machine) -> Inbox:
    return Inbox(InboxCredentials(**stack.json("inbox", "credentials")))


def test_files_and_a_marker_become_an_anchored_dataset(stack: Machine, inbox: Inbox, tmp_path: Path) -> None:
    files = {"train/a.csv": b"1,2\n" * 1000, "test/b.csv": b"3,4\n", "empty": b""}
    inbox.put("sensors", files, b'{"metadata": {"licence": "CC0-1.0"}, "visibility": "public"}')
    status = inbox.wait("sensors", "registered")
    assert status["version"] == 1
    assert status["address"].startswith("0x")
    _fetch_and_verify(stack, status["id"], files, tmp_path)
    assert "CC0-1.0" in json.dumps(stack.json("show", "local/sensors"))
    assert [asset.visibility for asset in stack.client().list(name="sensors").assets] == ["public"]


@pytest.mark.exhaustive
@pytest.mark.skipif(shutil.which("aws") is None, reason="there is no aws command here")
def test_files_can_be_uploaded_with_the_aws_cli(stack: Machine, inbox: Inbox, tmp_path: Path) -> None:
    folder = tmp_path / "from-aws"
    folder.mkdir()
    files = {"a.csv": b"a\n", "large.bin": bytes(range(256)) * (20 * MIB // 256)}  # a multipart upload of three parts
    for path, data in files.items():
        (folder / path).write_bytes(data)
    (tmp_path / "dataset.json").write_text('{"metadata": {"by": "aws"}}')
    target = f"s3://{inbox.key.bucket}/{inbox.key.prefix}from-aws/"
    _aws(inbox.key, "s3", "cp", "--recursive", str(folder), target)
    _aws(inbox.key, "s3", "cp", str(tmp_path / "dataset.json"), target)
    status = inbox.wait("from-aws", "registered")
    _fetch_and_verify(stack, status["id"], files, tmp_path / "fetched")


def test_multipart_upload_is_hashed_with_the_platforms_part_size(stack: Machine, inbox: Inbox, tmp_path: Path) -> None:
    data = os.urandom(MIB) * 40
    (tmp_path / "large").write_bytes(data)
    inbox.s3.upload_file(str(tmp_path / "large"), inbox.key.bucket, f"{inbox.key.prefix}large/large.bin")
    inbox.put("large", {})
    status = inbox.wait("large", "registered")
    files = stack.client().document(status["id"]).content
    assert files is not None
    assert [file.digest for file in files.files] == [f"sha256:{sha256(data).hexdigest()}"]
    _fetch_and_verify(stack, status["id"], {"large.bin": data}, tmp_path / "fetched")


def test_sweep_finds_files_after_a_lost_notification(stack: Machine, inbox: Inbox, tmp_path: Path) -> None:
    with stack.without("functions"):
        inbox.put("unnoticed", {"a": b"1"})
        time.sleep(10)  # the store stops retrying its notification
        assert inbox.status("unnoticed") == {}
    status = inbox.wait("unnoticed", "registered")
    _fetch_and_verify(stack, status["id"], {"a": b"1"}, tmp_path)


def test_new_marker_creates_a_new_version(stack: Machine, inbox: Inbox) -> None:
    inbox.put("growing", {"a": b"1"}, b'{"metadata": {"month": 1}}')
    first = inbox.wait("growing", "registered")
    inbox.put("growing", {"b": b"2"}, b'{"metadata": {"month": 2}}')
    second = inbox.wait("growing", "registered", version=2)
    assert second["id"] != first["id"]
    document = stack.client().document("local/growing@2")
    assert document.content is not None
    assert [file.path for file in document.content.files] == ["a", "b"]
    wait_until(lambda: stack.client().status(second["id"]).anchored, 60, "the second version is not anchored")
    contract = stack.client().contract(second["id"])
    assert contract.supersedes == first["address"]
    inbox.put("growing", {"a": b"1, corrected"}, b'{"metadata": {"month": 2}}')  # unchanged marker
    inbox.wait("growing", "registered", version=3)


def test_equal_bytes_with_another_etag_add_no_version_and_stay_erased(stack: Machine, inbox: Inbox) -> None:
    def upload_in_parts(file: str) -> None:
        time.sleep(1)  # the store counts whole seconds
        config = TransferConfig(multipart_threshold=1)
        inbox.s3.upload_fileobj(BytesIO(b"1,2\n"), inbox.key.bucket, inbox.key.prefix + file, Config=config)

    for file in ("repeated.csv", "erased.csv"):
        inbox.s3.put_object(Bucket=inbox.key.bucket, Key=inbox.key.prefix + file, Body=b"1,2\n")
    repeated = inbox.wait("repeated.csv", "registered")
    erased = inbox.wait("erased.csv", "registered")["id"]
    stack.json("erase", erased, "--yes", erased)
    upload_in_parts("repeated.csv")
    upload_in_parts("erased.csv")
    assert "were erased" in inbox.wait("erased.csv", "refused")["reason"]
    assert inbox.wait("repeated.csv", "registered").items() >= repeated.items()


def test_single_file_and_spark_folder_become_datasets(stack: Machine, inbox: Inbox, tmp_path: Path) -> None:
    inbox.s3.put_object(Bucket=inbox.key.bucket, Key=f"{inbox.key.prefix}My Data+é (1).csv", Body=b"1,2\n")
    parts = {"day=2026-01-01 10%3A00/part-00000.csv": b"3,4\n"}
    inbox.put("spark", {**parts, "_temporary/0/": b"", "._SUCCESS.crc": b"crc", "_SUCCESS": b""}, marker=None)
    _fetch_and_verify(stack, inbox.wait("spark", "registered")["id"], parts, tmp_path / "spark")
    single = inbox.wait("My Data+é (1).csv", "registered")["id"]
    assert stack.client().status("local/my-data-e-1").id == single
    _fetch_and_verify(stack, single, {"My Data+é (1).csv": b"1,2\n"}, tmp_path / "single")


def test_files_without_a_marker_wait(stack: Machine, inbox: Inbox) -> None:
    inbox.put("unfinished", {"a": b"1"}, marker=None)
    assert "dataset.json or _SUCCESS" in inbox.wait("unfinished", "waiting")["reason"]
    assert "unfinished" not in {asset.name for asset in stack.client().list(limit=100).assets}


def test_object_changed_during_ingest_is_reported(stack: Machine, inbox: Inbox) -> None:
    with stack.without("runner"):
        inbox.put("unsteady", {"kept": b"1", "changed.csv": b"before"})
        inbox.wait("unsteady", "ingesting")
        inbox.put("unsteady", {"changed.csv": b"after!"}, marker=None)
    status = inbox.wait("unsteady", "failed")
    assert "changed.csv" in status["reason"]
    assert "changed while it was read" in status["reason"]
    inbox.put("unsteady", {}, b'{"metadata": {"try": 2}}')
    assert inbox.wait("unsteady", "registered")["version"] == 1


def test_object_deleted_before_ingest_is_reported(stack: Machine, inbox: Inbox) -> None:
    with stack.without("runner"):
        inbox.put("vanishing", {"kept": b"1", "gone.csv": b"before"})
        inbox.wait("vanishing", "ingesting")
        _root(stack).delete_object(Bucket=inbox.key.bucket, Key=f"{inbox.key.prefix}vanishing/gone.csv")
    assert "gone.csv" in inbox.wait("vanishing", "failed")["reason"]


@pytest.mark.parametrize(
    ("name", "files", "marker", "reason"),
    [
        ("not-json", {"a": b"1"}, b"licence: CC0", "dataset.json"),
        ("unknown-field", {"a": b"1"}, b'{"licence": "CC0"}', "licence"),
        ("nested", {"a": b"1"}, b'{"metadata": {"of": {"a": 1}}}', "of"),
        ("taken-field", {"a": b"1"}, b'{"metadata": {"organisation": "else"}}', "organisation"),
        ("bad-visibility", {"a": b"1"}, b'{"visibility": "everyone"}', "visibility"),
        ("nobodys", {"a": b"1"}, b'{"visibility": "private"}', "an upload can't make"),
        ("no-files", {}, b"{}", "no files"),
        ("Bad_Name!", {"a": b"1"}, b"{}", "Bad_Name!"),
        ("case", {"a": b"1", "A": b"2"}, b"{}", "A"),
        ("too-long", {"a": b"1"}, b" " * 300_000, "dataset.json"),
    ],
)
def test_invalid_inbox_folder_is_rejected_with_a_reason(
    inbox: Inbox, name: str, files: dict[str, bytes], marker: bytes, reason: str
) -> None:
    inbox.put(name, files, marker)
    assert reason in inbox.wait(name, "refused", seconds=60)["reason"]


def test_inbox_key_is_limited_to_its_prefix(stack: Machine, inbox: Inbox) -> None:
    other = InboxCredentials(**stack.json("inbox", "credentials"))
    assert other.access_key == inbox.key.access_key, "the same organisation has the same key"
    for key in ("else/x/a", "localx/a", "a"):
        assert _status(lambda key=key: inbox.s3.put_object(Bucket=inbox.key.bucket, Key=key, Body=b"1")) == 403
        assert _status(lambda key=key: inbox.s3.get_object(Bucket=inbox.key.bucket, Key=key)) == 403
    assert _status(lambda: inbox.s3.list_objects_v2(Bucket=inbox.key.bucket, Prefix="else/")) == 403
    assert _status(lambda: inbox.s3.put_object(Bucket="polyshare-blobs", Key="local/a", Body=b"1")) == 403
    assert _status(lambda: inbox.s3.get_object(Bucket="polyshare-journal", Key="a")) == 403


def _fetch_and_verify(stack: Machine, asset: str, files: dict[str, bytes], folder: Path) -> None:
    with stack.client() as client:
        wait_until(lambda: client.status(asset).anchored, 60, f"{asset} is not anchored")
        client.fetch(asset, folder)
        assert client.verify(folder).verdict == "verified"
    found = {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}
    found.pop("polyshare.json")
    assert found == files


def _status(act: Any) -> int:
    try:
        act()
    except ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"]
    return 200


def _root(stack: Machine) -> S3Client:
    """An S3 client with the registry's own key."""
    secrets = stack.layout.secrets
    return s3(
        InboxCredentials(
            endpoint=stack.state["store"],
            region="us-east-1",
            bucket="",
            prefix="",
            access_key=(secrets / "s3_access_key").read_text().strip(),
            secret_key=(secrets / "s3_secret_key").read_text().strip(),
        )
    )


def _aws(key: InboxCredentials, *arguments: str) -> None:
    environ = {
        "PATH": os.environ["PATH"],
        "HOME": os.environ["HOME"],
        "AWS_ACCESS_KEY_ID": key.access_key,
        "AWS_SECRET_ACCESS_KEY": key.secret_key,
        "AWS_DEFAULT_REGION": key.region,
        "AWS_CONFIG_FILE": os.devnull,
        "NO_PROXY": "127.0.0.1",
    }
    command = ["aws", "--endpoint-url", key.endpoint, "--only-show-errors", *arguments]
    done = subprocess.run(command, env=environ, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr


def test_devices_key_only_uploads_and_is_withdrawn_alone(stack, inbox):
    def key_of(name, *options):
        token = stack.polyshare("token", "create", name, "--inbox", f"halls/{name}", *options).stdout.strip()
        shown = stack.polyshare("inbox", "credentials", "--json", environ={"POLYSHARE_TOKEN": token})
        return token, InboxCredentials(**json.loads(shown.stdout))

    def uploads(key):
        try:
            return s3(key).put_object(Bucket=key.bucket, Key=f"{key.prefix}3.csv", Body=b"a\n3\n")
        except ClientError:
            return None

    (token, north), (_, south) = key_of("north"), key_of("south")
    assert_only_uploads(north, "local/halls/north/")
    inbox.put("halls", {})
    inbox.wait("halls", "registered")
    assert "no asset" in stack.polyshare("show", "local/halls", expect=None, environ={"POLYSHARE_TOKEN": token}).stderr
    assert "upload to halls/north/" in stack.polyshare("token", "list").stdout

    stack.polyshare("token", "revoke", "north")
    wait_until(lambda: not uploads(north), 10)
    assert uploads(south)
    _, renewed = key_of("north", "--days", str(8 / 86_400))
    assert not uploads(north)
    wait_until(lambda: not uploads(renewed), 120, "an expired token's key still works")


def test_no_inbox_key_reads_a_private_dataset_and_its_folder_still_grows(tmp_path: Path) -> None:
    with Machine(tmp_path).running() as machine, machine.client() as admin:  # the limits would reach other tests
        inbox = Inbox(admin.inbox_credentials())
        bucket = inbox.key.bucket

        def read(key: str) -> bytes:
            return inbox.s3.get_object(Bucket=bucket, Key=key)["Body"].read()

        inbox.put("meters", {"monday.csv": b"private 1"})
        inbox.put("open", {"a.csv": b"open"})
        inbox.s3.put_object(Bucket=bucket, Key="local/prices.csv", Body=b"private 2")
        for source in ("meters", "open", "prices.csv"):
            inbox.wait(source, "registered")
        for name, key in (("local/meters", "local/meters/monday.csv"), ("local/prices", "local/prices.csv")):
            assert read(key).startswith(b"private")
            assert not admin.set_visibility(name, Visibility.PRIVATE).warnings
            with pytest.raises(ClientError, match="AccessDenied"):
                read(key)

        with Client(url=admin.profile.url, token=admin.create_token("colleague", role="publisher").token) as colleague:
            inbox = Inbox(colleague.inbox_credentials())
            inbox.put("meters", {"tuesday.csv": b"private 3"}, b'{"visibility": "organisation"}')
            inbox.wait("meters", "registered", version=2)
            with pytest.raises(NotFound):
                colleague.status("local/meters")
        spellings = ("meters/tuesday.csv", "/meters/monday.csv", "open/../prices.csv", "prices.csv/")
        for key in (f"local/{spelling}" for spelling in spellings):
            with pytest.raises(ClientError, match=r"AccessDenied|Invalid"):
                read(key)
            with pytest.raises(ClientError, match=r"AccessDenied|Invalid"):
                inbox.s3.copy_object(Bucket=bucket, Key="local/open/copy", CopySource=f"{bucket}/{key}")
        assert read("local/open/a.csv") == b"open"
        assert inbox.s3.head_object(Bucket=bucket, Key="local/meters/monday.csv")["ContentLength"] == 9
        admin.fetch("local/meters", tmp_path / "fetched")
        assert {file.read_bytes() for file in (tmp_path / "fetched").glob("*.csv")} == {b"private 1", b"private 3"}

        for name in ("local/meters", "local/prices"):
            admin.set_visibility(name, Visibility.ORGANISATION)
        inbox.put("unfinished", {"a.csv": b"open"}, marker=None)
        wait_until(lambda: _is_readable(inbox, "local/unfinished/a.csv"))
        assert read("local/prices.csv") == b"private 2"


def _is_readable(inbox: Inbox, key: str) -> bool:
    try:
        inbox.s3.get_object(Bucket=inbox.key.bucket, Key=key)
    except ClientError:
        return False
    return True
