"""The commands `polyshare alias set`, `remove`, `list`, `require`, `unrequire` and `retrain`.

A move is one change of an alias. A round is one run of a retraining rule, on one new version of its dataset.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import click

from polyshare.cli.evaluate.metric import METRIC
from polyshare.cli.evaluate.scorer import ScorerOptions, describe, with_scorer
from polyshare.cli.options import reading_parameters
from polyshare.cli.output import Output, cut, echo, fields, heading, table, warn, when, with_json
from polyshare.cli.units import moment, read_age
from polyshare.core.api import Aliases, AliasMove, Holding, RetrainingRound, RetrainingRule
from polyshare.core.domain.assets import Reference
from polyshare.core.domain.limits import show_seconds
from polyshare.core.domain.scores import METRIC_NAMES, show_score

if TYPE_CHECKING:
    from polyshare.client import Client

_REASON = click.option("--reason", help="Why the alias moves. All its readers see this, and it can't be erased.")


@click.group()
def alias() -> None:
    """Manage movable names of versions, such as org/name@production."""


@alias.command("set")
@click.argument("ref")
@click.argument("name", metavar="ALIAS")
@_REASON
@click.option(
    "--sign",
    type=click.Path(dir_okay=False, path_type=Path),
    metavar="KEY",
    help="Sign the move with this Ed25519 SSH key.",
)
@click.option("--fewer-readers", is_flag=True, help="Move it even if some of its readers can't read this version.")
@click.option("--allow-revoked", is_flag=True, help="Accept revoked sources. The version itself must not be revoked.")
@with_json
def set_(
    out: Output, ref: str, name: str, reason: str | None, sign: Path | None, fewer_readers: bool, allow_revoked: bool
) -> None:
    """Point an alias at a version. Warns if its followers can't use the version, or must send other inputs.

    If the version needs an approval, this command gives it.
    """
    with out.client() as client:
        found = client.set_alias(
            ref, name, reason=reason, sign=sign, fewer_readers=fewer_readers, allow_revoked=allow_revoked
        )
    out.answer(found, lambda: _print(found))


@alias.command()
@click.argument("ref", metavar="ORG/NAME@ALIAS")
@_REASON
@with_json
def remove(out: Output, ref: str, reason: str | None) -> None:
    """Remove an alias. Its history is kept."""
    with out.client() as client:
        found = client.remove_alias(ref, reason=reason)
    out.answer(found, lambda: _print(found))


@alias.command("list")
@click.argument("ref")
@click.option(
    "--at",
    metavar="7d|'2027-01-31 14:00'",
    help="Show only the versions that had the aliases at this time, with their data, scores and approvers.",
)
@with_json
def list_(out: Output, ref: str, at: str | None) -> None:
    """Show the history of all aliases of an asset's name, their requirements, and their rounds of retraining."""
    time = moment(at, "--at", direction=-1)
    with out.client() as client:
        found = client.aliases(ref, at=time)
        out.answer(found, lambda: _print_held(found.held, time) if time else _print(found))
        if not out.as_json and not at:
            _warn_of_recalls(client, found.moves)


@alias.command()
@click.argument("ref", metavar="ORG/NAME@ALIAS")
@click.option("--dataset", metavar="REF", help="The dataset of the evaluation, in its current version.")
@click.option(
    "--where",
    multiple=True,
    metavar="'METRIC>=VALUE'",
    help=f"A bound of one of {METRIC_NAMES}, or of a program's named score; repeatable.",
)
@click.option(
    "--no-worse",
    multiple=True,
    type=METRIC,
    metavar="METRIC",
    help="A version must be at least as good as the one that has the alias; repeatable.",
)
@reading_parameters
@with_scorer
@click.option("--approval", is_flag=True, help="Only an admin who didn't register a version can give it the alias.")
@click.option(
    "--max-origin-age",
    metavar="DURATION",
    callback=read_age,
    help="Only a delivered version whose origin's proof is at most this old; for example 30d.",
)
@with_json
def require(
    out: Output,
    ref: str,
    dataset: str | None,
    where: tuple[str, ...],
    no_worse: tuple[str, ...],
    parameters: dict[str, str],
    scorer: ScorerOptions,
    approval: bool,
    max_origin_age: int | None,
) -> None:
    """Let an alias move only to versions with good scores on a dataset, or with an approval. Only for admins."""
    with out.client() as client:
        program = scorer.register(out, client, dataset, Reference.parse(ref).organisation)
        found = client.require(
            ref,
            dataset,
            where=where,
            no_worse=no_worse,
            parameters=parameters,
            scorer=program,
            approval=approval,
            max_origin_age=max_origin_age,
        )
    out.answer(found, lambda: _print(found))


@alias.command()
@click.argument("ref", metavar="ORG/NAME@ALIAS")
@click.option("--dataset", metavar="REF", help="Only the requirement on this dataset.")
@click.option("--approval", is_flag=True, help="Only the demand for approvals.")
@click.option("--max-origin-age", is_flag=True, help="Only the limit on the age of the origin's proof.")
@with_json
def unrequire(out: Output, ref: str, dataset: str | None, approval: bool, max_origin_age: bool) -> None:
    """Remove the requirements of an alias. Only for admins."""
    with out.client() as client:
        found = client.unrequire(ref, dataset, approval=approval, max_origin_age=max_origin_age)
    out.answer(found, lambda: _print(found))


