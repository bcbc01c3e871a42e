"""alias: set, remove, list, require, unrequire and retrain."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import click

from polyshare.api import Aliases, AliasMove, RetrainingRule
from polyshare.cli.evaluate.metric import METRIC
from polyshare.cli.options import reading_parameters
from polyshare.cli.output import Output, cut, echo, table, warn, when, with_json
from polyshare.domain.scores import METRIC_NAMES, show_score

if TYPE_CHECKING:
    from polyshare.client import Client


@click.group()
def alias() -> None:
    """Manage movable names of versions, such as org/name@production."""


@alias.command("set")
@click.argument("ref")
@click.argument("name", metavar="ALIAS")
@click.option(
    "--sign",
    type=click.Path(dir_okay=False, path_type=Path),
    metavar="KEY",
    help="Sign the move with this Ed25519 SSH key.",
)
@click.option("--fewer-readers", is_flag=True, help="Move it even if some of its readers can't read this version.")
@click.option("--allow-revoked", is_flag=True, help="Accept revoked sources. The version itself must not be revoked.")
@with_json
def set_(out: Output, ref: str, name: str, sign: Path | None, fewer_readers: bool, allow_revoked: bool) -> None:
    """Point an alias at a version. Warns if its followers can't use the version, or must send other inputs."""
    with out.client() as client:
        found = client.set_alias(ref, name, sign=sign, fewer_readers=fewer_readers, allow_revoked=allow_revoked)
    out.answer(found, lambda: _print(found))


@alias.command()
@click.argument("ref", metavar="ORG/NAME@ALIAS")
@with_json
def remove(out: Output, ref: str) -> None:
    """Remove an alias. Its history is kept."""
    with out.client() as client:
        found = client.remove_alias(ref)
    out.answer(found, lambda: _print(found))


@alias.command("list")
@click.argument("ref")
@with_json
def list_(out: Output, ref: str) -> None:
    """Show the history of all aliases of an asset's name, their requirements, and their rounds of retraining."""
    with out.client() as client:
        found = client.aliases(ref)
        out.answer(found, lambda: _print(found))
        if not out.as_json:
            _warn_of_recalls(client, found.moves)


@alias.command()
@click.argument("ref", metavar="ORG/NAME@ALIAS")
@click.option("--dataset", required=True, metavar="REF", help="The dataset of the evaluation, in its current version.")
@click.option(
    "--where", multiple=True, metavar="'METRIC>=VALUE'", help=f"A bound of one of {METRIC_NAMES}; repeatable."
)
@click.option(
    "--no-worse",
    multiple=True,
    type=METRIC,
    metavar="METRIC",
    help="A version must be at least as good as the one that has the alias; repeatable.",
)
@reading_parameters
@with_json
def require(
    out: Output, ref: str, dataset: str, where: tuple[str, ...], no_worse: tuple[str, ...], parameters: dict[str, str]
) -> None:
    """Let an alias move only to versions with good scores on a dataset. Only for admins."""
    with out.client() as client:
        found = client.require(ref, dataset, where=where, no_worse=no_worse, parameters=parameters)
    out.answer(found, lambda: _print(found))


@alias.command(epilog="Example: polyshare alias unrequire acme/late@production")
@click.argument("ref", metavar="ORG/NAME@ALIAS")
@click.option("--dataset", metavar="REF", help="Only the requirement on this dataset.")
@with_json
def unrequire(out: Output, ref: str, dataset: str | None) -> None:
    """Remove the requirements of an alias. Only for admins."""
    with out.client() as client:
        found = client.unrequire(ref, dataset)
    out.answer(found, lambda: _print(found))


@alias.command()
@click.argument("ref", metavar="ORG/NAME@ALIAS")
@click.option("--dataset", metavar="ORG/NAME", help="The dataset whose new versions start a training.")
@click.option("--like", metavar="REF", help="The model whose training is repeated.  [default: the alias's version]")
@click.option("--stop", is_flag=True, help="Remove the rule.")
@with_json
def retrain(out: Output, ref: str, dataset: str | None, like: str | None, stop: bool) -> None:
    """Train on each new version of a dataset, and move the alias if its requirements are met. Only for admins."""
    if stop == (dataset is not None) or (stop and like):
        raise click.UsageError("pass either --dataset ORG/NAME or --stop")
    with out.client() as client:
        found = client.retrain(ref, dataset, like=like)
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
    ends: dict[str, float] = {}  # by alias: the time of its next move
    rows = []
    for move in found.moves:
        if not move.removed:
            until = when(ends[move.alias]) if move.alias in ends else "(current)"
            rows.append((move.alias, move.version, when(move.at), until, move.by))
        ends[move.alias] = move.at
    if rows:
        table(["ALIAS", "VERSION", "FROM", "UNTIL", "SET BY"], rows)
    elif not found.requirements:
        echo("none")
    for one in found.requirements:
        terms = [*one.where, *(f"no worse {metric}" for metric in one.no_worse)]
        read = "".join(f", read with {name}={value}" for name, value in one.parameters.items())
        echo(f"{one.alias} requires {' and '.join(terms)} on {one.dataset}{read}")
        if one.met_by:
            echo(f"  met by the translation {one.met_by}")
    for rule in found.rules:
        _print_rule(rule)
    for warning in found.warnings:
        warn(warning)
    if found.truncated:
        cut(f"only the newest {len(found.moves):,} changes are listed")


def _print_rule(rule: RetrainingRule) -> None:
    echo(f"{rule.alias} is retrained like {rule.like} on each new version of {rule.dataset}, as {rule.by}")
    for one in rule.rounds:
        echo(f"  {when(one.started)}  {one.dataset}  {one.model or '–'}  {one.outcome}")
        for score in one.scores:
            previous = "" if score.previous is None else f"; {score.previous_model} has {show_score(score.previous)}"
            echo(f"    {score.metric} on {score.dataset}: {show_score(score.value)}{previous}")
        if one.reason:
            echo(f"    {one.reason}")
    if rule.stopped:
        warn(rule.stopped)
