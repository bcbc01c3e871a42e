"""Chooses the sandbox that an environment needs."""

from __future__ import annotations

import os
from collections.abc import Callable

from polyshare.errors import Unavailable
from polyshare.runner.sandbox.isolation import bubblewrap, container
from polyshare.runner.sandbox.isolation.probe import try_out
from polyshare.runner.sandbox.isolation.process import PlainProcess
from polyshare.runner.sandbox.run import Overloaded, Sandbox

TRUST_ALL = "POLYSHARE_TRUST_ALL_CODE"
NEEDS_ISOLATION = f"other people's code needs full isolation, or {TRUST_ALL}=1"


def choose_sandbox(reference: str, owner: str = "none", *, trusted: bool = False) -> Sandbox:
    """A working sandbox for an environment (`uv:…` or `oci:…`); `owner` labels its containers.

    Where bubblewrap is refused, a container engine runs `uv:` environments too. Without an engine, `trusted` code runs
    as a plain process: polyshare's own programs, and those of the machine's user.
    Raises errors.Unavailable with the reason and the commands that fix it; Overloaded if it may work later.
    """
    if reference.startswith("oci:"):
        return container.probe_engine(owner)
    try:
        return bubblewrap.probe()
    except Overloaded:
        raise
    except Unavailable as error:
        refusal = error
    if engine := _working(lambda: container.probe_engine(owner)):
        return engine
    if not trusted and not trusts_all():
        raise Unavailable(f"{NEEDS_ISOLATION}: {refusal.message}")
    if process := _working(PlainProcess):
        return process
    raise refusal


def trusts_all() -> bool:
    """Whether the machine's user lets other people's code run without namespaces too."""
    return os.environ.get(TRUST_ALL) == "1"


def _working(make: Callable[[], Sandbox]) -> Sandbox | None:
    try:
        sandbox = make()
        try_out(sandbox)
    except Overloaded:
        raise
    except Unavailable:
        return None
    return sandbox
