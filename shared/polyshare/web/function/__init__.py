"""Takes a request or an event to its handler."""

from polyshare.web.function.core import Function

__all__ = ["Function"]
