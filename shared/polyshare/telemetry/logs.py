"""Logs on standard output: one JSON object per line on a platform, plain text on a terminal.

Lines have the context of the event (function, trace, asset, job) and its duration. They never contain headers, query
strings, bodies or signed URLs. Credentials in messages of libraries are masked.
"""

from __future__ import annotations

import json
import logging
import re
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from datetime import UTC, datetime
from types import MappingProxyType

from opentelemetry.trace import get_current_span

_SECRETS = re.compile(
    r"(?P<before>\b(?:bearer|basic)\s+|[?&]x-amz-(?:signature|credential|security-token)=|\b(?:password|token|secret)=|"
    r"://[^/\s:@]*:(?!\d{1,5}(?:[/\s]|$)))(?P<secret>[^\s&'\"@]+)",  # a password, but not a port
    re.IGNORECASE,
)
_about: ContextVar[Mapping[str, str]] = ContextVar("about", default=MappingProxyType({}))


@contextmanager
def about(**names: str) -> Iterator[None]:
    """Add fields such as function, asset, job and event to all log lines inside."""
    token = _about.set({**_about.get(), **{name: value for name, value in names.items() if value}})
    try:
        yield
    finally:
        _about.reset(token)


def add(**names: str) -> None:
    """Add fields to the following log lines, until `about` ends."""
    _about.set({**_about.get(), **names})


def current() -> Mapping[str, str]:
    """The current fields."""
    return _about.get()


def configure(*, as_json: bool) -> None:
    """Log to standard output. Libraries log only warnings, because httpx logs URLs."""
    handler = logging.StreamHandler(sys.stdout)
    handler.setFormatter(Json() if as_json else Plain("%(asctime)s %(levelname)s %(message)s"))
    root = logging.getLogger()
    root.handlers[:] = [handler]
    root.setLevel(logging.WARNING)
    logging.getLogger("polyshare").setLevel(logging.INFO)


class Plain(logging.Formatter):
    """Plain text with fields."""

    def format(self, record: logging.LogRecord) -> str:
        fields = " ".join(f"{name}={value}" for name, value in getattr(record, "fields", {}).items())
        return without_secrets(f"{super().format(record)} {fields}".rstrip())


class Json(logging.Formatter):
    """One JSON object per line, with the fields of `extra={"fields": {…}}`."""

    def format(self, record: logging.LogRecord) -> str:
        trace = get_current_span().get_span_context()
        line: dict[str, object] = {
            "time": datetime.fromtimestamp(record.created, UTC).isoformat(timespec="milliseconds"),
            "severity": record.levelname,
            "message": record.getMessage(),
            **_about.get(),
            **getattr(record, "fields", {}),
        }
        if trace.is_valid:
            line |= {"trace_id": f"{trace.trace_id:032x}", "span_id": f"{trace.span_id:016x}"}
        if record.name != "polyshare":
            line["logger"] = record.name
        if record.exc_info:
            line["error"] = self.formatException(record.exc_info)
        return json.dumps({name: _clean(value) for name, value in line.items()}, ensure_ascii=False, default=str)


def without_secrets(text: str) -> str:
    """Mask credentials in a text."""
    return _SECRETS.sub(lambda match: match["before"] + "***", text)


def _clean(value: object) -> object:
    return without_secrets(value) if isinstance(value, str) else value
