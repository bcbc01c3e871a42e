"""alias set, alias remove, alias list."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import click

from polyshare.api import Aliases, AliasMove
from polyshare.cli.output import Output, cut, echo, table, when, with_json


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
@with_json
def set_(out: Output, ref: str, name: str, sign: Path | None) -> None:
    """Point an alias at a version, for example: polyshare alias set org/name@3 production."""
    with out.client() as client:
        found = client.set_alias(ref, name, sign=sign)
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
    """Show the history of all aliases of an asset's name."""
    with out.client() as client:
        found = client.aliases(ref)
    out.answer(found, lambda: _print(found))


def current_aliases(moves: Sequence[AliasMove], asset: str) -> list[str]:
    """An asset's current aliases. `moves` are newest first."""
    newest = {move.alias: move for move in reversed(moves)}
    return sorted(alias for alias, move in newest.items() if move.asset == asset and not move.removed)


def _print(found: Aliases) -> None:
    ends: dict[str, float] = {}  # by alias: the time of its next move
    rows = []
    for move in found.moves:
        if not move.removed:
            until = when(ends[move.alias]) if move.alias in ends else "now"
            rows.append((move.alias, move.version, when(move.at), until, move.by))
        ends[move.alias] = move.at
    if rows:
        table(["ALIAS", "VERSION", "FROM", "UNTIL", "SET BY"], rows)
    else:
        echo("none")
    if found.truncated:
        cut(f"only the newest {len(found.moves):,} changes are listed")
