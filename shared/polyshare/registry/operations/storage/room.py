"""Refuses uploads that exceed their organisation's quota, or the free disk of the registry's own SeaweedFS.

The refusal is a TooLarge, because all clients repeat a request that is answered with Unavailable.
"""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.domain.sizes import show_bytes
from polyshare.errors import TooLarge
from polyshare.registry.catalogue.locks import lock
from polyshare.registry.catalogue.tables import assets, files
from polyshare.registry.context import Ports
from polyshare.registry.operations.storage.open_uploads import open_uploads, outstanding_bytes, uncommitted

_SMALL = 1024 * 1024  # bytes; such an upload isn't compared with the open ones, which would slow it down
_MAKE_ROOM = "see polyshare usage, then prune or erase old versions, cancel abandoned uploads, or ask the operator"


class DiskFull(TooLarge):
    """The upload does not fit on the store's disk at the moment."""


def check_room(ports: Ports, organisation: str, size: int, *, stored: int = 0) -> None:
    """Raises TooLarge unless `size` more bytes fit the quota and the disk, besides the open uploads.

    `stored` of these bytes are in the store already.
    """
    if not size:
        return
    with ports.catalogue.reading() as connection:
        if (quota := ports.settings.quota_of(organisation)) is not None:
            uploading = sum(one.size for one in open_uploads(connection, organisation))
            _check_quota(organisation, quota, size, stored_bytes(connection, organisation), uploading)
        check_disk(connection, ports, size - stored)


def check_declared(connection: sa.Connection, ports: Ports, organisation: str, asset: str, *, trains: bool) -> None:
    """Raises TooLarge unless an upload that this transaction has opened fits its organisation's quota.

    The size of a training's result is not known yet, and the result is never refused. So a training needs some room.
    """
    quota = ports.settings.quota_of(organisation)
    if quota is None:
        return
    lock(connection, f"quota {organisation}")
    sizes = {one.asset: one.size for one in open_uploads(connection, organisation)}
    size = sizes.pop(asset, 0)
    if not size and not trains:
        return
    stored, uploading = stored_bytes(connection, organisation), sum(sizes.values())
    if trains and stored + uploading >= quota:
        raise TooLarge(f"there is no room for a training's result: {_figures(organisation, quota, stored, uploading)}")
    _check_quota(organisation, quota, size, stored, uploading)


def check_disk(connection: sa.Connection, ports: Ports, size: int) -> None:
    """Raises DiskFull unless the store's disk has room for `size` bytes, besides the rest of the open uploads."""
    free = ports.free_bytes() if size else None
    if free is None:
        return
    if not free:
        raise DiskFull(f"the registry's disk is full: {_MAKE_ROOM} for more disk space")
    others = open_uploads(connection) if size > _SMALL else []
    if size + sum(one.size for one in others) <= free:
        return
    promised = sum(outstanding_bytes(connection, ports, one) for one in others)  # slower, since it asks the store
    if size + promised > free:
        figures = f"the registry's disk has {show_bytes(free)} free"
        if promised:
            figures += f", and open uploads need {show_bytes(promised)}"
        raise DiskFull(f"an upload of {show_bytes(size)} does not fit: {figures}; {_MAKE_ROOM} for more disk space")


def stored_bytes(connection: sa.Connection, organisation: str) -> int:
    """The size of the blobs of an organisation's assets. A blob counts once, however many assets have it."""
    owned = sa.select(files.c.key, files.c.size).join(assets, assets.c.id == files.c.asset)
    blobs = owned.where(assets.c.organisation == organisation).distinct().subquery()
    registered = int(connection.scalar(sa.select(sa.func.sum(blobs.c.size))) or 0)
    return registered + sum(size for _, size in uncommitted(connection, organisation))


def _check_quota(organisation: str, quota: int, size: int, stored: int, uploading: int) -> None:
    if stored + uploading + size > quota:
        figures = _figures(organisation, quota, stored, uploading)
        raise TooLarge(f"an upload of {show_bytes(size)} does not fit: {figures}")


def _figures(organisation: str, quota: int, stored: int, uploading: int) -> str:
    figures = f"{organisation} stores {show_bytes(stored)} of its quota of {show_bytes(quota)}"
    if uploading:
        figures += f", and its open uploads need {show_bytes(uploading)}"
    return f"{figures}; {_MAKE_ROOM} for a higher quota"
