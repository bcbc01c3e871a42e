"""What the pages show of an asset: its card, previews of its files, lineage by generation, and curves of metrics."""

from __future__ import annotations

import io
import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from polyshare.api import AssetDocument, Relative
from polyshare.context import Ports
from polyshare.domain import decoding
from polyshare.domain.assets import Caller
from polyshare.domain.listing import Listing
from polyshare.domain.manifest import LIST
from polyshare.domain.training_log import read_metrics
from polyshare.errors import Invalid, Mismatch, NotFound
from polyshare.operations.reading.fetch_asset import read_file
from polyshare.verify.document import files_of, signed_by
from polyshare.verify.signature import fingerprint
from polyshare.web.pages.card import card_html
from polyshare.web.pages.tables import Excerpt, excerpt

IMAGES = {"png": "image/png", "jpg": "image/jpeg", "jpeg": "image/jpeg", "gif": "image/gif", "webp": "image/webp"}
SOUNDS = {"wav": "audio/wav", "mp3": "audio/mpeg", "ogg": "audio/ogg", "flac": "audio/flac"}
LARGEST_SHOWN = 5 * 1024 * 1024  # bytes of an image or a sound
_LOG, _LIST = 2 * 1024 * 1024, 1024 * 1024  # bytes that are read
_MEDIA = 8
_WIDTH, _HEIGHT = 600, 160


@dataclass(frozen=True, slots=True)
class Preview:
    """The beginning of an asset's files."""

    card: str  # HTML of README.md
    table: Excerpt | None
    images: Sequence[str]  # paths
    sounds: Sequence[str]


@dataclass(frozen=True, slots=True)
class Curve:
    """A metric over the steps of a training, as the points of an SVG line."""

    name: str
    points: str
    first: float
    last: float
    non_finite: int  # steps with NaN or infinity, which have no point


def preview(ports: Ports, caller: Caller, document: AssetDocument) -> Preview:
    listed = sizes(ports, caller, document)
    card = card_html(ports, caller, document.id, listed)
    rows = excerpt(ports, caller, document, listed)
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
        return {file.path: file.size for file in Listing.read(io.BytesIO(data))}
    return listed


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


def curves(ports: Ports, caller: Caller, asset: str, log: str, *, finished: bool) -> list[Curve]:
    """The metrics in a training's log, each with its own scale."""
    if finished:
        try:
            log = read_file(ports, caller, asset, "run.log", part="report", limit=_LOG).decode("utf-8", "replace")
        except NotFound:
            return []
    values: dict[str, list[float]] = {}
    for step in read_metrics(log):
        for name, value in step.items():
            if name not in ("epoch", "step", "iteration"):
                values.setdefault(name, []).append(value)
    return [
        Curve(name, _points(found), found[0], found[-1], sum(not math.isfinite(value) for value in found))
        for name, found in values.items()
        if len(found) > 1
    ][:12]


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


def _points(values: Sequence[float]) -> str:
    finite = list(filter(math.isfinite, values)) or [0.0]
    lowest, highest = min(finite), max(finite)
    span, last = (highest - lowest) or 1.0, len(values) - 1
    every = max(1, len(values) // 500)
    return " ".join(
        f"{index / last * _WIDTH:.1f},{_HEIGHT - (values[index] - lowest) / span * _HEIGHT:.1f}"
        for index in range(0, len(values), every)
        if math.isfinite(values[index])
    )


def _ending(path: str) -> str:
    return path.rpartition(".")[2].lower()
