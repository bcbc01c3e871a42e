"""Builds the run of an evaluation, and reads its result.

polyshare's own program scores a translation (an ONNX model) on a dataset, in the environment `uv:gate`. The optional
channel CHAMPION has a second translation, the *rival*, with which the first is compared.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import msgspec

from polyshare.core.api import Scoring
from polyshare.core.domain.channels import CHAMPION, CHAMPION_TRAINED, TEST, TRAINED, TRANSLATION
from polyshare.core.domain.evaluation import FILE, MAX_BYTES, OPTIONS
from polyshare.core.domain.metadata import LONGEST_VALUE, Scalar
from polyshare.core.domain.metrics import as_field
from polyshare.core.domain.scores import (
    CLASS,
    COMMON,
    EQUAL_ROWS,
    FIELDS,
    INHERITED,
    METRICS,
    POSITIVE,
    SEEN_ROWS,
    UNSCORED,
    UNSEEN,
    CommonScores,
)
from polyshare.errors import Invalid, printable
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.runner.jobs.contract import JobFolders
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import PROGRAMS, Finished, Mount, Prepared, Run
from polyshare.runner.translation import untrusted_files
from polyshare.runner.translation.runs import REPEATABLE

# These files are kept out of the result, so that it can be reproduced without the training's datasets.
_UNSEEN_FILE, _COMMON_FILE = "unseen.json", "common.json"
_COUNT_FILES = {SEEN_ROWS: "seen.json", EQUAL_ROWS: "equal.json"}
_IN, _OUT = "/opt/ml/input", "/opt/ml/output"
_MOST_WARNINGS, _LONGEST_TEXT = 8, 300


class FailureFile(msgspec.Struct, frozen=True):
    """The file failure.json. The message can quote the data; the problem is one of a few words."""

    problem: str
    message: str


def run_of(environment: Prepared, layout: JobFolders, options: Mapping[str, Any], limits: Limits, log: Path) -> Run:
    """Set up the run. `options` has `parameters` and the OPTIONS. Raises Invalid."""
    inputs = {"model": layout.channel(TRANSLATION), "data": layout.channel(TEST), "config": layout.config}
    _write_options(layout.config / "options.json", inputs["model"], options)
    command = ["python", f"{PROGRAMS}/evaluate.py", "--model", f"{_IN}/model", "--data", f"{_IN}/data"]
    command += ["--options", f"{_IN}/config/options.json", "--out", _OUT]
    if layout.channel(CHAMPION).is_dir():
        inputs[CHAMPION] = layout.channel(CHAMPION)
        _write_options(layout.config / "rival.json", inputs[CHAMPION], options)
        command += ["--rival", f"{_IN}/{CHAMPION}", "--rival-options", f"{_IN}/config/rival.json"]
    for option, prefix in (("--trained", TRAINED), ("--rival-trained", CHAMPION_TRAINED)):
        for folder in sorted(layout.data.glob(f"{prefix}*")):
            inputs[folder.name] = folder
            command.append(f"{option}={_IN}/{folder.name}")
    mounts = [Mount(folder, f"{_IN}/{name}") for name, folder in inputs.items()]
    mounts.append(Mount(layout.output, _OUT, writable=True))
    return Run(environment, tuple(command), tuple(mounts), REPEATABLE, limits, log)


def _write_options(file: Path, translation: Path, options: Mapping[str, Any]) -> None:
    rules = read_certificate(translation / "certificate.json").rules()
    chosen = {name: options[name] for name in ("parameters", *OPTIONS)}
    file.write_bytes(msgspec.json.encode({"rules": rules, **chosen}))


def failure_of(layout: JobFolders, finished: Finished) -> FailureFile:
    """Why a run did not succeed."""
    if finished.status != "failed":
        return FailureFile("limit", f"the evaluation was stopped ({finished.status}): {finished.reason}")
    with suppress(Invalid):
        found = untrusted_files.decode(layout.output / "failure.json", MAX_BYTES, FailureFile)
        return FailureFile(printable(found.problem[:20]), printable(found.message))
    return FailureFile("model", f"the evaluation ended without a result: {finished.reason}")


def keep_result(layout: JobFolders) -> dict[str, Scalar]:
    """Copy the result of a successful run to the folder `layout.model`, and return its metadata. Raises Invalid."""
    kept = untrusted_files.copy(layout.output / FILE, layout.model / FILE, MAX_BYTES)
    scoring = untrusted_files.decode(kept, MAX_BYTES, Scoring)
    fields: dict[str, Scalar] = {"task": scoring.task, "target": _short(scoring.target), "rows": scoring.rows}
    fields |= {INHERITED + name: printable(value) for name, value in scoring.inherited.items()}
    for metric, score in scoring.scores.items():
        for part, field in FIELDS.items():
            if (value := getattr(score, part)) is not None:
                fields[field.format(metric)] = as_field(value)
    if scoring.positive is not None:
        fields[POSITIVE] = printable(scoring.positive)
    for at, one in enumerate(scoring.classes):
        fields[f"{CLASS}{at}"] = msgspec.json.encode(one).decode()
    for field, file in _COUNT_FILES.items():
        if (layout.output / file).exists():
            fields[field] = untrusted_files.decode(layout.output / file, MAX_BYTES, int)
    if (layout.output / _UNSEEN_FILE).exists():
        unseen = untrusted_files.decode(layout.output / _UNSEEN_FILE, MAX_BYTES, dict[str, float])
        fields |= {UNSEEN + metric: as_field(unseen[metric]) for metric in METRICS if metric in unseen}
    if (layout.output / _COMMON_FILE).exists():
        fields[COMMON] = _as_text(untrusted_files.decode(layout.output / _COMMON_FILE, MAX_BYTES, CommonScores))
    if scoring.unscored_files:
        fields[UNSCORED] = scoring.unscored_files
    return fields | warnings_field(scoring.warnings)


def warnings_field(warnings: Sequence[str]) -> dict[str, Scalar]:
    """The field of a result with the first warnings; no field if there are none."""
    return {"warnings": "\n".join(map(_short, warnings[:_MOST_WARNINGS]))} if warnings else {}


def _as_text(common: CommonScores) -> str:
    """Returns the scores as JSON. If that is too long for a metadata field, the scores of each class are left out."""
    text = msgspec.json.encode(common).decode()
    if len(msgspec.json.encode(text)) <= LONGEST_VALUE:
        return text
    overall = {metric: values for metric, values in common.scores.items() if metric in METRICS}
    return msgspec.json.encode(msgspec.structs.replace(common, scores=overall)).decode()


def _short(text: str) -> str:
    return printable(text)[:_LONGEST_TEXT]
