"""Resolving the environment of a registration."""

from __future__ import annotations

import platform

import sqlalchemy as sa

from polyshare.api import Environment
from polyshare.catalogue.tables import assets
from polyshare.context import Ports
from polyshare.domain.assets import Caller
from polyshare.errors import Invalid, NotFound
from polyshare.transport.destinations import Destinations


def pin(ports: Ports, caller: Caller, image: str) -> str:
    """Resolve an image to a pinned environment, see `sandbox.environment.resolve`.

    Environments of earlier releases remain valid if an asset or a reservation of the caller's organisations uses them.
    """
    try:
        return pin_current(ports, image)
    except NotFound:
        known = assets.c.request["environment"], assets.c.request["details"]["image"]  # of a job, of a reservation
        used = sa.select(assets.c.id).where(
            assets.c.organisation.in_(caller.organisations), sa.or_(*(name.as_string() == image for name in known))
        )
        with ports.catalogue.reading() as connection:
            if "@sha256:" not in image or connection.execute(used.limit(1)).first() is None:
                raise
        return image


def pin_current(ports: Ports, image: str) -> str:
    """As `pin`, without the environments of earlier releases. Raises Invalid for a registry that is not permitted."""
    from polyshare.sandbox.environment import check_pull, resolve

    if ports.settings.image_registries is None:
        check_pull(image, ports.settings.registries, Destinations("public", ports.resolve))
    return resolve(image, ports.settings.image_registries)


def describe(image: str) -> Environment:
    """Raises Invalid or NotFound. Jobs have the platform of the functions: the same machine, or the same base image."""
    from polyshare.sandbox.environment import omitted, versions

    if not image.startswith("uv:"):
        raise Invalid("only uv: environments take packages: set image to one, such as uv:sklearn")
    glibc = int((platform.libc_ver()[1] or "2.28").split(".")[1])
    known = max((minor for minor in (28, *range(31, 41)) if minor <= glibc), default=17)  # to uv
    target = f"{platform.machine()}-manylinux_2_{known}"
    return Environment(platform.python_version(), target, versions(image), omitted(image))
