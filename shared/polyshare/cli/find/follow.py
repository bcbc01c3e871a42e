"""The command `polyshare status`, and the live progress that it and other commands print while a job runs.

A stage is one timed step in an asset's history, such as "queued" or "running".
"""

from __future__ import annotations

import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Protocol

import click

from polyshare.cli import INTERRUPTED
from polyshare.cli.document import failure_of, print_data_report, print_title, whole_report, withdrawal_of
from polyshare.cli.find.stages import describe_stage, print_inbox_failure
from polyshare.cli.find.trainings import print_lines, print_newer_version
from polyshare.cli.find.translation_outcome import print_translation_of
from polyshare.cli.output import Output, echo, fields, following, label, style, warn, when, with_json
from polyshare.core.api import AssetDocument, LogPiece, Status
from polyshare.core.api.logs import LogReader
from polyshare.core.domain.assets import COMPLETE, reference_of, shown_state
from polyshare.core.domain.job_request import trained_by
from polyshare.core.waiting import polls
from polyshare.errors import Forbidden, PolyshareError, printable
from polyshare.verify.document import facts, job_request_of

if TYPE_CHECKING:
    from polyshare.client import Client

_LOG_LINES = 20
_EARLIER_OUTPUT = 2000  # bytes of earlier output to show if the training is already running
_LOG_SECONDS, _LONG_POLL, _RESTART_SECONDS = 1, 20, 120
_AFTER_THE_PROGRAM = ("publishing", "trained", "failed")  # the stages after the training program has ended
_REQUEST_SECONDS = 30  # to wait for the registry to request the translation of a trained model


@click.command()
@click.argument("ref")
@click.option("--follow", is_flag=True, help="Print changes, and your program's output, until the end.")
@with_json
def status(out: Output, ref: str, follow: bool) -> int:
    """Show the progress of an asset: a UUID, org/name or org/name@3. The exit code is 1 if its job failed."""
    with out.client() as client:
        print_newer_version(client, ref)
        if follow:
            return follow_asset(out, client, ref)
        found = client.status(ref)
        out.answer(found, lambda: _print(client, found))
    return _code(found)


def follow_asset(out: Output, client: Client, ref: str, *, is_announced: bool = False) -> int:
    """Print each stage and then the outcome. Returns exit code 1 if the job failed.

    With `is_announced`, the caller has already printed the asset's id and contract.
    """
    try:
        last = _follow(out, client, ref, is_new=is_announced)
        if last.state == "trained" and not last.erased and not out.as_json:
            document = client.document(last.id)
            _print_result(client, document)
            if document.request and document.request.request.get("translate"):
                last = _await_translation(out, client, last)
    except KeyboardInterrupt:
        echo(f"the job continues; to follow it again, run polyshare status {ref} --follow", err=True)
        return INTERRUPTED
    out.answer(last, lambda: _print_outcome(client, last, is_announced=is_announced))
    return _code(last)


def _print_result(client: Client, document: AssetDocument) -> None:
    for warning in str(facts(document).get("warnings", "")).splitlines():
        warn(warning)
    if lines := whole_report(client, document).lines:
        print_data_report(lines)
        echo()


def _await_translation(out: Output, client: Client, model: Status) -> Status:
    """Wait for the automatic translation of a trained model, and return the model's new status.

    An error while waiting only prints a warning, because the training has succeeded.
    """
    try:
        for _ in polls(_REQUEST_SECONDS, pause=0.1, longest=1):
            model = client.status(model.id)
            is_decided = any(stage.stage in ("translation registered", "not translated") for stage in model.stages)
            if model.translation or is_decided:
                break
        if model.translation is None or client.status(model.translation).finished:
            return model
        echo("the model is trained; waiting for its translation to ONNX")
        with _spinner(out) as spinner:
            for translation in client.follow(model.translation):
                spinner.update(_now(translation))
        return client.status(model.id)
    except PolyshareError as error:
        warn(f"the outcome of the translation is unknown: {error.message}")
        return model


def _follow(out: Output, client: Client, ref: str, *, is_new: bool) -> Status:
    found = client.status(ref)
    log = None if out.as_json else _own_programs_log(client, found, is_new=is_new)
    shown = 0
    with _spinner(out) as spinner:
        while True:
            for stage in found.stages[shown:]:
                if log and stage.stage in _AFTER_THE_PROGRAM:
                    print_lines(log.news(is_final=False))
                if not out.as_json and (text := describe_stage(stage, found)):
                    echo(f"{style(when(stage.at)[11:], dim=True)}  {text}")
            shown = max(shown, len(found.stages))
            if log and found.state != "queued":
                print_lines(log.news(is_final=found.finished))
            if found.finished:
                return found
            spinner.update(_now(found))
            seconds = _LOG_SECONDS if log and found.state == "running" else _LONG_POLL
            found = client.status(found.id, wait=seconds, since=found.cursor, patience=_RESTART_SECONDS)


