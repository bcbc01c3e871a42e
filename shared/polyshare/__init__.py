"""polyshare: a registry of machine-learning datasets and models that anyone can verify without trusting the server.

`Client` is the SDK, and `load` returns a verified model that predicts.
Everything they raise on purpose is a `PolyshareError`; its subclasses are here too.
"""

from importlib import import_module
from typing import TYPE_CHECKING

from polyshare.errors import (
    Conflict,
    Erased,
    Forbidden,
    Invalid,
    Misconfigured,
    Mismatch,
    NotFound,
    PolyshareError,
    TooLarge,
    Unauthenticated,
    Unavailable,
    Undecided,
)

if TYPE_CHECKING:
    from polyshare.client import AsyncClient, Client
    from polyshare.client.serving import Model, load

__all__ = [
    "AsyncClient",
    "Client",
    "Conflict",
    "Erased",
    "Forbidden",
    "Invalid",
    "Mismatch",
    "Misconfigured",
    "Model",
    "NotFound",
    "PolyshareError",
    "TooLarge",
    "Unauthenticated",
    "Unavailable",
    "Undecided",
    "load",
]
_MODULES = {
    "Client": "client",
    "AsyncClient": "client",
    "Model": "client.serving",
    "load": "client.serving",
}


def __getattr__(name: str) -> object:
    """Import the clients lazily, so that functions start faster."""
    if name not in _MODULES:
        raise AttributeError(f"module 'polyshare' has no attribute {name!r}")
    return getattr(import_module(f"polyshare.{_MODULES[name]}"), name)
