"""Inbox contents are untrusted: reads are limited to the size of the documents that polyshare writes."""

from __future__ import annotations

import msgspec
import pytest

from harness.worlds.world import World
from polyshare.registry.ports import Bucket

HUGE = 40_000_000


@pytest.mark.parametrize("name", ["polyshare.status.json", "dataset.json"])
def test_huge_inbox_document_is_not_read_into_memory(name: str) -> None:
    world = World(seed="inbox")
    world.drop("acme/iris/", {"a.csv": b"1"})
    world.clock.time += 1
    world.store.put(Bucket.INBOX, f"acme/iris/{name}", bytes(HUGE))
    if name == "polyshare.status.json":
        world.store.put(Bucket.INBOX, "acme/iris/b.csv", b"2")
    reads = []
    get = world.store.get

    def counted(bucket: Bucket, key: str, *, limit: int = HUGE) -> bytes:
        reads.append(limit)
        return get(bucket, key, limit=limit)

    world.store.get = counted  # type: ignore[method-assign]
    world.sweep()
    assert reads or name != "dataset.json"  # a status of another size needs no reading
    assert max(reads, default=0) < 1_000_000
    status = msgspec.json.decode(get(Bucket.INBOX, "acme/iris/polyshare.status.json"))
    assert status["state"] in ("refused", "waiting")
