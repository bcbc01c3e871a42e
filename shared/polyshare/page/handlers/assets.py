"""An asset's page and its tabs."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import closing, suppress
from functools import partial
from itertools import islice
from typing import Annotated, Any

from msgspec import Meta

from polyshare.core import api
from polyshare.core.domain.assets import Role
from polyshare.core.domain.metadata import Metadata
from polyshare.core.domain.reader_messages import explained
from polyshare.core.domain.selection import few
from polyshare.core.domain.training_log import LOG_END
from polyshare.errors import Conflict, Erased, Forbidden, Invalid, NotFound, PolyshareError
from polyshare.page import formats
from polyshare.page.answers import Page
from polyshare.page.views import charts, curves, sections, try_form
from polyshare.page.views.recalls import recalls_among
from polyshare.page.visitors import wants_json
from polyshare.registry.catalogue.assets import get_asset
from polyshare.registry.operations.access import is_report_reader
from polyshare.registry.operations.evaluations.leaderboard import leaderboard
from polyshare.registry.operations.evaluations.views import evaluations
from polyshare.registry.operations.governance import govern
from polyshare.registry.operations.reading.content import each_file
from polyshare.registry.operations.reading.evaluation import evaluation as evaluation_of
from polyshare.registry.operations.reading.fetch_asset import document as document_of
from polyshare.registry.operations.reading.fetch_asset import note_read, read_file, work_files
from polyshare.registry.operations.reading.lineage import children, lacks_ancestors, lineage
from polyshare.registry.operations.reading.listing import listing
from polyshare.registry.operations.reading.overview import summaries
from polyshare.registry.operations.reading.status import status as status_of
from polyshare.registry.operations.registration.caveats import gpu_warnings
from polyshare.registry.operations.retraining.listing import round_of_model, with_rules
from polyshare.registry.web.query import Query
from polyshare.registry.web.route import Answer, Call
from polyshare.toolkit import pickled
from polyshare.toolkit.reports import MESSAGES
from polyshare.verify.document import content_of, data_report, facts, files_of, inputs_of, scored_on

_TABS = ("card", "files", "training", "onnx", "scores", "leaderboard", "aliases", "lineage", "settings")
_FILES, _CURVES = 100, 12  # on one page
_EVALUATION, _LOG_SHOWN = 2 * 1024 * 1024, 50_000  # bytes


class AssetQuery(Query, frozen=True):
    """The query parameters of an asset's page.

    `sort` is the metric of the leaderboard, and `charset` is the character set of the preview. The tab Files uses the
    others: `part` chooses a group of files, `q` filters their paths, and `start` is the index of the first row.
    """

    tab: str = ""
    sort: str = ""
    charset: Annotated[str, Meta(max_length=50)] = ""
    part: str = ""
    q: str = ""
    start: Annotated[int, Meta(ge=0, le=10**8)] = 0


def asset(call: Call[None, AssetQuery]) -> Answer:
    """An asset's state and headline metrics, and one of its tabs."""
    ports, caller = call.ports, call.caller
    status = status_of(ports, caller, call.path["ref"])
    values: dict[str, Any] = {"status": status, "document": None, "problem": "", "grants": None, "signer": None}
    values |= {"title": formats.label(status), "summary": summaries(ports, [status])[status.id]}
    with suppress(Forbidden, NotFound):
        values["grants"] = govern.list_grants(ports, caller, status.id)
    try:
        document = document_of(ports, caller, status.id)
    except (Conflict, Erased) as error:
        document, values["problem"] = None, error.message
    tabs = _tabs(status, document, governs=values["grants"] is not None)
    tab = _chosen_tab(call.query.tab, tabs, document)
    shown = _TABS if wants_json(call.headers) else (tab,)
    values |= {"tabs": tabs, "tab": tab}
    values["round"] = round_of_model(ports, caller, status.id) if status.skipped else None
    if "training" in shown:
        values |= _training(call, status)
    is_training = document is not None and status.kind == "model" and not status.finished
    values["warnings"] = gpu_warnings(ports, status.id) if is_training else []
    if document is not None:
        values |= _registered(call, status, document)
        if "card" in shown:
            values |= _card(call, status, document)
        if "onnx" in shown:
            values |= _onnx(call, document, values["translation"])
            values["delivered"] = _delivered(values["translation"], values["children"])
        if tab == "scores":
            values |= _scores(call, status)
        if tab == "leaderboard":
            values |= _leaderboard(call, status)
        if tab == "aliases":
            values |= _aliases(call, status)
        if tab == "lineage":
            values["family"] = lineage(ports, caller, status.id)
        if tab == "files":
            values |= _files(call, document)
    return Answer(200, Page("asset.html", values))


