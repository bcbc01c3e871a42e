"""One evaluation, with the details that its result's file has."""

from __future__ import annotations

from msgspec.structs import replace

from polyshare.core.api import Evaluation, Scoring
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Caller
from polyshare.core.domain.evaluation import FILE, MAX_BYTES
from polyshare.errors import NotFound
from polyshare.registry.context import Ports
from polyshare.registry.operations.evaluations.views import seen_by_id
from polyshare.registry.operations.reading.fetch_asset import read_file
from polyshare.registry.operations.reading.status import status


def evaluation(ports: Ports, caller: Caller, evaluation_id: str) -> Evaluation:
    """An evaluation as the caller may see it. A partner who can't read the dataset gets no details. Raises NotFound."""
    with ports.catalogue.reading() as connection:
        found = seen_by_id(connection, caller, evaluation_id.lower(), ports.clock.now())
    if found is None:
        raise NotFound(f"there is no evaluation {evaluation_id[:200]!r} that you can read")
    if found.rounded:
        return found
    if found.scorer and found.error:  # readers of the program's log get its last line too
        return replace(found, error=status(ports, caller, found.id).reason)
    if found.scorer or not found.scores:
        return found
    data = read_file(ports, caller, found.id, FILE, limit=MAX_BYTES)
    return replace(found, details=decoding.decode(data, Scoring))