def _own_programs_log(client: Client, job: Status, *, is_new: bool) -> LogReader | None:
    """An object that reads the new log lines of an unfinished training with the user's own program.

    Returns None for other assets, and for a built-in trainer, whose report is printed at the end. Unless the job
    `is_new`, most of its earlier output is skipped.
    """
    if job.kind != "model" or job.state not in ("queued", "running") or job.erased:
        return None
    request = job_request_of(client.document(job.id))
    if request is None or trained_by(request) == "trainer":
        return None

    def read(model: str, start: int) -> LogPiece:
        try:
            return client.log_piece(model, start)
        except Forbidden:  # the user can't read the data, and follows only the stages
            return LogPiece(b"", 0)

    log = LogReader(read, job.id)
    if not is_new:
        log.skip_to_last(_EARLIER_OUTPUT)
    return log


class _Spinner(Protocol):
    def update(self, text: str) -> None: ...


class _Still:
    def update(self, text: str) -> None:
        pass


@contextmanager
def _spinner(out: Output) -> Iterator[_Spinner]:
    if out.as_json or not sys.stdout.isatty():
        yield _Still()
        return
    from rich.console import Console

    with Console().status("waiting") as spinner:
        yield spinner


def _now(found: Status) -> str:
    from rich.markup import escape

    queue = f", place {found.position} in the queue" if found.position else ""
    log = _metrics(found) or found.log_tail.rstrip().rpartition("\n")[2][:100]
    state = escape(printable(found.state + queue))
    return f"{state}  [dim]{escape(printable(log))}[/dim]" if log else state


def _metrics(found: Status) -> str:
    values = {name: f"{value:.5g}" for name, value in found.metrics.items()} | found.non_finite_metrics
    return "  ".join(f"{name} {value}" for name, value in values.items())[:200]


def _print(client: Client, found: Status) -> None:
    state = withdrawal_of(found) or shown_state(found.state, found.cancelled)
    print_title(label(found.organisation, found.name, found.version, found.id), found.kind, state)
    started = found.stages[0].at if found.stages else time.time()
    for stage in found.stages:
        if text := describe_stage(stage, found):
            echo(f"  {when(stage.at)}  {f'+{stage.at - started:.1f} s':>10}  {text}")
    if found.position:
        echo(f"  place {found.position} in the queue")
    _print_outcome(client, found)
    print_inbox_failure(found)


def _print_outcome(client: Client, found: Status, *, is_announced: bool = False) -> None:
    _print_withdrawal(found)
    _print_job(client, found)
    if not found.translation_failure:
        print_translation_of(client, found)
    if found.skipped:
        name = f"{found.organisation}/{found.name}"
        echo(style(f"the name {name} skips this model of a retraining rule: {found.skipped}", fg="yellow", bold=True))
    if found.withheld:
        echo(style(found.withheld, fg="yellow", bold=True))
    contract = found.address
    if contract and not found.anchored:
        contract += "  (not on the ledger yet)"
    identity = [] if is_announced else [("id", found.id), ("contract", contract)]
    fields([*identity, ("translation", found.translation)])
    if found.translation_failure:  # last, because the user must act on it
        print_translation_of(client, found)
    else:
        _suggest_next_command(found)


def _print_withdrawal(found: Status) -> None:
    if found.revoked:
        echo(style("REVOKED", fg="red", bold=True) + f": polyshare show {reference_of(found)}")
    elif found.sources_revoked:
        echo(style("made from a REVOKED asset", fg="red", bold=True) + f": polyshare lineage {reference_of(found)}")
    if found.erased and any(one.stage == "pruned" for one in found.stages):
        echo("it was pruned, and its files were deleted")
    elif found.erased:
        progress = "complete" if found.erasure_complete else "not complete yet"
        echo(f"its files were erased; the erasure is {progress}")


def _print_job(client: Client, found: Status) -> None:
    """Print why a job failed, or the metrics and the last log lines of a running job."""
    has_failed = found.state == "failed"
    if found.cancelled:
        echo(style(found.reason, fg="yellow", bold=True))
    elif has_failed:
        echo(f"{style('failed', fg='red', bold=True)}: {failure_of(client, found)}")
    if _metrics(found) and not found.finished:
        echo(_metrics(found))
    has_cause_in_log = has_failed and (found.report or found.kind != "translation")
    if found.log_tail and (has_cause_in_log or not found.finished):
        echo(style("end of the log:", dim=True))
        for line in found.log_tail.rstrip().splitlines()[-_LOG_LINES:]:
            echo(f"  {line.expandtabs()}")


def _suggest_next_command(found: Status) -> None:
    if not found.finished:
        following(f"polyshare status {reference_of(found)} --follow")
    elif found.state == "failed":
        if found.report:
            following(f"polyshare fetch {reference_of(found)} --part report")
        if f"--resume {found.id}" in (found.reason or ""):
            following(f"polyshare model add --resume {reference_of(found)}")
        elif found.kind == "model":
            following(f"polyshare model add --like {reference_of(found)} --param NAME=VALUE")
    elif found.state in COMPLETE and not found.erased:
        command = "show" if found.state in ("trained", "evaluated") else "fetch"
        following(f"polyshare {command} {reference_of(found)}")


def _code(found: Status) -> int:
    return 1 if found.state == "failed" else 0
