"""Prints the sections of `polyshare show`, with the most important ones first."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING

from polyshare.cli.attestations import print_attestations
from polyshare.cli.document import print_data_report, print_summary, result_of, verdict, whole_report
from polyshare.cli.evaluate.lists import outcome
from polyshare.cli.find.stages import print_inbox_failure
from polyshare.cli.output import echo, fields, following, heading, label, show_value, style, table, warn
from polyshare.core.api import AssetDocument, Relative
from polyshare.core.domain.assets import COMPLETE, INBOX_OWNER
from polyshare.core.domain.manifest import LIST
from polyshare.core.domain.metadata import DATA_REPORT, SCORED_ON, Metadata, Scalar
from polyshare.core.domain.scores import CLASS, METRICS, show_score
from polyshare.core.domain.sizes import show_bytes
from polyshare.core.earlier import format_1
from polyshare.errors import NotFound, PolyshareError
from polyshare.toolkit.reports import StoredReport, Topic
from polyshare.verify.document import arguments_of, data_report, files_of, inputs_of

if TYPE_CHECKING:
    from polyshare.client import Client

_MODELS = ("model", "imported_model")
_SPLITS = ("test", "validation", "train")  # scores on unseen rows come first
_MOST_FILES = 50
_MOST_EVALUATIONS = 10
# The fields of a result that other sections show.
_SHOWN_ELSEWHERE = (
    "outcome",
    "reason",
    "files",
    "bytes",
    "warnings",
    "agreement",
    "reduction",
    "framework_version",
    DATA_REPORT,
    SCORED_ON,
)


def print_overview(client: Client, document: AssetDocument, aliases: Sequence[str], *, hashes: bool) -> None:
    print_summary(document, [("aliases", ", ".join(aliases) or None)])
    _print_origin(document)
    _print_scores(document)
    report = whole_report(client, document)
    _print_warnings(document, report)
    if document.registrant.startswith(INBOX_OWNER):
        with _optional("inbox"):
            print_inbox_failure(client.status(document.id))
    is_complete_model = document.kind in _MODELS and document.state in COMPLETE
    if is_complete_model:
        with _optional("evaluations"):
            _print_evaluations(client, document)
    _print_inputs(document)
    _print_result(document)
    print_data_report(report.without(Topic.SCORE, Topic.WARNING))
    if is_complete_model:
        with _optional("ONNX"):
            _print_translation(client, document)
    if document.attestations:
        print_attestations(document)
    _print_files(document, hashes=hashes)
    if hashes:
        _print_ledger(client, document)
    _suggest_next_command(document)


@contextmanager
def _optional(section: str) -> Iterator[None]:
    """Wrap a section that needs another request, so that its failure doesn't hide the following sections."""
    try:
        yield
    except NotFound:
        pass  # the user has no read access
    except PolyshareError as error:
        heading(section)
        echo(f"not available: {error.message}")


def _print_origin(document: AssetDocument) -> None:
    if not document.delivered:
        return
    from polyshare.verify.checks import origin_facts  # late: few assets need the whole verifier here

    heading("origin: its claims, not those of this registry")
    fields(origin_facts(document))


def _of_run(document: AssetDocument) -> Mapping[str, Scalar]:
    """The fields with the scores: a job's result, or the statements of an imported model's registrant."""
    return Metadata.from_json(document.metadata).values() if document.kind == "imported_model" else result_of(document)


def _with_prefix(values: Mapping[str, Scalar], prefix: str) -> dict[str, Scalar]:
    return {name.removeprefix(prefix): value for name, value in sorted(values.items()) if name.startswith(prefix)}


def _reference(asset: AssetDocument | Relative) -> str:
    return label(asset.organisation, asset.name, asset.version, asset.id or asset.address)


