"""Copies objects from the folder of a backup into a store."""

from __future__ import annotations

from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from hashlib import sha256

from polyshare.core.domain.hashing import part_count, part_range
from polyshare.registry.ports import Bucket, Store
from polyshare.stack.backup.folder import Backup

_THREADS = 8


def put_all(store: Store, backup: Backup, bucket: Bucket, keys: Iterable[str]) -> None:
    def put(key: str) -> None:
        head = backup.head(bucket, key)
        if head is None:  # the list of parts of a damaged blob
            return
        if part_count(head.size) == 1:
            store.put(bucket, key, backup.get(bucket, key))
            return
        upload, digests = store.start_multipart(bucket, key), []
        for part in range(1, part_count(head.size) + 1):
            data = backup.get_range(bucket, key, *part_range(head.size, part))
            store.put_part(bucket, key, upload, part, data)
            digests.append(sha256(data).digest())
        store.complete_multipart(bucket, key, upload, digests)

    with ThreadPoolExecutor(_THREADS) as threads:
        list(threads.map(put, keys))
