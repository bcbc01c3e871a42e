"""One evaluation, with the details that its result's file has."""

from __future__ import annotations

from msgspec.structs import replace

from polyshare.api import Evaluation, Scoring
from polyshare.catalogue.tables import assets
from polyshare.context import Ports
from polyshare.domain import decoding
from polyshare.domain.assets import Caller
from polyshare.domain.evaluation import FILE, MAX_BYTES
from polyshare.errors import NotFound
from polyshare.operations.evaluations.views import seen
from polyshare.operations.reading.fetch_asset import read_file


def evaluation(ports: Ports, caller: Caller, evaluation_id: str) -> Evaluation:
    """A partner gets no details. Raises NotFound."""
    with ports.catalogue.reading() as connection:
        found = seen(connection, caller, [assets.c.id == evaluation_id.lower()], ports.clock.now())
    if not found:
        raise NotFound(f"there is no evaluation {evaluation_id[:200]!r} that you can read")
    if found[0].rounded or not found[0].scores:
        return found[0]
    data = read_file(ports, caller, found[0].id, FILE, limit=MAX_BYTES)
    details = decoding.decode(data, Scoring)
    # A group of one class has no ROC AUC, and the client of 0.4 looks up each of these metrics in each group.
    shared = {
        name: score for name, score in details.scores.items() if all(name in one.scores for one in details.groups)
    }
    return replace(found[0], details=replace(details, scores=shared))
