"""What a key for uploads may do, on any store."""

import io

import pytest
from boto3.s3.transfer import TransferConfig
from botocore.exceptions import ClientError

from harness.machines.machine import s3


def assert_only_uploads(key, prefix):
    assert (key.prefix, key.upload_only) == (prefix, True)
    client, bucket = s3(key), key.bucket
    own = {"Bucket": bucket, "Key": f"{prefix}day/1.csv"}
    client.get_bucket_location(Bucket=bucket)  # MinIO's clients ask before their first upload
    client.put_object(**own, Body=b"a\n1\n")
    in_parts = TransferConfig(multipart_threshold=1)
    client.upload_fileobj(io.BytesIO(b"a\n2\n"), bucket, f"{prefix}2.csv", Config=in_parts)
    parent = prefix.rsplit("/", 2)[0]
    outside = [f"{prefix[:-1]}2/a.csv", f"{parent}/_SUCCESS", f"{prefix}../_SUCCESS", "other/a.csv"]
    forbidden = [
        lambda: client.get_object(**own),
        lambda: client.head_object(**own),
        lambda: client.delete_object(**own),
        lambda: client.list_objects_v2(Bucket=bucket, Prefix=prefix),
        lambda: client.list_objects_v2(Bucket=bucket),
        lambda: client.copy_object(Bucket=bucket, Key=f"{prefix}copy", CopySource=own),
        *(lambda other=other: client.put_object(Bucket=bucket, Key=other, Body=b"") for other in outside),
    ]
    for act in forbidden:
        with pytest.raises(ClientError) as refusal:
            act()
        assert refusal.value.response["ResponseMetadata"]["HTTPStatusCode"] in (400, 403)
    try:
        assert client.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": own["Key"]}]})["Errors"]
    except ClientError as error:
        assert "AccessDenied" in str(error)  # noqa: PT017