def _tabs(status: api.Status, document: api.AssetDocument | None, *, governs: bool) -> list[str]:
    is_evaluation = status.kind == "evaluation"
    has_files = document is not None and bool(files_of(document))
    offered = {
        "card": document is not None,
        "files": document is not None,
        "training": status.kind in ("model", "translation", "evaluation") or not status.finished or document is None,
        "onnx": has_files and status.kind != "dataset" and not is_evaluation,
        "scores": has_files and status.kind != "dataset",
        "leaderboard": document is not None and status.kind == "dataset",
        "aliases": document is not None and status.name is not None,
        "lineage": document is not None,
        "settings": governs and not status.erased,
    }
    return [tab for tab in _TABS if offered[tab]]


def _chosen_tab(wanted: str, tabs: list[str], document: api.AssetDocument | None) -> str:
    """Return the wanted tab if the asset has it, and otherwise a default tab. Raises Invalid for an unknown tab.

    The default of an asset without files is its training.
    """
    if wanted and wanted not in _TABS:
        raise Invalid(f"unknown tab {wanted[:50]!r}; supported: {', '.join(_TABS)}")
    if wanted in tabs:
        return wanted
    has_files = document is not None and files_of(document)
    if "training" in tabs and not has_files:
        return "training"
    if document is not None and document.kind == "evaluation":
        return "scores"
    return tabs[0]


def _registered(call: Call, status: api.Status, document: api.AssetDocument) -> dict[str, Any]:
    with call.ports.catalogue.reading() as connection:
        made_from_it, has_more_children = children(connection, call.caller, status.id, call.ports.clock.now())
    versions = api.Listing([], None)
    if status.name:
        versions = listing(call.ports, call.caller, organisation=status.organisation, name=status.name)
    chosen = status_of(call.ports, call.caller, status.translation) if status.translation else None
    translation = chosen if chosen and chosen.state == "translated" else None
    sealed = Metadata.from_json((document.result or document).metadata).values() if content_of(document) else {}
    return {
        "document": document,
        "title": formats.label(document, document.lineage),
        "signer": sections.signer(document),
        "origin": sections.origin(document),
        "facts": sections.described(document),
        "data_report": (_reader_messages(call, status) or data_report(document).text).splitlines(),
        "scored_on": scored_on(document),
        "files": files_of(document)[:_FILES],
        "pickles": few(pickled.by_name(file.path for file in files_of(document))),
        "totals": {name: sealed[name] for name in ("files", "bytes") if isinstance(sealed.get(name), int | float)},
        "generations": sections.generations(document.lineage, document.address),
        "children": made_from_it,
        "has_more_children": has_more_children,
        "has_more_ancestors": lacks_ancestors(document.lineage),
        "versions": versions.assets,
        "has_more_versions": versions.cursor is not None,
        "version_summaries": summaries(call.ports, versions.assets),
        "translation": translation,
        "awaits_translation": _awaits_translation(status, document, chosen),
        "runnable": translation or (status if try_form.model_of(document) else None),
    }


def _awaits_translation(model: api.Status, document: api.AssetDocument, translation: api.Status | None) -> bool:
    """Whether a model's translation is unfinished, or is about to be requested for its training."""
    if translation is not None:
        return not translation.finished
    is_wanted = document.request is not None and bool(document.request.request.get("translate"))
    return is_wanted and model.state == "trained" and model.translation_failure is None


def _delivered(translation: api.Status | None, made_from_it: Sequence[api.Relative]) -> str | None:
    """Return the id of the translation that the page offers for download.

    This is the translation that the model's name resolves to, or else the last successful one in `made_from_it`.
    """
    if translation is not None:
        return translation.id
    return next((one.id for one in reversed(made_from_it) if one.state == "translated"), None)


def _card(call: Call[None, AssetQuery], status: api.Status, document: api.AssetDocument) -> dict[str, Any]:
    preview = sections.preview(call.ports, call.caller, document, call.query.charset)
    if preview.card or preview.table:
        note_read(call.ports, call.caller, document.id)
    has_trained_card = status.kind == "model" and not preview.card
    values = {"preview": preview, "has_trained_card": has_trained_card, "charset": call.query.charset}
    if has_trained_card:
        values |= {"inputs": inputs_of(document), **_scores(call, status)}
    return values


