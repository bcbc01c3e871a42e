"""Blobs that were announced or sent, but belong to no registered asset yet."""

from __future__ import annotations

from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass

import sqlalchemy as sa

from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Action, State
from polyshare.errors import NotFound
from polyshare.registry.catalogue.jobs import UNFINISHED, IngestFiles
from polyshare.registry.catalogue.tables import assets, files, jobs, multiparts, uploads
from polyshare.registry.context import Ports
from polyshare.registry.operations.uploads.blobs import key_of, prefix
from polyshare.registry.ports import Bucket

_IS_OPEN, _UPLOADING = ~uploads.c.closed, assets.c.state == State.UPLOADING
_LFS = "/lfs-"  # in the key of a file from a Hugging Face client; its size follows
_FROM_HUB = (
    sa.select(assets.c.id, assets.c.organisation, multiparts.c.key)
    .join(multiparts, multiparts.c.upload == assets.c.id)
    .where(multiparts.c.key.contains(_LFS), ~sa.exists().where(files.c.key == multiparts.c.key))
)


@dataclass(frozen=True, slots=True)
class OpenUpload:
    """The sizes of an asset's new blobs, by their keys."""

    asset: str
    organisation: str
    blobs: dict[str, int]

    @property
    def size(self) -> int:
        return sum(self.blobs.values())


def open_uploads(connection: sa.Connection, organisation: str | None = None) -> list[OpenUpload]:
    """The unfinished uploads and ingests of one organisation, or of all."""
    scope = sa.true() if organisation is None else assets.c.organisation == organisation
    blobs: defaultdict[tuple[str, str], dict[str, int]] = defaultdict(dict)

    declared = sa.select(uploads).join(assets, assets.c.id == uploads.c.id).where(_IS_OPEN, _UPLOADING, scope)
    for upload in connection.execute(declared):
        own = prefix(upload.organisation, upload.id)
        for file in upload.files:
            sha256 = file["digest"].removeprefix("sha256:")
            key = upload.reused.get(file["path"])
            key = key or key_of(upload.organisation, upload.id, file["path"], file["size"], sha256)
            if key.startswith(own):
                blobs[upload.id, upload.organisation][key] = file["size"]

    ingests = sa.select(assets.c.id, assets.c.organisation, jobs.c.inbox).join(jobs, jobs.c.asset == assets.c.id)
    ingests = ingests.where(jobs.c.state.in_(UNFINISHED), jobs.c.action == Action.INGEST, _UPLOADING, scope)
    for ingest in connection.execute(ingests):
        listed = decoding.convert(ingest.inbox, IngestFiles)
        blobs[ingest.id, ingest.organisation][listed.key] = listed.size - listed.unchanged_size

    is_open = multiparts.c.upload.in_(sa.select(uploads.c.id).where(_IS_OPEN))
    for sent in connection.execute(_FROM_HUB.where(is_open, _UPLOADING, scope)):
        blobs[sent.id, sent.organisation][sent.key] = _size_of(sent.key)

    return [OpenUpload(asset, owner, sizes) for (asset, owner), sizes in blobs.items()]


def uncommitted(connection: sa.Connection, organisation: str) -> list[tuple[str, int]]:
    """The asset and size of each file that a Hugging Face client sent for a version, but left for a later commit."""
    is_past = assets.c.state.not_in((State.UPLOADING, State.FAILED))
    sent = _FROM_HUB.where(assets.c.organisation == organisation, is_past, multiparts.c.completed)
    return [(row.id, _size_of(row.key)) for row in connection.execute(sent)]


def outstanding_bytes(connection: sa.Connection, ports: Ports, upload: OpenUpload) -> int:
    """The bytes of an upload that have not reached the store yet."""
    store = ports.store()
    arrived = sum(item.size for item in store.list(Bucket.BLOBS, prefix(upload.organisation, upload.asset)))
    unfinished = sa.select(multiparts).where(multiparts.c.upload == upload.asset, ~multiparts.c.completed)
    for row in connection.execute(unfinished).all():
        with suppress(NotFound):  # completed or aborted meanwhile
            arrived += sum(store.list_parts(Bucket.BLOBS, row.key, row.multipart).values())
    return max(upload.size - arrived, 0)


def _size_of(key: str) -> int:
    return int(key.rpartition(_LFS)[2].partition("-")[0])
