"""Guards an operator's own store during a restore, which would otherwise mix two registries in it."""

from __future__ import annotations

from contextlib import suppress

from polyshare.errors import Conflict, NotFound
from polyshare.registry.bootstrap import check_store, open_store
from polyshare.registry.context import Ports
from polyshare.registry.ports import Bucket
from polyshare.registry.settings import Settings
from polyshare.stack.backup.folder import Backup

_CLAIM = ".restoring"  # a blob that names the backup of an unfinished restore


def claim_store(ports: Ports, backup: Backup) -> None:
    """Marks the store as claimed by the restore of this backup.

    Raises Conflict unless the store is unused, or has only the objects that an interrupted restore of this backup has
    left.
    """
    if ports.settings.s3_folder:  # the embedded store is new: the restore creates it in the data folder
        return
    store, claim = ports.store(), f"{backup.index.registry} {backup.index.time}".encode()
    check_store(ports.settings)
    is_claimed = False
    with suppress(NotFound):
        is_claimed = store.get(Bucket.BLOBS, _CLAIM) == claim
    for bucket in () if is_claimed else (Bucket.JOURNAL, Bucket.INBOX):
        if next(store.list(bucket), None) is not None:
            name = ports.settings.bucket_name(bucket)
            raise Conflict(f"nothing was restored, as the bucket {name} is in use: restore into new buckets")
    store.put(Bucket.BLOBS, _CLAIM, claim)


def release_store(settings: Settings) -> None:
    """End the claim, so that no later restore can overwrite the registry."""
    if not settings.s3_folder:
        open_store(settings).delete(Bucket.BLOBS, [_CLAIM])
