"""The commands `polyshare logs` and `polyshare compare`."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import click

from polyshare.cli.output import Output, cut, echo, label, show_value, table, with_json
from polyshare.core.api.comparison import EVALUATED_KINDS, curve_facts, evaluation_facts
from polyshare.core.api.logs import LogReader, resumed_trainings
from polyshare.core.domain.assets import State, reference_of
from polyshare.core.domain.log_tail import LogFollower
from polyshare.core.domain.training_log import lacks_lines, read_metrics
from polyshare.core.waiting import FOREVER, polls
from polyshare.errors import Forbidden
from polyshare.verify.document import facts, side_by_side

if TYPE_CHECKING:
    from polyshare.client import Client
    from polyshare.core.api import AssetDocument

_LONG_TAIL = 8 * 1024  # bytes; a tail is cut to 16 KiB, and then to whole lines


@click.command()
@click.argument("ref")
@click.option("--follow", is_flag=True, help="Print new lines until the job is finished.")
@click.option("--metrics", is_flag=True, help="Print the metrics in the log as a table, step by step.")
@with_json
def logs(out: Output, ref: str, follow: bool, metrics: bool) -> None:
    """Print the log of a training or translation, also while it runs."""
    with out.client() as client:
        print_newer_version(client, ref)
        if metrics:
            _print_metrics(out, client, client.status(ref).id)
        elif follow and not out.as_json:
            print_lines(_news(client, ref))
        else:
            found = _log(client, client.status(ref).id)
            out.answer({"log": found}, lambda: print_lines(found.splitlines()))


def print_newer_version(client: Client, ref: str) -> None:
    """Print a note if `ref` is a name without a version, and the job of a newer version is queued or running.

    Such a name stands for the newest usable version, which may not be the one that the user wants to see.
    """
    if "@" in ref or "/" not in ref:
        return
    found = client.status(ref)
    for newest in client.list(organisation=found.organisation, name=found.name, limit=1).assets:
        if newest.id != found.id and newest.state in (State.QUEUED, State.RUNNING):
            echo(f"this is {reference_of(found)}; the newer {reference_of(newest)} is {newest.state}", err=True)


def print_lines(lines: Iterable[str]) -> None:
    for line in lines:
        echo(line.rstrip("\r\n").expandtabs())


def _log(client: Client, asset: str) -> str:
    """A job's log. Prints a warning if it is incomplete."""
    status, log = client.status(asset), client.log(asset)
    size = len(log.encode())
    is_whole = status.finished and status.report
    if lacks_lines(log, size):
        cut("this log has reached its limit, so lines and their metrics are missing")
    elif not is_whole and log == status.log_tail and size > _LONG_TAIL:
        cut("the beginning of this log may be missing, because only the job's report has all of it")
    return log


def _print_metrics(out: Output, client: Client, model: str) -> None:
    trainings = resumed_trainings(client.log_piece, model)
    steps = [step for training in trainings for step in read_metrics(_log(client, training))]
    names = list(dict.fromkeys(name for step in steps for name in step))
    out.answer(
        [{name: n if math.isfinite(n) else str(n) for name, n in step.items()} for step in steps],
        lambda: table(names, [[f"{step[name]:.7g}" if name in step else "–" for name in names] for step in steps]),
    )


@click.command()
@click.argument("refs", nargs=-1, required=True, metavar="REF...")
@with_json
def compare(out: Output, refs: tuple[str, ...]) -> None:
    """Show the parameters, scores, inputs and sizes in which models differ, and their recalls and aliases.

    The scores include those of the evaluations, and the last value of each metric in the logs, if you can read them.
    """
    with out.client() as client:
        documents = [client.document(ref) for ref in refs]
        families = [client.lineage(document.id) for document in documents]
        columns = [_column(client, document) for document in documents]
    marks = [family.marks(family.assets[0]) for family in families]
    names = [label(one.organisation, one.name, one.version, one.id) for one in documents]

    def print_text() -> None:
        rows = [[fact, *map(show_value, values)] for fact, values in side_by_side(columns)]
        if any(marks):
            rows.insert(0, ["standing", *(", ".join(own) or "–" for own in marks)])
        table(["", *names], rows)

    marked = [column | {"standing": own} for column, own in zip(columns, marks, strict=True)]
    out.answer(dict(zip(names, marked, strict=True)), print_text)


def _column(client: Client, document: AssetDocument) -> dict[str, Any]:
    found = facts(document)
    if document.kind == "model":
        with suppress(Forbidden):  # the log needs read access to the training's inputs
            found |= curve_facts({name: value for step in client.metrics(document.id) for name, value in step.items()})
    if document.kind in EVALUATED_KINDS:
        found |= evaluation_facts(client.evaluations(document.id).evaluations)
    return found


def _news(client: Client, ref: str) -> Iterator[str]:
    """Yield the lines of a job's log as they appear, until the job is finished."""
    asset = client.status(ref).id  # a name can get a newer version meanwhile
    reader, follower = LogReader(client.log_piece, asset), LogFollower()
    for _ in polls(FOREVER, pause=1):
        status = client.status(asset, patience=60)
        yield from reader.news(is_final=status.finished)
        if not reader.position:  # the registry has only the end of this log
            text = client.log(asset) if status.finished else status.log_tail
            yield from follower.news(text, is_final=status.finished)
        if status.finished:
            return
