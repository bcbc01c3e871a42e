"""Opens and closes SeaweedFS's inbox bucket for uploads, by changing its bucket policy.

The inbox is closed while the disk is full. Only the policy can do that, because devices write to the inbox without
asking the registry.
"""

from __future__ import annotations

from typing import Any

import httpx

from polyshare.errors import Unavailable
from polyshare.registry.store.sign import UrlSigner

_OURS = "Polyshare"  # begins the ids of our statements
# The registry's own files stay writable, because a status file explains why an upload waits.
_OWN_FILES = ("*polyshare.status.json", "_polyshare/*")
_NO_POLICY: dict[str, Any] = {"Version": "2012-10-17", "Statement": []}
_SECONDS = 5


class InboxGate:
    """A closed inbox answers uploads with AccessDenied. Its files can still be read and deleted."""

    def __init__(self, signer: UrlSigner, bucket: str) -> None:
        self._signer, self._bucket = signer, bucket

    def set_closed(self, closed: bool) -> None:
        """Close or open the inbox. Other statements of the bucket's policy are kept. Raises Unavailable."""
        answer = self._send("GET")
        policy = answer.json() if answer.is_success else _NO_POLICY
        others = [statement for statement in policy["Statement"] if not statement.get("Sid", "").startswith(_OURS)]
        statements = [*others, *self._bucket_checks()]
        if closed:
            statements.append(self._denial())
        if _ids(statements) != _ids(policy["Statement"]):
            self._send("PUT", {**policy, "Statement": statements})

    def _bucket_checks(self) -> list[dict[str, Any]]:
        """Return the statements that allow the requests about the bucket that clients send before an upload.

        pyarrow checks the bucket, rclone tries to create it, and MinIO's clients ask for its region. These requests
        reveal no object. SeaweedFS treats pyarrow's check as a listing, so that statement is limited to the method
        HEAD.
        """
        allowed = {"Effect": "Allow", "Principal": "*", "Resource": [f"arn:aws:s3:::{self._bucket}"]}
        only_head = {"StringEquals": {"s3:RequestMethod": ["HEAD"]}}
        return [
            {"Sid": f"{_OURS}HeadBucket", "Action": ["s3:ListBucket"], "Condition": only_head, **allowed},
            {"Sid": f"{_OURS}CreateBucket", "Action": ["s3:CreateBucket"], **allowed},
            {"Sid": f"{_OURS}BucketLocation", "Action": ["s3:GetBucketLocation"], **allowed},
        ]

    def _denial(self) -> dict[str, Any]:
        objects = f"arn:aws:s3:::{self._bucket}/"
        return {
            "Sid": f"{_OURS}DiskIsFull",
            "Effect": "Deny",
            "Principal": "*",
            "Action": ["s3:PutObject"],
            # In SeaweedFS, this action covers all of a multipart upload. Aborting one must stay possible.
            "Condition": {"StringEquals": {"s3:RequestMethod": ["PUT", "POST"]}},
            "NotResource": [objects + pattern for pattern in _OWN_FILES],
        }

    def _send(self, method: str, policy: dict[str, Any] | None = None) -> httpx.Response:
        url = self._signer.url(method, self._bucket, "", seconds=60, query={"policy": ""})
        is_tls = url.startswith("https:")  # loading certificates is slow
        try:
            answer = httpx.request(method, url, json=policy, timeout=_SECONDS, trust_env=False, verify=is_tls)
        except httpx.HTTPError as error:
            raise Unavailable(f"the object store does not answer: {error}") from error
        has_no_policy = method == "GET" and answer.status_code == 404
        if not answer.is_success and not has_no_policy:
            raise Unavailable(f"the object store answered {answer.status_code} to {method} of the inbox's policy")
        return answer


def _ids(statements: list[dict[str, Any]]) -> list[str]:
    return sorted(statement.get("Sid", "") for statement in statements)
