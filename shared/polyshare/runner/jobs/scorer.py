"""The two runs of an evaluation with a user's scoring program.

The first is our own. Of the dataset, it gets only the model's inputs, and it saves the model's answers. The second is
the user's program, which gets the whole dataset and these answers, but not the model.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import msgspec

from polyshare.core.domain.channels import ANSWERS, TEST, TRAINED, TRANSLATION
from polyshare.core.domain.evaluation import FILE, MAX_BYTES
from polyshare.core.domain.job_request import ScorerRequest
from polyshare.core.domain.log_tail import SEE_LOG
from polyshare.core.domain.metadata import MAX_NUMBER, Scalar
from polyshare.core.domain.metrics import flatten
from polyshare.core.domain.program_scores import (
    INPUT_FILES,
    MOST_SCORES,
    NAME_RULE,
    SCORE,
    SCORE_NAME,
    SCORER_HASH,
    SCORER_PROGRAM,
    SEEN_FILES,
    label_of,
)
from polyshare.core.domain.selection import few, is_chosen
from polyshare.errors import Invalid, printable
from polyshare.runner.jobs import contract, evaluation, results
from polyshare.runner.jobs.folders import JobFolders
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Finished, Mount, Prepared, Run
from polyshare.runner.translation import untrusted_files
from polyshare.toolkit.reports import counted

_SCHEMA = "polyshare/program-scores/1"
_ANSWERS = "/opt/ml/answers"  # in the first run
_PROGRAM = "program"  # the problem of a failure


class AnsweredRun(msgspec.Struct, frozen=True):
    """The file answered.json of the first run."""

    files: int
    rows: int
    seen_files: int
    warnings: list[str]


@dataclass
class ScoringFailed(Exception):
    """`problem` and `message` are as in a FailureFile. Only `cause` quotes the program, so it belongs in the log."""

    problem: str
    message: str
    cause: str = ""


@dataclass(frozen=True, slots=True)
class ScorerRuns:
    """An evaluation whose inputs are in `layout`. `options` are as for `evaluation.run_of`, with the `scorer`."""

    layout: JobFolders
    options: Mapping[str, Any]
    limits: Limits  # of each run
    log: Path
    execute: Callable[[Run], Finished]

    def score(self, gate: Prepared, environment: Prepared) -> dict[str, Scalar]:
        """Write the result to the folder `layout.model`, and return its metadata. Raises ScoringFailed, Invalid."""
        scorer: ScorerRequest = self.options["scorer"]
        answered = self._answer(gate, scorer["model_inputs"])
        self._run_program(environment, scorer)
        scores, warnings = _read_scores(self.layout, [*scorer["higher_is_better"], *scorer["lower_is_better"]])

        # The result lacks the seen files, so that it can be repeated without the training's datasets.
        counts = {INPUT_FILES: answered.files, "rows": answered.rows}
        result = {"schema": _SCHEMA, SCORER_HASH: scorer["hash"], **counts, "scores": scores}
        (self.layout.model / FILE).write_text(json.dumps(result, sort_keys=True), "utf-8")
        fields: dict[str, Scalar] = {SCORER_HASH: scorer["hash"], SCORER_PROGRAM: scorer["program"], **counts}
        fields |= {SCORE + label_of(name, scorer["hash"]): value for name, value in scores.items()}
        if answered.seen_files:
            fields[SEEN_FILES] = answered.seen_files
        return fields | evaluation.warnings_field([*warnings, *results.warnings(self.layout), *answered.warnings])

    def _answer(self, gate: Prepared, model_inputs: str) -> AnsweredRun:
        own = JobFolders(self.layout.work / "answering")
        answers = self.layout.channel(ANSWERS)
        for folder in (own.data, own.config, own.output, answers):
            folder.mkdir(parents=True)
        for channel in (self.layout.channel(TRANSLATION), *self.layout.data.glob(f"{TRAINED}*")):
            channel.rename(own.channel(channel.name))
        _link_chosen(self.layout.channel(TEST), model_inputs, own.channel(TEST))

        run = evaluation.run_of(gate, own, self.options, self.limits, self.log)
        mounts = (*run.mounts, Mount(answers, _ANSWERS, writable=True))
        finished = self.execute(replace(run, command=(*run.command, "--answers", _ANSWERS), mounts=mounts))
        if finished.status != "done":
            failure = evaluation.failure_of(own, finished)
            raise ScoringFailed(failure.problem, failure.message)
        return untrusted_files.decode(own.output / "answered.json", MAX_BYTES, AnsweredRun)

    def _run_program(self, environment: Prepared, scorer: ScorerRequest) -> None:
        run = contract.scoring(environment, self.layout, scorer["program"], scorer["parameters"], self.limits, self.log)
        finished = self.execute(run)
        if finished.status == "failed":
            reason = finished.reason.replace(f": {finished.quote}", SEE_LOG, 1) if finished.quote else finished.reason
            raise ScoringFailed(_PROGRAM, f"the scoring program failed: {reason}", finished.quote)
        if finished.status != "done":
            raise ScoringFailed(_PROGRAM, f"the scoring program was stopped ({finished.status}): {finished.reason}")


def _link_chosen(dataset: Path, pattern: str, target: Path) -> None:
    """Give a new folder those files of a dataset that match a pattern. Raises ScoringFailed if there are none."""
    paths = sorted(file.relative_to(dataset).as_posix() for file in dataset.rglob("*") if file.is_file())
    chosen = [path for path in paths if is_chosen(path, pattern)]
    if not chosen:
        raise ScoringFailed("data", f"the model's inputs, {pattern}, match none of the scored files: {few(paths)}")
    for path in chosen:
        (target / path).parent.mkdir(parents=True, exist_ok=True)
        (target / path).hardlink_to(dataset / path)


def _read_scores(layout: JobFolders, named: list[str]) -> tuple[dict[str, float], list[str]]:
    """The scores in metrics.json, and a warning about its other values. Raises ScoringFailed without a named one."""
    try:
        written = list(flatten(results.json_object(layout.output, results.METRICS)))
    except Invalid as error:
        message = f"the scoring program wrote no valid {results.METRICS}{SEE_LOG}"
        raise ScoringFailed(_PROGRAM, message, error.message) from error
    usable: dict[str, float] = {}
    for name, number in written:
        if number is not None and abs(number) < MAX_NUMBER and SCORE_NAME.fullmatch(name):
            usable.setdefault(name, float(number))
    if lacking := [name for name in named if name not in usable]:
        message = f"the scoring program wrote no finite number for {lacking[0]} to $SM_OUTPUT_DIR/{results.METRICS}"
        values = few([printable(f"{name}={number}"[:100]) for name, number in written], 10)
        cause = f"{results.METRICS} has {values}" if values else f"{results.METRICS} is missing or empty"
        raise ScoringFailed(_PROGRAM, message + SEE_LOG, cause)

    kept = list(dict.fromkeys([*named, *sorted(usable)]))[:MOST_SCORES]
    scores = {name: usable[name] for name in kept}
    if len(kept) == len(written):
        return scores, []
    rule = f"up to {MOST_SCORES} finite numbers are kept, each named by {NAME_RULE}"
    return scores, [f"left out of {results.METRICS}: {counted(len(written) - len(kept), 'value')}; {rule}"]
