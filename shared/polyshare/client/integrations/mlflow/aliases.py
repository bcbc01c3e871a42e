"""Copies the aliases and stages of an imported model."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import Any

from polyshare.client import Client
from polyshare.client.integrations.mlflow.model import STAGES, stage_aliases
from polyshare.domain.foreign_aliases import is_alias, to_alias
from polyshare.errors import Conflict, Invalid


def copy_aliases(
    client: Client,
    name: str,
    aliases: Mapping[str, str],
    versions: Mapping[int, Any],
    numbers: Mapping[int, int],
    note: Callable[[str], None],
) -> None:
    """Set the aliases of org/name as in MLflow, but undo no change that was made here. Differences are noted.

    `versions` are MLflow's, and `numbers` has the number here for each imported one.
    """
    moves = client.aliases(name).moves
    last = {move.alias: move for move in reversed(moves)}
    wanted = _wanted(aliases, versions, last.keys(), note)
    for alias, number in wanted.items():
        target, move = numbers.get(number), last.get(alias)
        if target is None or (move and not move.removed and move.version == target):
            continue
        was_moved_away = any((one.alias, one.version) == (alias, target) for one in moves)
        if move and (was_moved_away or not (move.removed or move.version in numbers.values())):
            state = "stays removed" if move.removed else f"stays at version {move.version}"
            note(f"{name}@{alias} {state}; to follow MLflow: polyshare alias set {name}@{target} {alias}")
            continue
        try:
            client.set_alias(f"{name}@{target}", alias)
        except Conflict as error:
            note(f"the alias {alias} was not set: {error.message}")
        else:
            note(f"{name}@{alias} is version {target}" + (f", no longer {move.version}" if move else ""))
    for alias, move in last.items():
        if alias not in wanted and not move.removed and move.version in numbers.values():
            note(f"{name}@{alias} is not in MLflow; to remove it: polyshare alias remove {name}@{alias}")


def _wanted(
    aliases: Mapping[str, str], versions: Mapping[int, Any], used: Collection[str], note: Callable[[str], None]
) -> dict[str, int]:
    """MLflow's version numbers by alias. Its own aliases come first, then stages, then spellings in lower case."""
    wanted = {}
    for alias, number in aliases.items():
        try:
            wanted[to_alias(alias)] = int(number)
        except Invalid as error:
            note(f"an alias of version {number} was left out: {error.message}")
    for stage in STAGES:
        if newest := max((number for number, one in versions.items() if one.current_stage == stage), default=None):
            special, usual = stage_aliases(stage)
            if wanted.setdefault(usual, newest) != newest or special in used:
                wanted[special] = newest
    for lower in filter(is_alias, sorted({alias.lower() for alias in aliases})):
        meant = {int(number) for alias, number in aliases.items() if alias.lower() == lower}
        if len(meant) == 1:
            wanted.setdefault(lower, *meant)
    return wanted
