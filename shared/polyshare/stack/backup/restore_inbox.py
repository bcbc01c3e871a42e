"""Restores the inbox, so that the registry ingests no dataset a second time, and no dataset that was incomplete.

The inbox is the bucket whose uploads become datasets. A *marker* (dataset.json or _SUCCESS) says that the upload of a
folder is complete.

A store gives restored objects new times and ETags, and the inbox depends on both.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from polyshare.registry.operations import MARKER, SINCE, SUCCESS, RestoredDrop, sources
from polyshare.registry.ports import Bucket, Store
from polyshare.registry.store import StoreInbox
from polyshare.stack.backup.folder import Backup
from polyshare.stack.backup.restore_objects import put_all

_STORE_TICK = 1.0  # a store counts whole seconds


def restore_inbox(store: Store, backup: Backup, pause: Callable[[float], None]) -> list[RestoredDrop]:
    """Put the objects back in the order of their times, which decides if a folder is complete.

    Returns the complete datasets. The object SINCE is left out. Its time decides from when single files and _SUCCESS
    count, and the registry writes it anew. All restored objects are then older, so none starts a dataset that it did
    not start before.
    """
    times = {key: copy.modified for key, copy in backup.index.objects[Bucket.INBOX].items() if key != SINCE}
    markers = _newest_markers(times)
    after_markers = _newer_than_their_marker(times, markers)
    before_markers = times.keys() - markers - after_markers

    put_all(store, backup, Bucket.INBOX, before_markers)
    if markers:
        pause(_STORE_TICK)
        put_all(store, backup, Bucket.INBOX, markers)
    complete = ((marker, objects) for marker, objects in sources(StoreInbox(store)) if marker)
    drops = [RestoredDrop(objects.identity(marker), times[marker.key]) for marker, objects in complete]
    if after_markers:
        pause(_STORE_TICK)
        put_all(store, backup, Bucket.INBOX, after_markers)
    return drops


def _newest_markers(times: Mapping[str, float]) -> set[str]:
    """The key of the newest marker in each folder that has one."""
    newest = {}
    for key in sorted(times, key=times.__getitem__):
        folder = _folder_of(key)
        if key in (folder + MARKER, folder + SUCCESS):
            newest[folder] = key
    return set(newest.values())


def _newer_than_their_marker(times: Mapping[str, float], markers: set[str]) -> set[str]:
    """The objects that wait for the next marker of their folder."""
    completed = {_folder_of(marker): times[marker] for marker in markers}
    return {key for key, time in times.items() if time > completed.get(_folder_of(key), time)}


def _folder_of(key: str) -> str:
    """`organisation/name/`, for an object of the inbox in such a folder."""
    return "/".join(key.split("/")[:2]) + "/"
