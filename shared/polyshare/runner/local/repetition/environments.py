"""Fetches the files of a job's environment from the registry, if no release that this client knows has them."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from polyshare.core.api import Definitions
from polyshare.errors import NotFound, Unavailable
from polyshare.runner.sandbox import environment, sources

_UNTRUSTED = "untrusted"  # a folder of the cache, from which nothing is installed


def provide(stored: Callable[[], Definitions], reference: str, cache: Path, *, trusted: bool) -> None:
    """Put the environment's files in the cache, if only the registry has them. Raises Mismatch or Unavailable.

    Its lock can name any package, and installing that can run code outside the sandbox. So the user must agree.
    """
    if (
        reference.startswith("oci:")
        or environment.is_installed(reference, cache)
        or sources.find_definition(cache, reference)
    ):
        return
    try:
        files = stored().environments[reference]
    except (NotFound, KeyError):  # the installation says where else to find it
        return
    if trusted:
        sources.keep(cache, reference, files)
        return
    folder = sources.keep(cache / _UNTRUSTED, reference, files)
    raise Unavailable(
        f"{reference} is of no release that this client knows, and installing it can run its packages' code on this "
        f"machine. Upgrade polyshare; or read its files in {folder}, and then pass --trust-environment"
    )
