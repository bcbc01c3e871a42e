"""The kinds of function. A function passes each request or event to its handler.

`page`, `huggingface` and `mlaas` define further kinds in their own folders.
"""

from polyshare.registry.web.function.api import ApiFunction
from polyshare.registry.web.function.core import Function
from polyshare.registry.web.function.events import EventFunction, TimerFunction

__all__ = ["ApiFunction", "EventFunction", "Function", "TimerFunction"]
