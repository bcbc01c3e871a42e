"""What the pages show of an asset: its card, previews of its files, lineage by generation, and its certificate."""

from __future__ import annotations

import io
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from polyshare.core.api import AssetDocument, Relative
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Caller
from polyshare.core.domain.inheritance import DERIVED
from polyshare.core.domain.listing import FileList
from polyshare.core.domain.manifest import LIST
from polyshare.core.domain.metadata import Metadata
from polyshare.core.domain.signature import FIELD, fingerprint
from polyshare.errors import Invalid, Mismatch, NotFound
from polyshare.page.views.card import card_html
from polyshare.page.views.tables import Excerpt, excerpt
from polyshare.registry.context import Ports
from polyshare.registry.operations.reading.fetch_asset import read_file
from polyshare.verify.document import facts, files_of, signed_by

IMAGES = {"png": "image/png", "jpg": "image/jpeg", "jpeg": "image/jpeg", "gif": "image/gif", "webp": "image/webp"}
SOUNDS = {"wav": "audio/wav", "mp3": "audio/mpeg", "ogg": "audio/ogg", "flac": "audio/flac"}
LARGEST_SHOWN = 5 * 1024 * 1024  # bytes of an image or a sound
_LIST = 1024 * 1024  # the largest file list that a page reads, in bytes
_MEDIA = 8  # the most images, and the most sounds, in a preview


@dataclass(frozen=True, slots=True)
class Preview:
    """The beginning of an asset's files."""

    card: str  # HTML of README.md
    table: Excerpt | None
    images: Sequence[str]  # paths
    sounds: Sequence[str]


def preview(ports: Ports, caller: Caller, document: AssetDocument, charset: str = "") -> Preview:
    listed = sizes(ports, caller, document)
    card = card_html(ports, caller, document.id, listed)
    rows = None if document.is_recalled() else excerpt(ports, caller, document, listed, charset=charset)
    small = [path for path, size in listed.items() if size <= LARGEST_SHOWN]
    images, sounds = ([path for path in small if _ending(path) in kinds][:_MEDIA] for kinds in (IMAGES, SOUNDS))
    return Preview(card, rows, images, sounds)


def sizes(ports: Ports, caller: Caller, document: AssetDocument) -> dict[str, int]:
    """The files of an asset and their sizes; none if their list is too long to read for a page."""
    listed = {file.path: file.size for file in files_of(document)}
    if listed.get(LIST, 0) > _LIST:
        return {}
    if LIST in listed:
        data = read_file(ports, caller, document.id, LIST, limit=_LIST)
        return {file.path: file.size for file in FileList.read(io.BytesIO(data))}
    return listed


def described(document: AssetDocument) -> dict[str, Any]:
    """Return an asset's `facts`. For a trained model, add the metadata that its registrant set."""
    found = facts(document)
    stated = Metadata.from_json(document.metadata).values() if document.kind == "model" else {}
    own = {name.replace("_", " "): value for name, value in sorted(stated.items()) if name not in (*DERIVED, FIELD)}
    return found | {name: value for name, value in own.items() if name not in found}


def media_type(path: str) -> str:
    """The type of an image or sound. Raises NotFound for other files, which are not shown."""
    found = (IMAGES | SOUNDS).get(_ending(path))
    if found is None:
        raise NotFound(f"{path[:200]!r} is not an image or a sound that a page can show")
    return found


def generations(family: Sequence[Relative], address: str) -> list[list[Relative]]:
    """An asset's ancestors by distance, the farthest first, then the asset itself."""
    known = {relative.address: relative for relative in family}
    found, seen, level = [], {address}, [address]
    while level:
        found.append([known[one] for one in level if one in known])
        level = [parent for one in level if one in known for parent in known[one].parents]
        level = [one for one in dict.fromkeys(level) if one not in seen]
        seen.update(level)
    return [one for one in reversed(found) if one]


def origin(document: AssetDocument) -> list[tuple[str, str]]:
    """For an asset from a delivery, return what the proofs of the sending registry show, as names and texts."""
    if not document.delivered:
        return []
    from polyshare.verify.checks import origin_facts  # late: few assets need the whole verifier

    return origin_facts(document)


def signer(document: AssetDocument) -> str | None:
    """The fingerprint of the registrant's SSH key, if it signed the asset."""
    try:
        key = signed_by(document)
    except (Invalid, Mismatch):
        return None
    return fingerprint(key) if key else None


def agreement(ports: Ports, caller: Caller, document: AssetDocument) -> Mapping[str, Any] | None:
    """A translation's verdict, and its largest differences by output as bars of a logarithmic scale."""
    if document.kind != "translation" or "certificate.json" not in {file.path for file in files_of(document)}:
        return None
    data = read_file(ports, caller, document.id, "certificate.json", limit=16 * 1024 * 1024)
    found = decoding.decode(data, dict[str, Any])
    if "outputs" not in found:
        return None
    bars = []
    for output in found["outputs"]:
        for origin, measures in output["by_origin"].items():
            largest = measures["max_absolute"]
            width = 0 if not largest else max(2, min(100, round((math.log10(largest) + 12) / 12 * 100)))
            bars.append({"output": output["name"], "origin": origin, "largest": largest, "width": width, **measures})
    return {"verdict": found["verdict"], "reasons": found["reasons"], "bars": bars}


def _ending(path: str) -> str:
    return path.rpartition(".")[2].lower()
