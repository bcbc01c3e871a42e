"""The command `polyshare inbox credentials`. The inbox is a bucket whose uploads become datasets."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any

import click

from polyshare.cli.output import (
    Output,
    echo,
    echo_json,
    fields,
    heading,
    when,
    with_json,
)
from polyshare.cli.register.options import (
    ORGANISATION,
)
from polyshare.core.api import InboxCredentials


@click.group()
def inbox() -> None:
    """Upload datasets with any S3 client."""


@inbox.command("credentials")
@ORGANISATION
@click.option("--process", is_flag=True, help="Print in the format of an AWS `credential_process`.")
@with_json
def credentials(out: Output, organisation: str | None, process: bool) -> None:
    """Get an S3 key that can only read and write your organisation's folder of the inbox.

    A token from `token create --inbox` gets its own key, which can only upload.
    """
    with out.client() as client:
        found = client.inbox_credentials(organisation)
    if process:
        echo_json(_for_aws(found))
    else:
        out.answer(found, lambda: _print_credentials(found))


def _print_credentials(found: InboxCredentials) -> None:
    fields(
        [
            ("endpoint", found.endpoint),
            ("region", found.region),
            ("bucket", found.bucket),
            ("prefix", found.prefix),
            ("access key", found.access_key),
            ("secret key", found.secret_key),
            *([("session token", found.session_token), ("expires", when(found.expires))] if found.expires else []),
        ]
    )
    if found.upload_only:
        folder = found.prefix
        heading(f"This key can't read, list or delete. Upload files to {folder}")
    else:
        folder = f"{found.prefix}NAME/"
        heading(f"Upload a file to {found.prefix}, or files to {folder} and finally a dataset.json or _SUCCESS")
    token = ", AWS_SESSION_TOKEN" if found.session_token else ""
    echo(f"  with the environment variables AWS_ACCESS_KEY_ID{token} and AWS_SECRET_ACCESS_KEY:")
    echo(f"  aws --endpoint-url {found.endpoint} s3 cp --recursive DIR s3://{found.bucket}/{folder}")


def _for_aws(found: InboxCredentials) -> dict[str, Any]:
    """The credentials in the format of an AWS `credential_process`.

    See https://docs.aws.amazon.com/sdkref/latest/guide/feature-process-credentials.html
    """
    answer: dict[str, Any] = {"Version": 1, "AccessKeyId": found.access_key, "SecretAccessKey": found.secret_key}
    if found.expires is not None:
        expiration = datetime.fromtimestamp(found.expires, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        answer |= {"SessionToken": found.session_token, "Expiration": expiration}
    return answer
