"""Inbox credentials of an organisation from STS (AWS, SeaweedFS, Ceph, MinIO): a session of one role.

A session policy limits the role to one prefix. So no users are created, and credentials expire.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from polyshare.core.api import InboxCredentials
from polyshare.core.domain.assets import Uploader, check_name
from polyshare.errors import Misconfigured, Unavailable
from polyshare.registry.settings import Settings
from polyshare.registry.store.keys import RoleCredentials, StaticCredentials

_SECONDS = 10
_UPLOADING = ("s3:PutObject", "s3:AbortMultipartUpload", "s3:ListMultipartUploadParts")
_LONGEST_POLICY = 2048  # characters that STS accepts
_POLICY_SYNTAX = frozenset("*?$\\")
# The status files, and the temporary files that Spark, Hadoop and copy tools read to give them their final names.
_ALWAYS_READABLE = (
    "*polyshare.status.json",
    "*/_temporary/*",
    "*/.spark-staging-*",
    "*/__magic*",
    "*._COPYING_",
    "*.partial",
)


def inbox_session(
    settings: Settings,
    keys: StaticCredentials | RoleCredentials,
    organisation: str,
    uploader: Uploader | None = None,
    readable: Sequence[str] | None = None,
) -> InboxCredentials:
    """Request temporary credentials for an organisation's folder of the inbox, or for an uploader's folder.

    `may_use` explains `readable`. Raises Invalid, Unavailable, Misconfigured.
    """
    import boto3
    from botocore.config import Config
    from botocore.exceptions import BotoCoreError, ClientError, ConnectionError, HTTPClientError

    check_name(organisation, "organisation")
    document = _compact(policy(settings, organisation, uploader, readable))
    if len(document) > _LONGEST_POLICY:
        document = _compact(policy(settings, organisation, uploader, readable=[]))
    try:
        client = boto3.session.Session(botocore_session=keys.session()).client(
            "sts",
            endpoint_url=settings.sts_endpoint or None,
            region_name=settings.s3_region,
            config=Config(connect_timeout=_SECONDS, read_timeout=_SECONDS, retries={"mode": "standard"}),
        )
        assume = partial(
            client.assume_role,
            RoleArn=settings.inbox_role,
            RoleSessionName=f"inbox-{organisation}"[:64],
            Policy=document,
            DurationSeconds=settings.inbox_seconds,
        )
        made = _in_either_form(client, assume)["Credentials"]
    except (ConnectionError, HTTPClientError) as error:
        raise Unavailable(f"no inbox credentials: STS does not answer: {error}") from error
    except ClientError as error:
        if error.response["ResponseMetadata"].get("HTTPStatusCode", 0) >= 500:
            raise Unavailable(f"no inbox credentials: STS failed, try again: {error}") from error
        raise Misconfigured(
            f"no inbox credentials: {error}. Check that POLYSHARE_INBOX_ROLE ({settings.inbox_role}) trusts this"
            f" process and allows sessions of {settings.inbox_seconds} s (POLYSHARE_INBOX_SECONDS)"
        ) from error
    except BotoCoreError as error:
        raise Misconfigured(f"no inbox credentials: can't call STS: {error}") from error
    return InboxCredentials(
        endpoint=settings.s3_public_endpoint or settings.s3_endpoint,
        region=settings.s3_region,
        bucket=settings.bucket_inbox,
        prefix=uploader.prefix if uploader else f"{organisation}/",
        access_key=made["AccessKeyId"],
        secret_key=made["SecretAccessKey"],
        session_token=made["SessionToken"],
        expires=made["Expiration"].timestamp(),
        upload_only=uploader is not None,
    )


def policy(
    settings: Settings, organisation: str, uploader: Uploader | None = None, readable: Sequence[str] | None = None
) -> dict[str, Any]:
    """Return the session policy. It allows one prefix, and the request for the bucket's region.

    On AWS, it also allows the role's KMS keys. MinIO refuses that statement.
    """
    is_aws = not settings.sts_endpoint or ".amazonaws." in settings.sts_endpoint
    bucket = f"arn:{settings.inbox_role.split(':')[1] if is_aws else 'aws'}:s3:::{settings.bucket_inbox}"
    statements = [may_upload(bucket, uploader.prefix)] if uploader else may_use(bucket, f"{organisation}/", readable)
    statements.append({"Effect": "Allow", "Action": ["s3:GetBucketLocation"], "Resource": [bucket]})
    if is_aws:
        statements.append({"Effect": "Allow", "Action": ["kms:Decrypt", "kms:GenerateDataKey"], "Resource": ["*"]})
    return {"Version": "2012-10-17", "Statement": statements}


def may_upload(bucket_arn: str, prefix: str) -> dict[str, Any]:
    """Return the policy statement that allows only uploads below a prefix."""
    return {"Effect": "Allow", "Action": list(_UPLOADING), "Resource": [f"{bucket_arn}/{prefix}*"]}


def may_use(bucket_arn: str, prefix: str, readable: Sequence[str] | None) -> list[dict[str, Any]]:
    """Return the policy statements for an organisation's key, which can list, upload and delete below `prefix`.

    If `readable` is None, the key reads all objects below `prefix`. Otherwise it reads only these folders and files,
    and `_ALWAYS_READABLE`. The statements allow these objects instead of denying the others, because SeaweedFS copies
    a/b if a policy allows only a//b.
    """
    patterns = [f"{prefix}*"]
    if readable is not None:
        patterns = [prefix + pattern for pattern in _ALWAYS_READABLE]
        literal = [source for source in readable if _POLICY_SYNTAX.isdisjoint(source)]
        patterns += [f"{source}*" if source.endswith("/") else source for source in literal]
    below = {"StringLike": {"s3:prefix": [f"{prefix}*"]}}
    return [
        {"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": [f"{bucket_arn}/{one}" for one in patterns]},
        {"Effect": "Allow", "Action": ["s3:DeleteObject", *_UPLOADING], "Resource": [f"{bucket_arn}/{prefix}*"]},
        {"Effect": "Allow", "Action": ["s3:ListBucket"], "Resource": [bucket_arn], "Condition": below},
    ]


def _compact(document: dict[str, Any]) -> str:
    return json.dumps(document, separators=(",", ":"))


def _in_either_form(client: Any, assume: Callable[[], Any]) -> Any:
    """Call AssumeRole with its parameters in a form body and, if that is refused, in the query string.

    MinIO accepts only a form. SeaweedFS verifies a form only if its IAM API is enabled, which could create keys.
    """
    from botocore.exceptions import ClientError

    try:
        return assume()
    except ClientError as refused:
        client.meta.events.register("before-sign.sts.AssumeRole", _in_the_query)
        try:
            return assume()
        except ClientError as error:
            raise (error if "SeaweedFS" in str(error.response["ResponseMetadata"]) else refused) from None


def _in_the_query(request: Any, **_: Any) -> None:
    request.params, request.data = dict(request.data), b""
    del request.headers["Content-Type"]
