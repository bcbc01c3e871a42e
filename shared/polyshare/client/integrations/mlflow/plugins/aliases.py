"""Copies a model's aliases and stages, such as Production, from MLflow to polyshare's aliases during an import."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any

from polyshare.client import Client
from polyshare.client.integrations.mlflow.plugins.model import STAGES, stage_aliases
from polyshare.core.api import AliasMove
from polyshare.core.domain.foreign_aliases import is_alias, to_alias
from polyshare.errors import Conflict, Invalid


def copy_aliases(
    client: Client,
    name: str,
    aliases: Mapping[str, str],
    versions: Mapping[int, Any],
    numbers: Mapping[int, int],
    note: Callable[[str], None],
) -> None:
    """Set the aliases of org/name as in MLflow, but undo no change that a user made in polyshare.

    `note` reports the differences. `versions` has MLflow's versions by number, and `numbers` maps the MLflow number of
    each imported version to its number in polyshare.
    """
    moves = client.aliases(name).moves
    last = {move.alias: move for move in reversed(moves)}
    wanted = _wanted(aliases, versions, last.keys(), note)
    for alias, number in wanted.items():
        target, move = numbers.get(number), last.get(alias)
        if target is None or (move and not move.removed and move.version == target):
            continue
        if move and _was_changed_here(move, moves, target, numbers.values()):
            state = "stays removed" if move.removed else f"stays at version {move.version}"
            note(f"{name}@{alias} {state}; to follow MLflow: polyshare alias set {name}@{target} {alias}")
            continue
        note(_set_alias(client, name, alias, target, move))
    for alias, move in last.items():
        if alias not in wanted and not move.removed and move.version in numbers.values():
            note(f"{name}@{alias} is not in MLflow; to remove it: polyshare alias remove {name}@{alias}")


def _was_changed_here(last: AliasMove, moves: Sequence[AliasMove], target: int, imported: Collection[int]) -> bool:
    """Whether a user took the alias away from the target, or pointed it at a version that was not imported."""
    if any((one.alias, one.version) == (last.alias, target) for one in moves):
        return True
    return not last.removed and last.version not in imported


def _set_alias(client: Client, name: str, alias: str, target: int, last: AliasMove | None) -> str:
    """Point an alias at a version. Returns a note about the result."""
    try:
        client.set_alias(f"{name}@{target}", alias)
    except Conflict as error:
        return f"the alias {alias} was not set: {error.message}"
    if last is None:
        return f"{name}@{alias} is version {target}"
    return f"{name}@{alias} is version {target}, no longer {last.version}"


def _wanted(
    aliases: Mapping[str, str], versions: Mapping[int, Any], used: Collection[str], note: Callable[[str], None]
) -> dict[str, int]:
    """MLflow's version number for each alias to set.

    If names collide, MLflow's own aliases take precedence, then its stages, then the lower-case spellings of aliases.
    """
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