def _print_scores(document: AssetDocument) -> None:
    values = _of_run(document)
    metrics = _with_prefix(values, "metric_")
    baselines = {f"{name}_{kind}" for name in metrics for kind in ("baseline", "previous")}
    counts = {f"{_split(name)}_rows" for name in metrics if not name.endswith("_rows")}
    names = [name for name in metrics if name not in baselines | counts]
    if not names:
        return
    names.sort(key=lambda name: _SPLITS.index(_split(name) or "test"))
    columns = {
        "METRIC": names,
        "SCORE": [show_score(metrics[name]) for name in names],
        "95% INTERVAL": [_interval(values, name) for name in names],
        "BASELINE": [show_score(metrics.get(f"{name}_baseline", "")) for name in names],
        "PREVIOUS VALUE": [show_score(metrics.get(f"{name}_previous", "")) for name in names],
        "MEASURED ON": [_rows(metrics, name) for name in names],
    }
    filled = {title: cells for title, cells in columns.items() if any(cells)}
    heading("scores, as stated by the registrant" if document.kind == "imported_model" else "scores")
    table(list(filled), list(zip(*filled.values(), strict=True)))
    for meaning in data_report(document).score_meanings():
        echo(style(meaning, dim=True))


def _split(metric: str) -> str | None:
    """The split on which a metric was measured, such as "test", according to its name; None if the name doesn't say.

    The built-in trainers give their test scores no prefix.
    """
    if metric in METRICS:
        return "test"
    return next((split for split in _SPLITS if metric.startswith(f"{split}_")), None)


def _rows(metrics: Mapping[str, Scalar], name: str) -> str:
    split = _split(name)
    count = None if name.endswith("_rows") else metrics.get(f"{split}_rows")
    return f"{count:,.0f} {split} rows" if split and isinstance(count, int | float) else ""


def _interval(values: Mapping[str, Scalar], name: str) -> str:
    ends = [values.get(f"interval_{name}_{end}") for end in ("low", "high")]
    return "" if None in ends else " to ".join(map(show_score, ends))


def _print_warnings(document: AssetDocument, report: StoredReport) -> None:
    sources = (one for one in document.lineage if one.address != document.address)
    warnings = [f"it was made from {_reference(one)}, which is REVOKED" for one in sources if one.revoked]
    warnings += filter(None, str(result_of(document).get("warnings", "")).split("\n"))
    warnings += report.texts(Topic.WARNING)
    if warnings:
        echo()
    for warning in warnings:
        warn(warning)


def _print_evaluations(client: Client, document: AssetDocument) -> None:
    found = client.evaluations(document.id).evaluations
    if not found:
        return
    rows = []
    for one in found[:_MOST_EVALUATIONS]:
        dataset = f"{one.dataset} (as {one.reduced_to})" if one.reduced_to else one.dataset
        rows.append((dataset, "" if one.rows is None else f"{one.rows:,}", outcome(one)))
    heading("evaluations")
    table(["DATASET", "ROWS", "SCORES"], rows)
    if len(rows) < len(found):
        echo(f"polyshare evaluations {_reference(document)} lists more")


def _print_inputs(document: AssetDocument) -> None:
    known = {relative.address: relative for relative in document.lineage}
    lines: list[tuple[str, object]] = [(one.role, _input(one.address, known)) for one in inputs_of(document)]
    parameters = _with_prefix(_of_run(document), "parameter_")
    if document.request is not None:
        request = document.request.request
        lines.append(("environment", str(request.get("environment", "")).partition("@")[0] or None))
        lines.append(("program", request.get("program") or None))
        lines.append(("arguments", arguments_of(document) or None))
        lines.append(("seed", request.get("seed")))
        parameters = request.get("parameters", {})
    lines += [("parameter", f"{name}={value}") for name, value in sorted(parameters.items())]
    if lines:
        heading("inputs")
        fields(lines)


