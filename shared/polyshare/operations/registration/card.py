"""Metadata from the README.md of an upload, whichever client sent it."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from itertools import takewhile

from polyshare.context import Ports
from polyshare.domain.card import CARD_NAMES, MAX_CARD_BYTES, Card
from polyshare.domain.manifest import LIST, pack_path
from polyshare.errors import NotFound
from polyshare.operations.uploads.blobs import Stored, opened_list
from polyshare.ports import Bucket

_LARGEST_LIST = 8 * 1024 * 1024  # bytes that a request can search: about 150,000 files


def uploaded_card(ports: Ports, stored: Sequence[Stored]) -> Card:
    """The card among checked files; an empty one if there is none."""
    with suppress(NotFound):  # erased meanwhile, which `freeze` reports
        key, offset, size = _place(ports, stored)
        if size:
            return Card.read(ports.store().get_range(Bucket.BLOBS, key, offset, min(size, MAX_CARD_BYTES)))
    return Card("")


def _place(ports: Ports, stored: Sequence[Stored]) -> tuple[str, int, int]:
    """The card's blob, its offset there and its size."""
    blobs = {item.entry.path: item for item in stored}
    for name in CARD_NAMES:
        if name in blobs:
            return blobs[name].key, 0, blobs[name].entry.size
    if LIST in blobs and blobs[LIST].entry.size <= _LARGEST_LIST:
        last = max(CARD_NAMES)
        with opened_list(ports, blobs[LIST].key) as listing:
            for file in takewhile(lambda one: one.path <= last, listing):
                if file.path in CARD_NAMES and file.pack is not None:
                    return blobs[pack_path(file.pack)].key, file.offset, file.size
    return "", 0, 0
