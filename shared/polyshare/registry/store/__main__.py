"""`python -m polyshare.registry.store buckets …`: create missing buckets, and check that the store is suitable."""

from __future__ import annotations

import argparse
import sys

from polyshare.core.disk.private_files import read_secret
from polyshare.errors import PolyshareError
from polyshare.registry.ports import Bucket
from polyshare.registry.store.keys import StaticCredentials
from polyshare.registry.store.probe import probe_store
from polyshare.registry.store.s3 import S3Store


def main(arguments: list[str]) -> int:
    """Returns the exit status: 0 if the store is ready, 1 for an error, 64 for wrong arguments."""
    parser = argparse.ArgumentParser(prog="python -m polyshare.registry.store", description=__doc__)
    parser.add_argument("command", choices=["buckets"])
    parser.add_argument("--endpoint", required=True)
    parser.add_argument("--region", default="us-east-1")
    parser.add_argument("--access-key-file", required=True)
    parser.add_argument("--secret-key-file", required=True)
    parser.add_argument("names", nargs=3, metavar="NAME", help="names of the buckets for blobs, journal and inbox")
    try:
        options = parser.parse_args(arguments)
    except SystemExit as ending:
        return 64 if ending.code else 0

    try:
        store = S3Store(
            endpoint=options.endpoint,
            region=options.region,
            keys=StaticCredentials(
                read_secret(options.access_key_file, "s3_access_key_file"),
                read_secret(options.secret_key_file, "s3_secret_key_file"),
            ),
            buckets=dict(zip((Bucket.BLOBS, Bucket.JOURNAL, Bucket.INBOX), options.names, strict=True)),
        )
        store.create_buckets()
        probe_store(store)
    except PolyshareError as error:
        print(error.message, file=sys.stderr)
        return 1
    print(f"{options.endpoint} has {', '.join(options.names)}")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
