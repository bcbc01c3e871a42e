"""The JSON Schema of polyshare.json, and of the files that `polyshare prove` writes."""

from __future__ import annotations

from typing import Any

import msgspec

from polyshare.core.api import AssetDocument

MEDIA_TYPE = "application/vnd.polyshare.proof+json"


def schema() -> dict[str, Any]:
    """docs/proof.schema.json has a copy, which a test keeps up to date."""
    (reference,), components = msgspec.json.schema_components([AssetDocument], ref_template="#/$defs/{name}")
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "Proof of an asset",
        "description": f"Media type {MEDIA_TYPE}. Byte strings are base64 where the schema says so, else hexadecimal.",
        **reference,
        "$defs": components,
    }
