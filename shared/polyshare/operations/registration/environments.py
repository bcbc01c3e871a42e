"""Resolving the environment of a registration."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.catalogue.tables import assets
from polyshare.context import Ports
from polyshare.domain.assets import Caller
from polyshare.errors import NotFound


def pin(ports: Ports, caller: Caller, image: str) -> str:
    """Resolve an image to a pinned environment, see `sandbox.environment.resolve`.

    Environments of earlier releases remain valid if an asset or a reservation of the caller's organisations uses them.
    """
    from polyshare.sandbox.environment import resolve

    try:
        return resolve(image, ports.settings.image_registries)
    except NotFound:
        known = assets.c.request["environment"], assets.c.request["details"]["image"]  # of a job, of a reservation
        used = sa.select(assets.c.id).where(
            assets.c.organisation.in_(caller.organisations), sa.or_(*(name.as_string() == image for name in known))
        )
        with ports.catalogue.reading() as connection:
            if "@sha256:" not in image or connection.execute(used.limit(1)).first() is None:
                raise
        return image