@alias.command()
@click.argument("ref", metavar="ORG/NAME@ALIAS")
@click.option("--dataset", metavar="ORG/NAME", help="The dataset whose new versions start a training.")
@click.option("--like", metavar="REF", help="The model whose training is repeated.  [default: the alias's version]")
@click.option(
    "--charset", metavar="NAME", help="The character set of the new data, such as cp1252.  [default: Unicode]"
)
@click.option("--resume", is_flag=True, help="Set the same rule again, after it has stopped or was paused.")
@click.option("--stop", is_flag=True, help="Remove the rule.")
@with_json
def retrain(
    out: Output, ref: str, dataset: str | None, like: str | None, charset: str | None, resume: bool, stop: bool
) -> None:
    """Train on each new version of a dataset, and move the alias if its requirements are met. Only for admins."""
    if sum((dataset is not None, resume, stop)) != 1 or (dataset is None and (like or charset)):
        raise click.UsageError("pass either --dataset ORG/NAME, --resume or --stop")
    with out.client() as client:
        found = client.resume_retraining(ref) if resume else client.retrain(ref, dataset, like=like, charset=charset)
    out.answer(found, lambda: _print(found))


def current_aliases(moves: Sequence[AliasMove], asset: str) -> list[str]:
    """An asset's current aliases. `moves` are newest first."""
    return sorted(move.alias for move in _current(moves) if move.asset == asset)


def _current(moves: Sequence[AliasMove]) -> list[AliasMove]:
    newest = {move.alias: move for move in reversed(moves)}
    return [move for move in newest.values() if not move.removed]


def _warn_of_recalls(client: Client, moves: Sequence[AliasMove]) -> None:
    for move in _current(moves):
        status = client.status(move.asset)
        target = f"{move.alias} points to version {move.version}"
        if status.revoked:
            warn(f"{target}, which is REVOKED")
        elif status.erased:
            warn(f"{target}, which was erased")
        elif status.sources_revoked:
            warn(f"{target}, which was made from a REVOKED asset")


def _print(found: Aliases) -> None:
    _print_moves(found.moves)
    if not (found.moves or found.requirements or found.need_approval or found.max_origin_ages):
        echo("none")
    for one in found.requirements:
        terms = [*one.where, *(f"no worse {metric}" for metric in one.no_worse)]
        read = "".join(f", read with {name}={value}" for name, value in one.parameters.items())
        echo(f"{one.alias} requires {' and '.join(terms)} on {one.dataset}{read}")
        if one.scorer:
            echo(f"  scoring program: {describe(one.scorer)}")
        if one.met_by:
            echo(f"  met by the translation {one.met_by}")
    for name in found.need_approval:
        echo(f"{name} requires an approval")
    for name, age in found.max_origin_ages.items():
        echo(f"{name} requires a proof of the origin that is at most {show_seconds(age)} old")
    for rule in found.rules:
        _print_rule(rule)
    for warning in found.warnings:
        warn(warning)
    if found.truncated:
        cut(f"only the newest {len(found.moves):,} changes are listed")


def _print_moves(moves: Sequence[AliasMove]) -> None:
    """Print the history of aliases as a table. A column for approvers or reasons appears only if a move has one."""
    ends: dict[str, AliasMove] = {}  # by alias: its next move
    rows = []
    for move in moves:
        if not move.removed:
            rows.append(_row(move, ends.get(move.alias)))
        ends[move.alias] = move
    if rows:
        titles = [title for title in rows[0] if any(row[title] for row in rows)]
        table(titles, [[row[title] for title in titles] for row in rows])


def _row(move: AliasMove, end: AliasMove | None) -> dict[str, object]:
    reasons = [move.reason] if move.reason else []
    if end and end.removed and end.reason:
        reasons.append(f"removed: {end.reason}")
    return {
        "ALIAS": move.alias,
        "VERSION": move.version,
        "FROM": when(move.at),
        "UNTIL": when(end.at) if end else "(current)",
        "SET BY": move.by,
        "APPROVED BY": move.approved_by or "",
        "REASON": "; ".join(reasons),
    }


def _print_held(held: Sequence[Holding], time: float) -> None:
    if not held:
        echo(f"no version that you can read had an alias at {when(time)}")
    for one in held:
        heading(f"{one.move.alias} pointed to {one.model}")
        facts = [
            ("since", when(one.move.at)),
            ("set by", one.move.by),
            ("approved by", one.move.approved_by or "nobody; it needed no approval"),
            ("reason", one.move.reason),
            ("data", ", ".join(one.data) or None),
        ]
        for scored in one.evaluations:
            scores = ", ".join(f"{metric} {show_score(value)}" for metric, value in scored.scores.items())
            facts.append(("scores", "; ".join([f"on {scored.dataset}: {scores}", *scored.warnings])))
        fields(facts)


def _print_rule(rule: RetrainingRule) -> None:
    read = f", read as {rule.charset}" if rule.charset else ""
    echo(f"{rule.alias} is retrained like {rule.like} on each new version of {rule.dataset}{read}, as {rule.by}")
    for one in rule.rounds:
        _print_round(one, rule.alias)
    if rule.stopped:
        warn(rule.stopped)


def _print_round(found: RetrainingRound, name: str) -> None:
    echo(f"  {when(found.started)}  {found.dataset}  {found.model or '–'}  {found.outcome}")
    for score in found.scores:
        rows = f"{score.unseen_rows:,} unseen rows of " if score.unseen_rows else ""
        previous = "" if score.previous is None else f"; {score.previous_model} has {show_score(score.previous)}"
        echo(f"    {score.metric} on {rows}{score.dataset}: {show_score(score.value)}{previous}")
    if found.reason:
        echo(f"    {found.reason}")
    if found.approved_by:
        echo(f"    approved by {found.approved_by}")
    elif found.outcome == "needs approval":
        echo(f"    to approve it: polyshare alias set {found.model} {name} --reason TEXT")
