"""Assets side by side."""

from __future__ import annotations

from functools import partial
from typing import Any
from urllib.parse import urlencode

from polyshare.core import api
from polyshare.core.api.comparison import EVALUATED_KINDS, curve_facts, evaluation_facts
from polyshare.errors import Invalid
from polyshare.page.answers import Page, Redirect
from polyshare.page.views import curves, sections
from polyshare.page.views.differences import difference
from polyshare.registry.operations.evaluations.views import evaluations
from polyshare.registry.operations.reading.fetch_asset import document as document_of
from polyshare.registry.operations.reading.lineage import lineage
from polyshare.registry.operations.reading.status import status as status_of
from polyshare.registry.web.query import Query
from polyshare.registry.web.route import Answer, Call
from polyshare.verify.document import side_by_side, training_of

_MOST_COMPARED = 8  # style.css defines this many styles for the lines of a chart
_MOST_CHARTS = 12


class CompareQuery(Query, frozen=True):
    refs: str = ""  # comma-separated


def choose(call: Call[dict[str, str | list[str]]]) -> Answer:
    """Compare the assets that are ticked in a list, the oldest first: UUIDs begin with their time."""
    refs = call.body.get("refs", [])
    joined = refs if isinstance(refs, str) else ",".join(sorted(refs))
    return Answer(303, Redirect("/compare?" + urlencode({"refs": joined})))


def compare(call: Call[None, CompareQuery]) -> Answer:
    """The facts, scores and curves of assets, and the differences of their code or files from those of the first."""
    ports, caller = call.ports, call.caller
    references = [ref for ref in call.query.refs.split(",") if ref]
    if len(references) > _MOST_COMPARED:
        raise Invalid(f"{len(references)} assets are too many to compare: choose up to {_MOST_COMPARED}")
    documents = [document_of(ports, caller, ref) for ref in references]
    statuses = [status_of(ports, caller, document.id) for document in documents]
    families = [lineage(ports, caller, document.id) for document in documents]

    read = partial(curves.readable_piece, ports, caller)
    runs = [
        curves.of_training(read, status, curves.SECONDS / len(statuses)) if status.kind == "model" else curves.Curves()
        for status in statuses
    ]
    charts = curves.overlaid(runs)
    columns = [_column(call, document, run) for document, run in zip(documents, runs, strict=True)]
    part = "source" if any(one.kind == "model" for one in documents) else "main"
    shown = {
        "documents": documents,
        "marks": [family.marks(family.assets[0]) for family in families],
        "unfinished": {status.id: status.state for status in statuses if not status.finished},
        "rows": side_by_side(columns),
        "charts": charts[:_MOST_CHARTS],
        "other_charts": len(charts[_MOST_CHARTS:]),
        "are_curves_loading": any(run.is_loading for run in runs),
        "are_curves_cut": any(run.lacks_lines for run in runs),
        "part": part,
        "differences": [difference(ports, caller, documents[0].id, one.id, part) for one in documents[1:]],
    }
    return Answer(200, Page("compare.html", shown))


def _column(call: Call[None, CompareQuery], document: api.AssetDocument, run: curves.Curves) -> dict[str, Any]:
    found = sections.described(document) | _job(document) | curve_facts(run.last_values())
    if document.kind in EVALUATED_KINDS:
        found |= evaluation_facts(evaluations(call.ports, call.caller, document.id).evaluations)
    return found


def _job(document: api.AssetDocument) -> dict[str, Any]:
    """Return a training's environment, program and number of GPUs, which can explain why two trainings differ."""
    if document.kind != "model":
        return {}
    job = training_of(document)
    program = job["program"] if document.source else "built-in"
    return {"environment digest": job["image"].rpartition(":")[2][:12], "program": program, "GPUs": job.get("gpus", 0)}
