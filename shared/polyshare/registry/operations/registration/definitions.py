"""Keeps the definition of each `uv:` environment that a record names, so that anybody can repeat the job.

A definition is the set of files from which an environment is built. It is stored in the journal's bucket when an asset
is registered, so backups contain it, and a rebuild leaves it alone. The installed package also *ships* the definitions
of its own release and of earlier ones.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

import msgspec
import sqlalchemy as sa

from polyshare.core.api import Definitions
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Caller
from polyshare.errors import NotFound
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import find
from polyshare.registry.ports import Bucket

_FIELDS = ("environment", "gate", "scorer_environment")  # of a job's request


def keep(ports: Ports, asset: Asset) -> None:
    """Store the definitions that an asset's job needs. The caller flushes the bucket."""
    for reference in _named_by(asset):
        if not _is_stored(ports, reference) and (files := _shipped(reference)):
            _store(ports, reference, files)


def keep_environments_from(ports: Ports, cache: Path) -> None:
    """Store the definitions that a record names, and that only a runner's cache has.

    The embedded stack calls this when it starts. It concerns only *unreleased* environments, which no published release
    contains: the package keeps shipping the definitions of the released ones.
    """
    from polyshare.runner.sandbox import (
        find_definition,
        has_unreleased,
        read_definition,
        releases_with,
    )

    if not has_unreleased(cache):  # saves a search of all records
        return
    for reference in environments_in_use(ports):
        if _is_stored(ports, reference) or releases_with(reference) or _shipped(reference):
            continue
        if folder := find_definition(cache, reference):
            _store(ports, reference, read_definition(folder))
            ports.store().flush(Bucket.JOURNAL)


def environments_in_use(ports: Ports) -> list[str]:
    """The pinned `uv:` environments that any record names."""
    references = [assets.c.request[field].as_string() for field in _FIELDS]
    query = sa.union(*(sa.select(reference).where(reference.like("uv:%@sha256:%")) for reference in references))
    with ports.catalogue.reading() as connection:
        return list(connection.scalars(query))


def definitions(ports: Ports, caller: Caller, reference: str) -> Definitions:
    """The definitions of an asset's environments, as far as the registry has them. Raises NotFound."""
    with ports.catalogue.reading() as connection:
        asset = find(connection, caller, reference, ports.clock.now())
    found = {name: _stored(ports, name) or _shipped(name) for name in _named_by(asset)}
    return Definitions({name: dict(files) for name, files in found.items() if files})


def _named_by(asset: Asset) -> list[str]:
    request: Mapping[str, object] = asset.job_request or {}
    references = (str(request.get(field)) for field in _FIELDS)
    return [reference for reference in references if reference.startswith("uv:")]


def _shipped(reference: str) -> Mapping[str, str] | None:
    """The files of the definition, if the installed package contains it."""
    from polyshare.runner.sandbox import (  # late: only assets with jobs need it
        shipped_definition,
    )

    return shipped_definition(reference)


def _is_stored(ports: Ports, reference: str) -> bool:
    return ports.store().head(Bucket.JOURNAL, _key(reference)) is not None


def _stored(ports: Ports, reference: str) -> Mapping[str, str] | None:
    with suppress(NotFound):
        return decoding.decode(ports.store().get(Bucket.JOURNAL, _key(reference)), dict[str, str])
    return None


def _store(ports: Ports, reference: str, files: Mapping[str, str]) -> None:
    ports.store().put(Bucket.JOURNAL, _key(reference), msgspec.json.encode(files), if_absent=True)


def _key(reference: str) -> str:
    return f"environments/{reference.rpartition(':')[2]}"
