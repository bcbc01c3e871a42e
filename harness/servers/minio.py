"""MinIO with the permissions that the AWS example grants, so that it refuses the S3 calls that AWS would refuse."""

from __future__ import annotations

import json
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import boto3
import botocore.session
import pytest

from harness.servers.http_server import free_port
from harness.worlds.world import STORE_ROLE
from polyshare.registry.ports import Bucket
from polyshare.registry.store.keys import AccessKey, StaticCredentials
from polyshare.registry.store.s3 import S3Store
from polyshare.stack.supervision.listening import answers

ROOT_KEY = ("root-access", "root-secret")


class SessionCredentials(StaticCredentials):
    """Credentials with a session token, which StaticCredentials does not support."""

    def __init__(self, key: AccessKey) -> None:
        self._key = key

    def session(self) -> Any:
        session = botocore.session.get_session()
        session.set_credentials(self._key.access, self._key.secret, self._key.token or None)
        return session


@dataclass(frozen=True)
class Minio:
    endpoint: str

    def root(self, service: str = "s3") -> Any:
        session: Any = boto3.session.Session(*ROOT_KEY, region_name="us-east-1")
        return session.client(service, endpoint_url=self.endpoint)

    def buckets(self, name: str, *, retention_days: int = 0) -> dict[Bucket, str]:
        """Create buckets as the example does: all have versions, and that of the blobs has Object Lock."""
        root, names = self.root(), {bucket: f"{name}-{bucket}" for bucket in Bucket}
        for bucket, named in names.items():
            root.create_bucket(Bucket=named, ObjectLockEnabledForBucket=bucket is Bucket.BLOBS)
            root.put_bucket_versioning(Bucket=named, VersioningConfiguration={"Status": "Enabled"})
        if retention_days:
            rule = {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": retention_days}}
            lock = {"ObjectLockEnabled": "Enabled", "Rule": rule}
            root.put_object_lock_configuration(Bucket=names[Bucket.BLOBS], ObjectLockConfiguration=lock)
        return names

    def store(self, buckets: dict[Bucket, str], *, without: str = "") -> S3Store:
        """A store with the actions of the example's role `store`, except one."""
        statements = [
            {
                "Effect": "Allow",
                "Action": [action for action in STORE_ROLE[part] if action != without],
                "Resource": [f"arn:aws:s3:::{name}{below}" for name in buckets.values()],
            }
            for part, below in (("buckets", ""), ("objects", "/*"))
        ]
        policy = json.dumps({"Version": "2012-10-17", "Statement": statements})
        made = self.root("sts").assume_role(RoleArn="arn:aws:iam::0:role/store", RoleSessionName="test", Policy=policy)
        key = AccessKey(*(made["Credentials"][name] for name in ("AccessKeyId", "SecretAccessKey", "SessionToken")))
        return S3Store(endpoint=self.endpoint, region="us-east-1", keys=SessionCredentials(key), buckets=buckets)


@contextmanager
def serving(folder: Path) -> Iterator[Minio]:
    program, address = shutil.which("minio"), f"127.0.0.1:{free_port()}"
    if program is None:
        pytest.skip("MinIO is not installed: run make setup-dev")
    environ = {"HOME": str(folder), "MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_CI_CD": "on"}
    environ |= dict(zip(("MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD"), ROOT_KEY, strict=True))
    with (folder / "log").open("w") as log:
        command = [program, "server", "--address", address, str(folder / "data")]
        process = subprocess.Popen(command, env=environ, stdout=log, stderr=log)
    try:
        deadline = time.monotonic() + 90
        while not answers(f"http://{address}/minio/health/cluster"):
            assert process.poll() is None, (folder / "log").read_text()
            assert time.monotonic() < deadline, (folder / "log").read_text()
            time.sleep(0.1)
        yield Minio(f"http://{address}")
    finally:
        process.kill()
        process.wait(30)
