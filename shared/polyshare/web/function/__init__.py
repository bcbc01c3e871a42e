"""The kinds of function. A function takes a request or an event to its handler.

`PageFunction` and `HubFunction` are with their handlers, in `web.pages` and `web.hub`.
"""

from polyshare.web.function.api import ApiFunction
from polyshare.web.function.basic_auth import BasicAuthFunction
from polyshare.web.function.core import Function
from polyshare.web.function.events import EventFunction, TimerFunction

__all__ = ["ApiFunction", "BasicAuthFunction", "EventFunction", "Function", "TimerFunction"]
