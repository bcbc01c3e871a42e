"""Reads the results of a training from the untrusted files that it left: metrics, framework, warnings and errors.

All readers of a model see its metadata, but they may have no access to its data. So each text that can quote the data
is kept apart from the texts that can't.
"""

from __future__ import annotations

import json
import re
from collections import defaultdict
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from polyshare.core.domain.log_tail import SEE_LOG
from polyshare.core.domain.metadata import DATA_REPORT, LONGEST_VALUE, SCORED_ON, Scalar, check_fields
from polyshare.core.domain.metrics import as_field, flatten
from polyshare.core.domain.reader_messages import errors_in
from polyshare.core.domain.selection import few
from polyshare.errors import Invalid, printable
from polyshare.runner.jobs import outputs
from polyshare.runner.jobs.folders import JobFolders
from polyshare.runner.jobs.launcher.arguments import WARNING
from polyshare.runner.sandbox.run import Finished
from polyshare.toolkit.reports import MESSAGES, Line, Topic

METRICS = "metrics.json"  # in the output folder
_DATA_REPORT = "data-report.txt"  # in the output folder
_MOST_METRICS = 128
_MAX_BYTES = 1024 * 1024
_LONGEST_LINE = 1000  # characters of a line of a report
_MAX_WARNINGS = 1500  # bytes
_MAX_SIGNATURE = 16 * 1024 * 1024  # it describes each feature
_FAILED_DOWNLOAD = re.compile(
    "urlopen error|URL fetch failure|name resolution|Name or service not known|Network is unreachable|resolve host"
    "|Max retries exceeded|ConnectError|Error downloading|connect to 'https|offline.mode|outgoing traffic"
    "|LocalEntryNotFoundError|Couldn't reach",
    re.IGNORECASE,
)
_NO_NETWORK = (
    "Jobs have no network. Download the files, register them with `polyshare dataset add FOLDER --name weights`,"
    " train with `--input weights=ORG/weights`, and read them from the folder in $SM_CHANNEL_WEIGHTS"
)


def metadata(layout: JobFolders) -> dict[str, Any]:
    """The model's metadata: the numbers in metrics.json, and the framework."""
    from polyshare.runner.translation import isolated_find  # late: other steps start faster without it

    fields = _metrics(layout)
    with suppress(Invalid):  # a translation reports an invalid signature
        signature = json_object(layout.model, "signature.json", _MAX_SIGNATURE)
        for name in ("framework", "framework_version"):
            if isinstance(signature.get(name), str):
                fields[name] = printable(signature[name][:100])
    with suppress(Invalid):  # the detected framework takes precedence
        fields |= check_fields({"framework": isolated_find.find_model_isolated(layout.model).framework[:100]})
    return fields