def _input(address: str, known: Mapping[str, Relative]) -> str:
    parent = known.get(address)
    if parent is None:
        return address
    if parent.withheld:
        return f"{address}  (you can't read it)"
    model = known.get(parent.parents[0]) if parent.kind == "translation" and parent.parents else None
    return f"{_reference(parent)}, the ONNX of {_reference(model)}" if model else _reference(parent)


def _print_result(document: AssetDocument) -> None:
    result = result_of(document)
    shown = {name: show_value(value) for name, value in sorted(result.items()) if name not in _SHOWN_ELSEWHERE}
    if "framework_version" in result:
        shown["framework"] = f"{result.get('framework', '')} {result['framework_version']}".strip()
    others = [(name, value) for name, value in shown.items() if not name.startswith(("metric_", "interval_", CLASS))]
    if others:
        heading("result")
        fields([(name.replace("_", " "), line) for name, value in others for line in value.split("\n")])


def _print_translation(client: Client, model: AssetDocument) -> None:
    status = client.status(model.id)
    if status.translation is None:
        refusal = next((stage.detail for stage in status.stages if stage.stage == "not translated"), None)
        advice = f"run polyshare translate {_reference(model)}"
        if not model.revoked:
            heading("ONNX")
            echo(f"not translated: {refusal or advice}")
        return
    translation = client.document(status.translation)
    rows = result_of(translation).get("rows_compared")
    heading("ONNX")
    fields(
        [
            ("REVOKED", translation.revoked and translation.revoked.reason),
            ("state", None if translation.state in COMPLETE else translation.state),
            ("reason", translation.reason),
            ("verdict", verdict(translation)),
            ("compared on", f"{rows:,.0f} rows" if isinstance(rows, int | float) else None),
            ("translation", translation.id),
        ]
    )


def _print_files(document: AssetDocument, *, hashes: bool) -> None:
    listed = files_of(document)
    if not listed:
        return
    heading("files")
    shown = [] if any(file.path == LIST for file in listed) else listed[:_MOST_FILES]
    if shown and hashes:
        table(["PATH", "BYTES", "DIGEST"], [(file.path, file.size, file.digest) for file in shown])
    elif shown:
        table(["PATH", "SIZE"], [(file.path, show_bytes(file.size)) for file in shown])
    if len(shown) < len(listed):
        sealed = Metadata.from_json((document.result or document).metadata).values()
        count, size = sealed.get("files"), sealed.get("bytes")
        if isinstance(count, int | float) and isinstance(size, int | float):
            echo(f"{count:,.0f} files, {show_bytes(size)}")
        echo(f"polyshare show {_reference(document)} --files lists all")


def _print_ledger(client: Client, document: AssetDocument) -> None:
    contract = client.contract(document.id)
    sealed = Metadata.from_json(document.metadata).values()
    heading("on the ledger")
    fields(
        [
            ("contract", document.address),
            ("ledger", f"chain {document.chain.chain_id}, registry {document.chain.registry}"),
            ("read at block", contract.block if contract.anchored else None),
            ("commitment", contract.commitment),
            ("content root", document.content and document.content.root),
            ("metadata root", contract.metadata_root),
            ("parents", ", ".join(contract.parents) or None),
            ("supersedes", contract.supersedes),
            ("environment", document.request and document.request.request.get("environment")),
            ("opset", contract.opset),
            ("result", contract.result),
            ("result root", document.result and document.result.content.root),
            ("revocation", contract.revocation),
            *((name, sealed.get(name)) for name in ("signature", *format_1.FIELDS)),
        ]
    )


def _suggest_next_command(document: AssetDocument) -> None:
    reference = _reference(document)
    if document.state == "failed":
        command = f"logs {reference}" if document.report else None
    elif document.state not in COMPLETE:
        command = f"status {reference} --follow"
    elif document.kind == "evaluation":
        command = f"evaluations {reference}"
    else:
        command = None if document.is_recalled() else f"fetch {reference}"
    if command:
        echo()
        following(f"polyshare {command}")
