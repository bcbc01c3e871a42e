"""The kinds of function. A function takes a request or an event to its handler.

The page and the integrations have further kinds in their own folders.
"""

from polyshare.registry.web.function.api import ApiFunction
from polyshare.registry.web.function.core import Function
from polyshare.registry.web.function.events import EventFunction, TimerFunction

__all__ = ["ApiFunction", "EventFunction", "Function", "TimerFunction"]