def public_report(layout: JobFolders) -> dict[str, str]:
    """Returns the metadata field with a built-in trainer's report on its data, in the version that quotes no data."""
    lines = [line[:_LONGEST_LINE] for line in _lines(layout, _DATA_REPORT)[:200]]
    if not lines:
        return {}
    lines = _with_shadowed(layout, lines, with_names=False)
    while len(json.dumps(lines)) > LONGEST_VALUE:  # a report starts with the facts and ends with the warnings
        lines[len(lines) // 2 - 1 : len(lines) // 2 + 1] = [str(Line(Topic.NOTICE, "the log has more lines"))]
    return {DATA_REPORT: "\n".join(lines)}


def scored_on(layout: JobFolders) -> dict[str, str]:
    """The field that says on which rows a built-in trainer measured its scores. Raises Invalid."""
    splits = json_object(layout.output, "scored-on.json")
    text = "; ".join(f"{split}: {rows}" for split, rows in splits.items())
    return {SCORED_ON: printable(text[:_LONGEST_LINE])} if text else {}


def reader_messages(layout: JobFolders) -> str:
    """Returns the full report on the training's data, which can quote the data. Empty if there is no report.

    A built-in trainer's report includes any error of its data loader. A user's program can write its own report.
    """
    lines = _lines(layout, MESSAGES) or _lines(layout, _DATA_REPORT)
    return "\n".join(_with_shadowed(layout, lines, with_names=True)) if lines else ""


def note_shadowed(layout: JobFolders, paths: list[str]) -> None:
    """Save the paths of the dataset's shadowed files, so that they can be added to the report on the data.

    A training gets the dataset's top folder merged with its folder train/. So train/a.csv replaces, or *shadows*,
    a.csv. The training never sees the shadowed file, and can't report it.
    """
    if paths:
        layout.shadowed.write_text(few([printable(path)[:80] for path in paths], 8), "utf-8")


def keep_evaluation(layout: JobFolders, report: Path) -> None:
    """Copy evaluation.json, if the training wrote one, to the folder of its report."""
    if data := outputs.read_small(layout.output, "evaluation.json", _MAX_BYTES):
        with suppress(OSError), (report / "evaluation.json").open("xb") as file:
            file.write(data)


def warnings(layout: JobFolders) -> list[str]:
    """The launcher's warnings."""
    text = outputs.read_small(layout.output, WARNING, _MAX_WARNINGS) or b""
    return [line.decode(errors="replace") for line in text.split(b"\n") if line]


class RunFailure(NamedTuple):
    """Why a run did not succeed. `cause` quotes the run's output. `reason` doesn't, and refers to the log instead."""

    reason: str
    cause: str = ""


def failure(layout: JobFolders, finished: Finished, *, is_trainer: bool) -> RunFailure:
    """Explains why a run did not succeed. `is_trainer` says whether the program was a built-in trainer.

    If the run ended by itself, the cause is the text that it wrote to /opt/ml/output/failure, or else its last output.
    """
    if finished.status != "failed":
        return RunFailure(finished.reason)
    written = (outputs.read_small(layout.output, "failure", 4096) or b"").decode(errors="replace")
    text = "".join(c if c.isprintable() else " " for c in written).strip()[:2000]
    if text and is_trainer:  # our own refusal, which quotes no data, unlike the errors of the data loader
        errors = errors_in(reader_messages(layout))
        return RunFailure(text + SEE_LOG, errors) if errors else RunFailure(text)
    cause = text or finished.quote
    if text:
        reason = f"it ended with an error{SEE_LOG}"
    else:
        reason = finished.reason.replace(f": {cause}", SEE_LOG, 1) if cause else finished.reason
    return RunFailure(f"{reason}. {_NO_NETWORK}" if _FAILED_DOWNLOAD.search(cause) else reason, cause)


def _lines(layout: JobFolders, name: str) -> list[str]:
    text = (outputs.read_small(layout.output, name, _MAX_BYTES) or b"").decode(errors="replace")
    return list(map(printable, text.splitlines()))


def _with_shadowed(layout: JobFolders, report: list[str], *, with_names: bool) -> list[str]:
    """A report on the data with a line about the files of `note_shadowed`, before its notices and warnings."""
    noted = layout.shadowed
    if not noted.is_file():
        return report
    topics = [Line.parse(line).topic for line in report]
    at = next((at for at, topic in enumerate(topics) if topic in (Topic.NOTICE, Topic.WARNING)), len(report))
    names = noted.read_text("utf-8") if with_names else "some files"
    line = Line(Topic.UNUSED, f"{names}, replaced by the same path in train/")
    return [*report[:at], str(line), *report[at:]]


def _metrics(layout: JobFolders) -> dict[str, Scalar]:
    """A field for each number in metrics.json. The field metrics_left_out names the other values."""
    try:
        document = json_object(layout.output, METRICS)
    except Invalid as error:
        return {"metrics_left_out": f"all: {error.message}"}
    fields: dict[str, Scalar] = {}
    left_out: dict[str, list[str]] = defaultdict(list)
    for name, number in flatten(dict(sorted(document.items()))):
        field = f"metric_{name}"[:100]
        if number is None:
            left_out["not a number"].append(name)
        elif field in fields:
            left_out["repeated name"].append(name)
        elif len(fields) == _MOST_METRICS:
            left_out[f"over {_MOST_METRICS} metrics"].append(name)
        else:
            try:
                fields |= check_fields({field: as_field(number)})
            except Invalid:
                left_out["invalid name"].append(name)
    if left_out:
        fields["metrics_left_out"] = "; ".join(f"{_some(names)} ({why})" for why, names in left_out.items())
    return fields


def _some(names: list[str]) -> str:
    return few([printable(name)[:50] for name in names], 15)


def json_object(folder: Path, name: str, most: int = _MAX_BYTES) -> dict[str, Any]:
    """The JSON object in a file; an empty one if there is no file. Raises Invalid."""
    data = outputs.read_small(folder, name, most + 1)
    if data is None:
        return {}
    try:
        if len(data) > most:
            raise ValueError(f"it is over {most} bytes")
        value = json.loads(data)
        if not isinstance(value, dict):
            raise ValueError("it is not a JSON object")
    except (ValueError, RecursionError) as error:
        raise Invalid(f"{name} can't be read: {error}") from error
    return value
