"""Finds the spare checkpoints among the files that were taken from the working folder for the model.

A *spare* checkpoint is one that the model doesn't need. A file is spare only if the observer, which watches the
training, saw that one network was saved several times. Even then, a program can have trained that object again for each
fold or each site. So the files must also form a *series*, whose names differ only in a counter. A series keeps one
member, or none if the chosen model is another save of the same network.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping
from pathlib import PurePath

_COUNTED = re.compile(r"(epoch|step|iter(ation)?|checkpoint|ckpt)[-_=. ]?\d", re.IGNORECASE)
_LAST = re.compile(r"(?<![a-z])(last|latest)(?![a-z])|^(checkpoint|ckpt)\.", re.IGNORECASE)
_NUMBER = re.compile(r"(?P<member>(fold|member|seed|rank|horizon|(?<![a-z])h)[-_= ]?\d+)|\d+", re.IGNORECASE)
_PART = re.compile(r"(\.index|\.data-\d+-of-\d+|-\d+-of-\d+\.\w+|(?<=\.onnx)[._]data)$")  # of one checkpoint

Origins = Mapping[PurePath, frozenset[int]]  # the ids of the networks in each file; the chosen file comes first


def spare(paths: Iterable[PurePath], observed: Origins) -> list[PurePath]:
    """Returns the paths that belong to spare checkpoints."""
    checkpoints = {path: _checkpoint_of(path) for path in paths}
    origins: dict[PurePath, frozenset[int]] = {}
    for path, networks in observed.items():
        origins[_checkpoint_of(path)] = origins.get(_checkpoint_of(path), frozenset()) | networks
    all_series: dict[str, list[PurePath]] = defaultdict(list)
    for checkpoint in dict.fromkeys(checkpoints.values()):
        all_series[_without_counters(checkpoint)].append(checkpoint)
    unneeded = {checkpoint for series in all_series.values() for checkpoint in _unneeded(series, origins)}
    return [path for path, checkpoint in checkpoints.items() if checkpoint in unneeded]


def _unneeded(series: list[PurePath], origins: Origins) -> list[PurePath]:
    observed = [checkpoint for checkpoint in origins if checkpoint in series]
    is_one_network = len({origins[checkpoint] for checkpoint in observed}) == 1
    if not is_one_network:
        return []
    proven = series if len(observed) > 1 else observed  # the observer describes only the newest files of a long series
    kept = _chosen_instead(observed, origins) or observed[0]
    return [checkpoint for checkpoint in proven if checkpoint != kept]


def _chosen_instead(observed: list[PurePath], origins: Origins) -> PurePath | None:
    """The chosen model, if it is another save of the network of these checkpoints."""
    chosen = next(iter(origins))
    name = observed[0].name
    is_a_checkpoint = len(observed) > 1 or _COUNTED.search(name) or _LAST.search(name)
    is_same = origins[chosen] == origins[observed[0]] and _members(chosen) == _members(observed[0])
    has_weights = chosen.suffix != ".onnx"  # an export doesn't replace them
    return chosen if is_a_checkpoint and is_same and has_weights else None


def _checkpoint_of(path: PurePath) -> PurePath:
    """Returns the path that identifies a file's checkpoint.

    That is a folder such as checkpoint-500, the common start of the names of a checkpoint's parts, or the file itself.
    """
    if not _COUNTED.search(path.name):
        for folder in path.parents:
            if _COUNTED.match(folder.name):
                return folder
    return path.parent / _PART.sub("", path.name)


def _without_counters(checkpoint: PurePath) -> str:
    """Returns a path with # for each counter. Numbers before a named counter, as in resnet18-epoch3.pt, stay."""
    counter = _COUNTED.search(checkpoint.name)
    start = counter.start() if counter else 0
    rest = _NUMBER.sub(lambda number: number["member"] or "#", checkpoint.name[start:])
    return f"{checkpoint.parent}/{checkpoint.name[:start]}{rest}"


def _members(checkpoint: PurePath) -> list[str]:
    """Returns the parts of a path that name a member of an ensemble, such as fold3.

    A program can train one object again for each member.
    """
    return [number["member"] for number in _NUMBER.finditer(str(checkpoint)) if number["member"]]
