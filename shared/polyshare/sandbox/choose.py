"""Chooses the sandbox that an environment needs."""

from __future__ import annotations

from polyshare.errors import Unavailable
from polyshare.sandbox.isolation import bubblewrap, container
from polyshare.sandbox.isolation.trial import try_out
from polyshare.sandbox.run import Overloaded, Sandbox


def choose(reference: str, owner: str = "none") -> Sandbox:
    """A working sandbox for an environment (`uv:…` or `oci:…`); `owner` labels its containers.

    Where bubblewrap is refused, a container engine runs `uv:` environments too.
    Raises errors.Unavailable with the reason and the commands that fix it; Overloaded if it may work later.
    """
    if reference.startswith("oci:"):
        return container.probe(owner)
    try:
        return bubblewrap.probe()
    except Overloaded:
        raise
    except Unavailable as refusal:
        try:
            engine = container.probe(owner)
            try_out(engine)
        except Overloaded:
            raise
        except Unavailable:
            raise refusal from None
        return engine
