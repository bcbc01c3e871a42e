"""Metadata from the README.md of an upload, whichever client sent it."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from polyshare.core.domain.card import CARD_NAMES, MAX_CARD_BYTES, Card
from polyshare.core.domain.manifest import LIST
from polyshare.errors import NotFound
from polyshare.registry.context import Ports
from polyshare.registry.operations.uploads.blobs import Stored
from polyshare.registry.operations.uploads.stored_files import StoredFiles

_LARGEST_LIST = 8 * 1024 * 1024  # bytes that a request can search: about 150,000 files


def uploaded_card(ports: Ports, stored: Sequence[Stored]) -> Card:
    """The model or dataset card among an upload's checked files; an empty card if there is none."""
    files = StoredFiles.of_upload(stored)
    has_long_list = LIST in files.blobs and files.blobs[LIST].size > _LARGEST_LIST
    with suppress(NotFound):  # erased meanwhile, which `freeze` reports
        found = files.blobs if has_long_list else files.find(ports, CARD_NAMES)
        for name in CARD_NAMES:
            if name in found:
                return Card.read(files.read(ports, found[name], MAX_CARD_BYTES))
    return Card("")
