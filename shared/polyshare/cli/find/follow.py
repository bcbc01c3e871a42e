"""status."""

from __future__ import annotations

import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Protocol

import click

from polyshare.api import Status
from polyshare.cli import INTERRUPTED
from polyshare.cli.document import print_data_report
from polyshare.cli.output import Output, echo, fields, following, label, style, when, with_json
from polyshare.domain.assets import COMPLETE
from polyshare.domain.metadata import Metadata
from polyshare.errors import printable

if TYPE_CHECKING:
    from polyshare.client import Client

_LOG_LINES = 20


@click.command()
@click.argument("ref")
@click.option("--follow", is_flag=True, help="Print changes until the asset is finished.")
@with_json
def status(out: Output, ref: str, follow: bool) -> int:
    """Show the progress of an asset: a UUID, org/name or org/name@3. Exit code 1: its job failed."""
    with out.client() as client:
        if follow:
            return follow_asset(out, client, ref)
        found = client.status(ref)
    out.answer(found, lambda: _print(found))
    return _code(found)


def follow_asset(out: Output, client: Client, ref: str) -> int:
    """Print each stage and then the outcome. Returns exit code 1 if the job failed."""
    try:
        last = _follow(out, client, ref)
    except KeyboardInterrupt:
        echo(f"it continues without you: polyshare status {ref} --follow", err=True)
        return INTERRUPTED
    if last.state == "trained" and not last.erased and not out.as_json:
        from polyshare.verify.document import data_report, facts

        document = client.document(last.id)
        if warning := facts(document).get("warnings"):
            echo(f"{style('warning', fg='yellow', bold=True)}: {warning}")
        if report := data_report(document):
            print_data_report(report)
            echo()
    if last.state == "translated" and not last.erased and not out.as_json:
        result = client.document(last.id).result
        found = Metadata.from_json(result.metadata).values() if result else {}
        echo("verdict: " + "; ".join(str(found[name]) for name in ("agreement", "reduction") if name in found))
    out.answer(last, lambda: _print_outcome(last))
    return _code(last)


def _follow(out: Output, client: Client, ref: str) -> Status:
    found: Status | None = None
    shown = 0
    with _spinner(out) as spinner:
        for found in client.follow(ref):
            if not out.as_json:
                for stage in found.stages[shown:]:
                    detail = f"  {stage.detail}" if stage.detail else ""
                    echo(f"{style(when(stage.at)[11:], dim=True)}  {stage.stage}{detail}")
            shown = max(shown, len(found.stages))
            spinner.update(_now(found))
    assert found is not None
    return found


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


def _print(found: Status) -> None:
    name = label(found.organisation, found.name, found.version, found.id)
    echo(f"{name}  {found.kind.replace('_', ' ')}  {style(found.state, fg=_colour(found), bold=True)}")
    started = found.stages[0].at if found.stages else time.time()
    for stage in found.stages:
        detail = f"  {stage.detail}" if stage.detail else ""
        echo(f"  {when(stage.at)}  {f'+{stage.at - started:.1f} s':>10}  {stage.stage}{detail}")
    if found.position:
        echo(f"  place {found.position} in the queue")
    _print_outcome(found)


def _colour(found: Status) -> str:
    if found.state == "failed":
        return "red"
    return "green" if found.finished else "yellow"


def _print_outcome(found: Status) -> None:
    _print_withdrawal(found)
    _print_job(found)
    contract = found.address
    if contract and not found.anchored:
        contract += "  (not on the ledger yet)"
    fields([("id", found.id), ("contract", contract), ("translation", found.translation)])
    _suggest_next_command(found)


def _print_withdrawal(found: Status) -> None:
    if found.revoked:
        echo(style("REVOKED", fg="red", bold=True) + f": polyshare show {found.id}")
    elif found.sources_revoked:
        echo(style("made from a REVOKED asset", fg="red", bold=True) + f": polyshare lineage {found.id}")
    if found.erased:
        progress = "complete" if found.erasure_complete else "not complete yet"
        echo(f"its files were erased; the erasure is {progress}")


def _print_job(found: Status) -> None:
    """The reason of a failure, or how far a running job is."""
    has_failed = found.state == "failed"
    if has_failed:
        echo(f"{style('failed', fg='red', bold=True)}: {found.reason}")
    if _metrics(found) and not found.finished:
        echo(_metrics(found))
    if found.log_tail and (has_failed or not found.finished):
        echo(style("end of the log:", dim=True))
        for line in found.log_tail.rstrip().splitlines()[-_LOG_LINES:]:
            echo(f"  {line.expandtabs()}")


def _suggest_next_command(found: Status) -> None:
    if not found.finished:
        following(f"polyshare status {found.id} --follow")
    elif found.report and found.state == "failed":
        following(f"polyshare fetch {found.id} --part report")
    elif found.state in COMPLETE and not found.erased:
        following(f"polyshare fetch {label(found.organisation, found.name, found.version, found.id)}")


def _code(found: Status) -> int:
    return 1 if found.state == "failed" else 0
