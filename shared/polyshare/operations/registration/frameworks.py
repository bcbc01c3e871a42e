"""Detects the framework of a model from excerpts of its files."""

from __future__ import annotations

import threading
from collections.abc import Collection, Mapping
from itertools import islice
from typing import Any

import sqlalchemy as sa

from polyshare.catalogue.assets import Asset
from polyshare.catalogue.files import WORK
from polyshare.catalogue.tables import files
from polyshare.context import Ports
from polyshare.domain.assets import Kind
from polyshare.domain.manifest import LIST, pack_path
from polyshare.errors import Invalid, Unavailable
from polyshare.jobs import requested_signature
from polyshare.operations.uploads.blobs import opened_list
from polyshare.ports import Bucket
from polyshare.translation import excerpts, isolated_find

_MAX_LISTED = 100_000
_WAIT_SECONDS = 20
_searches = threading.Semaphore(2)  # their excerpts take half of a function's /tmp


def detect(sizes: Mapping[str, int], read: excerpts.Read, file: str | None = None) -> str | None:
    """The framework of the model among some files; None if it is unclear. Raises Invalid if `file` is no model."""
    if not _searches.acquire(timeout=_WAIT_SECONDS):
        raise Unavailable("the registry is busy with the files of other models: repeat the request")
    try:
        with excerpts.folder(sizes, read, file) as folder:
            return isolated_find.find(folder, file).framework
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
    part = "result" if model.kind == Kind.MODEL else "content"
    is_listed = (files.c.part == part) | ((files.c.part == WORK) & files.c.path.in_(list(work)))
    with ports.catalogue.reading() as connection:
        rows = connection.execute(sa.select(files).where(files.c.asset == model.id, is_listed))
        places = {row.path: (row.key, 0, row.size) for row in rows}
    if LIST in places:
        with opened_list(ports, places[LIST][0]) as listing:
            places = {
                one.path: (places[one.path if one.pack is None else pack_path(one.pack)][0], one.offset, one.size)
                for one in islice(listing, _MAX_LISTED)
            }

    def read(path: str, offset: int, length: int) -> bytes:
        key, start, _ = places[path]
        return ports.store().get_range(Bucket.BLOBS, key, start + offset, length)

    sizes = {path: size for path, (_, _, size) in places.items()}
    return detect(*requested_signature.laid_over(signature, sizes, read), file or signature.get("model") or None)
