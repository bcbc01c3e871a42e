"""An asset as a tar archive of the folder that `polyshare fetch` writes."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from polyshare.core.api import AssetDocument, RelativeResult
from polyshare.core.domain.assets import UNACKNOWLEDGED, Caller, Kind, State
from polyshare.core.domain.manifest import LIST
from polyshare.errors import Conflict, NotFound, Unavailable
from polyshare.registry.catalogue.stages import NOT_TRANSLATED, was_translated
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import find_content
from polyshare.registry.operations.reading import content
from polyshare.registry.operations.reading.fetch_asset import document
from polyshare.registry.operations.reading.lineage import lineage
from polyshare.registry.operations.reading.status import status


def proven_archive(ports: Ports, caller: Caller, reference: str) -> tuple[AssetDocument, int, Iterator[bytes]]:
    """The document, and the archive's size and pieces. Raises as `open_content`, and Unavailable until it is ready."""
    asset, _ = finished_asset(ports, caller, reference)
    found, text = proven_document(ports, caller, asset)
    _, blobs = content.open_content(ports, caller, asset, *Kind)
    own = [(LIST, entry.size, content.read(ports, key, entry.size)) for entry, key in blobs if entry.path == LIST]
    return found, *content.archive(ports, blobs, [*own, ("polyshare.json", len(text), iter([text]))])


def proven_document(ports: Ports, caller: Caller, reference: str) -> tuple[AssetDocument, bytes]:
    """The document with a current proof, even of a revoked asset, and its form as polyshare.json."""
    from polyshare.verify.checks import outcome_nodes  # late: the function's other routes need no verifier

    def result_of(version: str) -> RelativeResult | None:
        try:
            return lineage(ports, caller, version).assets[0].result
        except NotFound:
            return None

    found = document(ports, caller, reference)
    address = bytes.fromhex(found.address[2:])
    try:
        found.proof = ports.ledger().prove(address, 0, 0)
    except NotFound as error:  # the node lags behind
        raise Unavailable(error.message) from error
    found.proof.nodes += list(outcome_nodes(found.proof, found, result_of))
    return found, as_file(found)


def as_file(found: AssetDocument) -> bytes:
    return msgspec.json.format(msgspec.json.encode(found.to_pass_on()), indent=2) + b"\n"


def translation_of(ports: Ports, caller: Caller, reference: str) -> str:
    """The id of a model's translation. Raises Unavailable while one is expected, otherwise Conflict."""
    asset, translates = finished_asset(ports, caller, reference)
    with ports.catalogue.reading() as connection:
        if translates and not was_translated(connection, asset):
            raise Unavailable(f"the translation of {reference} has not started yet: try again")
    found = status(ports, caller, asset)
    if found.kind == Kind.TRANSLATION.label:
        return asset
    if found.translation is None:
        reasons = (stage.detail for stage in found.stages if stage.stage == NOT_TRANSLATED)
        raise Conflict(f"{reference} has no translation: {next(reasons, 'POST /translate makes one of a model')}")
    if translates and status(ports, caller, found.translation).state in UNACKNOWLEDGED:
        raise Unavailable(f"the translation of {reference} is being registered: try again")
    return found.translation


def finished_asset(ports: Ports, caller: Caller, reference: str) -> tuple[str, bool]:
    """The id of an asset whose files are on the ledger, and whether it is translated automatically."""
    with ports.catalogue.reading() as connection:
        asset = find_content(connection, caller, reference, ports.clock.now(), allow_revoked=False)
    found = status(ports, caller, asset.id)
    if found.state != State.FAILED and not found.finished:
        raise Unavailable(f"{reference} is {found.state}, and its files are not on the ledger yet: try again")
    if found.state == State.FAILED or not (found.result_anchored if asset.request else found.anchored):
        raise Conflict(f"the {asset.kind.noun} {reference} failed: {found.reason or 'the ledger rejected it'}")
    training = asset.training_request
    return asset.id, training is not None and training["translate"]
