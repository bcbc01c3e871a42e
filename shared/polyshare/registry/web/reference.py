"""The OpenAPI document that a registry serves, and the values of its readable form."""

from __future__ import annotations

import json
from functools import cache
from pathlib import Path
from typing import Any

from polyshare.core.transport.addresses import function_url
from polyshare.registry.settings import Settings


def served(settings: Settings) -> dict[str, Any]:
    """The document, with this registry as its server if all functions are below one address."""
    url = settings.public_url or settings.functions_url
    servers = [{"url": url.removesuffix("/{function}")}] if url.endswith("/{function}") else []
    return {**_document(), "servers": servers}


def readable(settings: Settings) -> dict[str, Any]:
    """The operations that users can call, by function, and the schemas of all bodies."""
    document, functions = _document(), []
    for tag in document["tags"]:
        operations = [
            {"method": method.upper(), "path": path, **operation}
            for path, item in document["paths"].items()
            for method, operation in item.items()
            if operation["tags"] == [tag["name"]] and {"token": []} in operation["security"]
        ]
        if operations:
            url = function_url(settings.public_url or settings.functions_url, tag["name"])
            functions.append({**tag, "url": url, "operations": operations})
    return {"functions": functions, "schemas": document["components"]["schemas"]}


@cache
def _document() -> dict[str, Any]:
    """The repository's docs/openapi.json. The wheel has it inside the package."""
    package = Path(__file__).parents[2]
    packaged = package / "openapi.json"
    file = packaged if packaged.is_file() else package.parents[1] / "docs/openapi.json"
    return dict(json.loads(file.read_bytes()))
