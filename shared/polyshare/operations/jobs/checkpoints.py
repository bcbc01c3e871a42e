"""The checkpoints of lost attempts. Their list is an object beside them, and is deleted with the attempt's upload."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any

import msgspec

from polyshare.context import Ports
from polyshare.domain import decoding
from polyshare.domain.manifest import Entry
from polyshare.errors import NotFound
from polyshare.operations.uploads.blobs import Stored, prefix
from polyshare.ports import Bucket


def write_list(ports: Ports, organisation: str, upload: str, checkpoints: Sequence[Stored]) -> None:
    """Note the stored checkpoints of an attempt."""
    listed = [(item.entry.to_json(), item.key) for item in checkpoints]
    ports.store().put(Bucket.BLOBS, _key(organisation, upload), msgspec.json.encode(listed))
    ports.store().flush(Bucket.BLOBS)


def newest(ports: Ports, organisation: str, uploads: Sequence[str]) -> list[Stored]:
    """The checkpoints of the last of these attempts that has any."""
    for upload in reversed(uploads):
        with suppress(NotFound):
            data = ports.store().get(Bucket.BLOBS, _key(organisation, upload))
            listed = decoding.decode(data, list[tuple[dict[str, Any], str]])
            return [Stored(Entry.from_json(entry), key) for entry, key in listed]
    return []


def _key(organisation: str, upload: str) -> str:
    return f"{prefix(organisation, upload)}checkpoints.json"