def _files(call: Call[None, AssetQuery], document: api.AssetDocument) -> dict[str, Any]:
    """Return one page of the files whose paths contain the query's text `q`."""
    parts = [part for part in ("main", "source", "report") if files_of(document, part)] or ["main"]
    query = call.query
    # If the caller can't read the work files, `each_file` raises an error that says why.
    if query.part == "work" or _has_readable_work(call, document):
        parts.append("work")
    part = query.part if query.part in parts else parts[0]
    text, start = query.q, query.start
    with closing(each_file(call.ports, call.caller, document.id, part)) as files:
        matching = (file for file, _ in files if text.lower() in file.path.lower())
        found = list(islice(matching, start, start + _FILES + 1))
    following = start + _FILES if found[_FILES:] else 0
    return {"parts": parts, "part": part, "filter": text, "listed": found[:_FILES], "following": following}


def _has_readable_work(call: Call, document: api.AssetDocument) -> bool:
    try:
        return document.kind == "model" and bool(work_files(call.ports, call.caller, document.id))
    except Forbidden:
        return False


def _onnx(call: Call, document: api.AssetDocument, translation: api.Relative | None) -> dict[str, Any]:
    """Return the values of the tab ONNX: how closely a translation agrees with its model, and its facts.

    On a model's page, the values describe the model's translation.
    """
    values = {"agreement": sections.agreement(call.ports, call.caller, document), "onnx_facts": facts(document)}
    if translation is not None and translation.id is not None:
        with suppress(Erased):
            found = document_of(call.ports, call.caller, translation.id)
            values = {"agreement": sections.agreement(call.ports, call.caller, found), "onnx_facts": facts(found)}
    return values


def _scores(call: Call, status: api.Status) -> dict[str, Any]:
    """The details of an evaluation, or the evaluations of a model."""
    if status.kind == "evaluation":
        return {"scored": evaluation_of(call.ports, call.caller, status.id)}
    return {"evaluations": evaluations(call.ports, call.caller, status.id)}


def _leaderboard(call: Call[None, AssetQuery], status: api.Status) -> dict[str, Any]:
    """Return the leaderboard's rankings, and the unranked evaluations, such as those of a partner's models."""
    found = leaderboard(call.ports, call.caller, status.id, call.query.sort)
    ranked = {place.evaluation.id for ranking in found.rankings for place in ranking.places}
    listed = evaluations(call.ports, call.caller, status.id).evaluations
    return {"leaderboard": found, "unranked": [one for one in listed if one.id not in ranked]}


def _aliases(call: Call, status: api.Status) -> dict[str, Any]:
    found = with_rules(call.ports, call.caller, status.id)
    return {
        "aliases": found,
        "recalls": recalls_among(call.ports, {move.asset for move in found.moves}),
        "is_admin": call.caller.role(status.organisation) == Role.ADMIN,
    }


def _training(call: Call, status: api.Status) -> dict[str, Any]:
    read = partial(curves.readable_piece, call.ports, call.caller)
    found = curves.of_training(read, status)
    drawn = found.drawn()
    size = read(status.id, LOG_END).size
    has_file = status.finished and status.report and size > 0
    log = read(status.id, max(0, size - _LOG_SHOWN)).data.decode(errors="replace") if has_file else status.log_tail
    return {
        "curves": drawn[:_CURVES],
        "other_curves": len(drawn[_CURVES:]),
        "are_curves_cut": found.lacks_lines,
        "are_curves_loading": found.is_loading,
        "earlier_trainings": len(found.trainings[1:]),
        "evaluation": _evaluation(call, status),
        "failure": status.reason and explained(status.reason, _reader_messages(call, status)),
        "log": log,
        "is_log_hidden": _is_log_hidden(call, status),
        "has_log_file": has_file,
        "is_log_whole": has_file and size <= _LOG_SHOWN,
    }


def _is_log_hidden(call: Call, status: api.Status) -> bool:
    with call.ports.catalogue.reading() as connection:
        return not is_report_reader(connection, call.caller, get_asset(connection, status.id), call.ports.clock.now())


def _reader_messages(call: Call, status: api.Status) -> str:
    """Return the messages that a job's data loader wrote about the input data.

    The text is empty unless the job has ended and the visitor can read its data.
    """
    if status.kind in ("model", "translation"):
        with suppress(PolyshareError):
            data = read_file(call.ports, call.caller, status.id, MESSAGES, part="work", limit=_LOG_SHOWN)
            return data.decode(errors="replace")
    return ""


def _evaluation(call: Call, status: api.Status) -> charts.TrainingScores | None:
    if status.finished and status.report:
        with suppress(PolyshareError):  # such as an erased or missing file
            data = read_file(call.ports, call.caller, status.id, "evaluation.json", part="report", limit=_EVALUATION)
            return charts.evaluation(data)
    return None
