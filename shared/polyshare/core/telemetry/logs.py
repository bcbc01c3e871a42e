"""Logs on standard output: one JSON object per line on a platform, plain text on a terminal.

Lines have the context of the event (function, trace, asset, job) and its duration. They never contain headers, query
strings, bodies or signed URLs. Credentials in messages of libraries are masked.
"""

from __future__ import annotations

import logging
import re
import sys
import traceback
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from datetime import UTC, datetime
from functools import lru_cache
from types import MappingProxyType
from typing import TextIO

import msgspec
from opentelemetry.trace import SpanContext, get_current_span

from polyshare.errors import printable

# The meaning of each field of a JSON line. `make generate` lists them in docs/reference/telemetry.md.
FIELDS: Mapping[str, str] = {
    "time": "the time in UTC, as in RFC 3339",
    "severity": "`INFO`, `WARNING`, `ERROR` or `CRITICAL`",
    "message": "the text; for a request, its method and route",
    "function": "the function's name, or `serve`",
    "trace_id": "the trace, which a request shares with its events, ledger writes and jobs",
    "span_id": "the span within that trace",
    "status": "the HTTP status of a request or an event",
    "seconds": "the duration of a request or an event",
    "problem": "the reason for a refused request",
    "error": "the traceback of an unexpected error",
    "logger": "the library that wrote the line, if polyshare didn't",
    "asset": "the asset's UUID, or the reference in the request's path",
    "contract": "the address of a contract",
    "event": "the id of an event",
    "job": "the id of a job",
    "action": "the type of a submitted job",
    "attempt": "the number of a submitted job's attempt",
    "transaction": "the hash of a transaction on the ledger",
    "records": "the number of records in that transaction",
    "model": "the version that answered a request of `polyshare serve`",
    "far_values": "the number of that request's values far outside the training's bounds, by column",
}
_SECRETS = re.compile(
    r"(?P<before>\b(?:bearer|basic)\s+|[?&]x-amz-(?:signature|credential|security-token)=|\b(?:password|token|secret)=|"
    r"://[^/\s:@]*:(?!\d{1,5}(?:[/\s]|$)))(?P<secret>[^\s&'\"@]+)",  # a password, but not a port
    re.IGNORECASE,
)
_about: ContextVar[Mapping[str, str]] = ContextVar("about", default=MappingProxyType({}))
_encoder = msgspec.json.Encoder(enc_hook=str)
_log = logging.getLogger("polyshare")


class LogEntry(msgspec.Struct):
    """The content of a log line."""

    created: float  # in Unix seconds
    message: str
    fields: Mapping[str, object]
    span: SpanContext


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


def write(entries: Iterable[LogEntry]) -> None:
    """Log frequent lines, such as those of requests, with the severity INFO.

    JSON for standard output bypasses the records of `logging`, which take as long as a small prediction.
    """
    if not _log.isEnabledFor(logging.INFO):
        return
    match _log.handlers + _log.root.handlers:
        case [_JsonOutput() as output]:
            output.write(b"\n".join([_as_json("INFO", entry) for entry in entries]).decode())
        case _:
            for entry in entries:
                _log.info(entry.message, extra={"fields": entry.fields, "span": entry.span})


def configure(*, as_json: bool) -> None:
    """Log to standard output. Libraries log only warnings, because httpx logs URLs."""
    handler = _JsonOutput(sys.stdout) if as_json else logging.StreamHandler(sys.stdout)
    handler.setFormatter(Json() if as_json else Plain("%(asctime)s %(levelname)s %(message)s"))
    root = logging.getLogger()
    root.handlers[:] = [handler]
    root.setLevel(logging.WARNING)
    _log.setLevel(logging.INFO)


def is_configured() -> bool:
    """Whether `configure`, or a program that embeds a function, has set up the log."""
    return logging.getLogger().hasHandlers()


class Plain(logging.Formatter):
    """One line of plain text with fields, in which control characters are escaped. A traceback follows, indented."""

    def format(self, record: logging.LogRecord) -> str:
        fields = " ".join(f"{name}={value}" for name, value in getattr(record, "fields", {}).items())
        record.message, record.asctime = record.getMessage(), self.formatTime(record)
        lines = [f"{self.formatMessage(record)} {fields}".rstrip()]
        if record.exc_info and record.exc_info[1] is not None:
            lines += [f"  {line}" for line in _traceback_lines(record.exc_info[1])]
        return "\n".join(printable(without_secrets(line)) for line in lines)


class Json(logging.Formatter):
    """One JSON object per line, with the fields of `extra={"fields": {…}}`."""

    def format(self, record: logging.LogRecord) -> str:
        fields = dict(getattr(record, "fields", {}))
        if record.name != "polyshare":
            fields["logger"] = record.name
        if record.exc_info:
            fields["error"] = self.formatException(record.exc_info)
        span = getattr(record, "span", None) or get_current_span().get_span_context()
        return _as_json(record.levelname, LogEntry(record.created, record.getMessage(), fields, span)).decode()


def without_secrets(text: str) -> str:
    """Mask credentials in a text."""
    return _SECRETS.sub(lambda match: match["before"] + "***", text)


class _JsonOutput(logging.StreamHandler[TextIO]):
    """A handler that also takes finished lines."""

    def write(self, lines: str) -> None:
        assert self.lock is not None
        with self.lock, suppress(OSError, ValueError):  # as in `logging`, a full or closed output fails no request
            self.stream.write(lines + "\n")
            self.stream.flush()


def _traceback_lines(error: BaseException) -> Iterator[str]:
    """The lines of a traceback. An exception's message counts as one line, because it may quote untrusted text."""
    for part in traceback.format_exception(error):
        is_frame = part.startswith("  File ")
        yield from part.splitlines() if is_frame else [part.strip("\n")]


def _as_json(severity: str, entry: LogEntry) -> bytes:
    second, millisecond = divmod(int(entry.created * 1000), 1000)
    line: dict[str, object] = {
        "time": f"{_clock(second)}.{millisecond:03}+00:00",
        "severity": severity,
        "message": _clean(entry.message),
    }
    for name, value in {**_about.get(), **entry.fields}.items():
        line[name] = _clean(value) if isinstance(value, str) else value
    if entry.span.is_valid:
        line["trace_id"] = entry.span.trace_id.to_bytes(16).hex()
        line["span_id"] = entry.span.span_id.to_bytes(8).hex()
    encoded = _encoder.encode(line)
    if encoded.isascii():
        return encoded
    return printable(encoded.decode()).encode()  # JSON itself allows U+2028 and the controls beyond ASCII


@lru_cache(maxsize=1)
def _clock(second: int) -> str:
    return f"{datetime.fromtimestamp(second, UTC):%Y-%m-%dT%H:%M:%S}"


@lru_cache(maxsize=64)  # most lines repeat their texts
def _clean(text: str) -> str:
    """The text without credentials, and with lone surrogates escaped, which UTF-8 can't encode."""
    return without_secrets(text).encode(errors="backslashreplace").decode()
