"""The registry on a bucket with default retention, as `retention_days.blobs` of the AWS example makes it."""

from __future__ import annotations

import os
from dataclasses import replace

import pytest

from harness.servers.minio import Minio
from harness.worlds.world import World
from polyshare.errors import Conflict
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.operations.uploads.lifecycle import drop
from polyshare.registry.ports import Bucket
from polyshare.registry.store.inbox import StoreInbox
from polyshare.registry.store.probe import probe_store
from polyshare.registry.store.s3 import S3Store


@pytest.fixture
def store(minio: Minio) -> S3Store:
    return minio.store(minio.buckets(f"retained-{os.urandom(4).hex()}", retention_days=1))


def test_parts_without_digests_have_the_md5_that_aws_requires(store: S3Store) -> None:
    probe_store(store)
    sent: list[str] = []
    events = store._client().meta.events
    events.register("before-send.s3.UploadPart", lambda request, **_: sent.extend(request.headers))
    upload = store.start_multipart(Bucket.BLOBS, "big", checked=False)
    store.put_part(Bucket.BLOBS, "big", upload, 1, b"part", checked=False)
    store.complete_multipart(Bucket.BLOBS, "big", upload, [None])
    assert "Content-MD5" in sent
    assert store.get(Bucket.BLOBS, "big") == b"part"


def test_clean_up_hides_files_and_erasure_ends_with_their_retention(minio: Minio, store: S3Store) -> None:
    world = World()
    world.ports = replace(world.ports, store=lambda: store, inbox=lambda: StoreInbox(store))
    asset = world.dataset(inline=True).id
    world.settle()
    leftover = f"acme/{asset}/leftover"
    store.put(Bucket.BLOBS, leftover, b"of a failed attempt")
    drop(world.ports, "acme", asset)
    assert store.head(Bucket.BLOBS, leftover) is None

    journal = store.get(Bucket.JOURNAL, f"{asset}/registration")
    with pytest.raises(Conflict, match="retains its files"):
        world.govern("erase", asset, {"confirm": asset})
    assert not list(store.list(Bucket.BLOBS))
    assert store.get(Bucket.JOURNAL, f"{asset}/registration") != journal
    world.clock.time += 7200
    world.sweep()
    assert world.row(assets, asset).erase_again > world.clock.time

    root, name = minio.root(), store._buckets[Bucket.BLOBS]
    for version in root.list_object_versions(Bucket=name)["Versions"]:  # the retention ends
        named = {"Bucket": name, "Key": version["Key"], "VersionId": version["VersionId"]}
        root.put_object_retention(**named, Retention={}, BypassGovernanceRetention=True)
    assert leftover in store.all_keys(Bucket.BLOBS, "")
    world.clock.time += 7200
    world.sweep()
    assert not store.all_keys(Bucket.BLOBS, "")
    assert world.row(assets, asset).erase_again is None


@pytest.mark.parametrize(("doomed", "listings"), [(range(1, 9), 1), ((1, 8), 3)])
def test_the_versions_of_neighbouring_keys_are_listed_together(minio: Minio, doomed: range, listings: int) -> None:
    """`sweep` deletes one mark for each change."""
    buckets = minio.buckets(f"versioned-{os.urandom(4).hex()}")
    minio.root().put_bucket_versioning(Bucket=buckets[Bucket.JOURNAL], VersioningConfiguration={"Status": "Enabled"})
    store, sent = minio.store(buckets), []
    for number in (*range(10), 1):
        store.put(Bucket.JOURNAL, f"marks/{number}", b"{}")
    store._client().meta.events.register("before-send.s3.ListObjectVersions", lambda **_: sent.append(1))
    store.delete(Bucket.JOURNAL, [f"marks/{number}" for number in doomed])
    assert len(sent) == listings
    assert store.all_keys(Bucket.JOURNAL, "") == {f"marks/{number}" for number in range(10) if number not in doomed}
