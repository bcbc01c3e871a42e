"""Names, URLs, answers and warnings in the Hub's forms."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any
from urllib.parse import urlsplit
from zlib import crc32

from polyshare.core.http.request import forwarded_prefix
from polyshare.core.transport.addresses import function_url
from polyshare.registry.web.route import Call, Content

TAG_FIELDS = {  # metadata fields, and the prefixes of the tags that they become
    "tags": ("",),
    "framework": ("",),
    "licence": ("license:",),
    "language": ("", "language:"),
    "task_categories": ("task_categories:",),
}


def named(call: Call) -> tuple[str, str]:
    return call.path.get("kind", "models"), f"{call.path['org']}/{call.path['name']}"


def endpoint(call: Call) -> str:
    """The client's HF_ENDPOINT, whose host and prefix are in its request."""
    settings = call.ports.settings
    function = urlsplit(function_url(settings.public_url or settings.functions_url, "hf"))
    prefix = forwarded_prefix(call.headers)
    path = function.path if function.path.startswith(f"{prefix}/") else prefix + function.path
    return function._replace(netloc=call.headers.get("host") or function.netloc, path=path).geturl().rstrip("/")


def url_of(call: Call, kind: str, name: str) -> str:
    """The URL of a repository."""
    return f"{endpoint(call)}/{name}" if kind == "models" else f"{endpoint(call)}/{kind}/{name}"


def tags_of(fields: Mapping[str, Any]) -> list[str]:
    """The tags by which the Hub filters repositories."""
    items = ((name, item.strip()) for name in TAG_FIELDS for item in str(fields.get(name) or "").split(","))
    return [prefix + item for name, item in items if item for prefix in TAG_FIELDS[name]]


def warning(text: str) -> dict[str, str]:
    """The header that clients log as a warning, once for each topic."""
    message = as_header(text)
    return {"x-hf-warning": f"polyshare-{crc32(message.encode()):x}; polyshare: {message}"}


def as_header(text: str) -> str:
    return re.sub("[^ -~]", "?", text.replace("\n", " "))[:1000].strip()


def as_time(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def as_json(value: Any, headers: dict[str, str] | None = None) -> Content:
    data = json.dumps(value).encode()
    return Content(iter([data]), len(data), "application/json", headers or {})
