"""Resolving the environment of a registration."""

from __future__ import annotations

import functools

import sqlalchemy as sa

from polyshare.core.api import Environment
from polyshare.core.domain.assets import Caller
from polyshare.core.transport.destinations import Destinations
from polyshare.errors import Conflict, NotFound
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.settings import Settings

_REGISTRY_SECONDS = 5.0


def pin(ports: Ports, caller: Caller, image: str) -> str:
    """Resolve an image to a pinned environment, see `runner.sandbox.resolve_environment`.

    The environments of earlier releases remain valid, because `like` names the one of a stored training by its digest.
    So does any other that an asset or a reservation of the caller's organisations uses.
    """
    # This file imports the sandbox late because it loads httpx, which slows the start of a function.
    from polyshare.runner.sandbox import releases_with

    try:
        return pin_current(ports, image)
    except NotFound:
        if "@sha256:" in image and _is_used(ports, caller, image):
            return image
        if not releases_with(image):
            raise
    check_published(ports.settings, image)
    return image


def _is_used(ports: Ports, caller: Caller, image: str) -> bool:
    known = assets.c.request["environment"], assets.c.request["details"]["image"]  # of a job, of a reservation
    used = sa.select(assets.c.id).where(
        assets.c.organisation.in_(caller.organisations), sa.or_(*(name.as_string() == image for name in known))
    )
    with ports.catalogue.reading() as connection:
        return connection.execute(used.limit(1)).first() is not None


def pin_current(ports: Ports, image: str) -> str:
    """As `pin`, without the environments of earlier releases. Raises Invalid for a registry that is not permitted."""
    from polyshare.runner.sandbox import check_pull, resolve_environment

    if ports.settings.image_registries is None:
        check_pull(image, ports.settings.registries, Destinations("public", ports.resolve))
    pinned = resolve_environment(image, ports.settings.image_registries)
    check_published(ports.settings, pinned)
    return pinned


def check_published(settings: Settings, pinned: str) -> None:
    """Raises Conflict, with the command that adds it, if the cluster has no image of a `uv:` environment."""
    if settings.runner == "argo" and settings.runner_images and pinned.startswith("uv:"):
        _check_image(pinned, settings.runner_images, settings.registries)


@functools.cache  # only successes are cached, so a missing image is looked up again
def _check_image(pinned: str, prefix: str, registries: str) -> None:
    from polyshare.runner.jobs import EnvironmentImage
    from polyshare.runner.sandbox import is_missing

    image = EnvironmentImage.of(pinned, prefix)
    if is_missing(str(image), registries.split(","), _REGISTRY_SECONDS):
        raise Conflict(f"this cluster has no image of uv:{image.name}: {image.how_to_add()}")


def describe(image: str) -> Environment:
    """Describe an environment as it is on this platform. Raises Invalid or NotFound.

    Jobs have the platform of the functions: the same machine, or the same base image.
    """
    from polyshare.runner.jobs import describe_here

    return describe_here(image)
