"""Detects the framework of a model from excerpts of its files."""

from __future__ import annotations

import threading
from collections.abc import Collection, Mapping
from itertools import islice
from typing import Any

from polyshare.errors import Invalid, Unavailable
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.files import MAIN, WORK, file_rows
from polyshare.registry.context import Ports
from polyshare.registry.operations.uploads.stored_files import StoredFiles
from polyshare.runner.jobs import laid_over
from polyshare.runner.translation import ReadExcerpt, excerpt_folder, find_model_isolated

_MAX_LISTED = 100_000
_WAIT_SECONDS = 20
_searches = threading.Semaphore(2)  # their excerpts take half of a function's /tmp


def detect(sizes: Mapping[str, int], read: ReadExcerpt, file: str | None = None) -> str | None:
    """The framework of the model among some files; None if it is unclear. Raises Invalid if `file` is no model."""
    if not _searches.acquire(timeout=_WAIT_SECONDS):
        raise Unavailable("the registry is busy with the files of other models: repeat the request")
    try:
        with excerpt_folder(sizes, read, file) as folder:
            return find_model_isolated(folder, file).framework
    except Invalid:
        if file:
            raise
        return None
    finally:
        _searches.release()


def detect_stored(
    ports: Ports, model: Asset, file: str | None, signature: Mapping[str, Any] = {}, work: Collection[str] = ()
) -> str | None:
    """Like `detect`, for a registered model. `signature` is that of the request, and `work` has further files."""
    with ports.catalogue.reading() as connection:
        rows = *file_rows(connection, model.id, MAIN), *file_rows(connection, model.id, [WORK], work)
    stored = StoredFiles.of_rows(rows)
    listed = {found.path: found for found in islice(stored.each(ports), _MAX_LISTED)}

    def read(path: str, offset: int, length: int) -> bytes:
        return stored.read(ports, listed[path], length, offset)

    sizes = {path: found.size for path, found in listed.items()}
    return detect(*laid_over(signature, sizes, read), file or signature.get("model") or None)
