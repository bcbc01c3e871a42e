"""Lists the values that a program saved beside a model in one file, and that may affect its answers.

An example is a threshold in a checkpoint. A translation of the model doesn't apply such an *item*. Known bookkeeping,
such as epochs and scores, is ignored. A `Key` has the dict keys and list indexes that lead to a value.
"""

from __future__ import annotations

import re
from argparse import Namespace
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import islice
from typing import Any

from polyshare.toolkit.model_files.thresholds import THRESHOLD

Key = tuple[str | int, ...]
_MAX_DEPTH, _MAX_ITEMS = 4, 200


def _words(alternatives: str) -> re.Pattern[str]:
    return re.compile(rf"(?<![a-z])({alternatives})(e?s)?(?![a-z])")


# The progress and the scores of a training, with all that they contain.
_PROGRESS = _words(
    r"opt|optim\w*|\w*sched\w*|amp|grad_?scaler|\w*precision\w*|epoch|step|iter\w*|loop|callback|rng\w*|random\w*|seed"
    r"|\w*loss|acc|accuracy|score|metric|hist\w*|auc|f1|r2|r?mse|mae|mape|prec|recall|err|error|cv|report|importance"
    r"|result|version|time\w*|date|second|elapsed|duration|at|val|valid\w*|test|train"
)
# The settings that the model was built with. Among them, only names that match _STEP are items.
_SETTINGS = _words(
    r"arg|kwarg|cfg|config\w*|\w*param\w*|setting|option|meta\w*|info|lr|rate|decay|momentum|dropout|size|dim|shape"
    r"|layer|hidden|width|depth|channel|n|num|feature|col|column|input"
)
_COMPUTATION = _words("mean|std|mu|sigma|scale|offset|shift|temperature|(y|target)_?(min|max|range)")
_STEP = re.compile(rf"{THRESHOLD.pattern}|{_COMPUTATION.pattern}")


def items(file: str, content: Any, accounted: Collection[Key], known: Sequence[Sequence[Any]]) -> dict[str, Any]:
    """The items in a file's content, each by its location, such as `model.pt[threshold]`.

    `accounted` are the keys of the models and transformers. `known` are lists that the translation has anyway.
    """
    return {place(file, key): value for key, value in _leaves(content, (), accounted) if is_item(key, value, known)}


def is_item(key: Key, value: Any, known: Sequence[Sequence[Any]]) -> bool:
    known_texts = [list(map(str, values)) for values in known if isinstance(values, list | tuple)]
    return _may_affect_answers(key, value) and _as_texts(value) not in known_texts


def names_a_step(name: str) -> bool:
    """Whether an item's name is that of a number with which a program computes, other than a threshold."""
    return bool(_COMPUTATION.search(name))


def place(file: str, key: Key) -> str:
    return file + "".join(f"[{part}]" for part in key)


def _is_progress(key: Key) -> bool:
    return any(_PROGRESS.search(str(part).lower()) for part in key)


def _leaves(content: Any, key: Key, accounted: Collection[Key]) -> Iterator[tuple[Key, Any]]:
    if key in accounted or _is_state_of_training(content):
        return
    if arguments := _parsed_arguments(content):
        yield from (((*key, name), value) for name, value in arguments.items() if _STEP.search(name))
        return
    leads_on = any(own[: len(key)] == key for own in accounted)
    is_settings = isinstance(content, Mapping) and bool(content and _SETTINGS.search(str(key).lower()))
    if not (leads_on or is_settings) or len(key) == _MAX_DEPTH:
        yield key, content
        return
    entries = content.items() if isinstance(content, Mapping) else enumerate(content)
    for name, inner in islice(entries, _MAX_ITEMS):
        yield from _leaves(inner, (*key, name if isinstance(name, int) else str(name)), accounted)


def _parsed_arguments(content: Any) -> dict[str, Any]:
    """The values of a program's Namespace. torch_weights reads that as a placeholder with plain `attributes`."""
    if isinstance(content, Namespace):
        return vars(content)
    attributes = getattr(content, "attributes", {}) if isinstance(content, dict) else {}
    are_plain = all(isinstance(value, str | int | float | list | tuple | None) for value in attributes.values())
    return attributes if are_plain else {}


def _is_state_of_training(content: Any) -> bool:
    """Whether this is the state of a PyTorch optimiser, scheduler or gradient scaler, under any name."""
    return isinstance(content, Mapping) and not content.keys().isdisjoint(("param_groups", "_last_lr", "growth_factor"))


def _may_affect_answers(key: Key, value: Any) -> bool:
    is_empty = value is None or (type(value) in (dict, list, tuple) and not value)
    if is_empty or isinstance(value, str) or not key or _is_progress(key[:-1]):
        return False
    name = str(key[-1]).lower()
    if THRESHOLD.search(name):
        return True
    if _is_progress(key):
        return False
    return bool(_STEP.search(name)) or not _SETTINGS.search(str(key).lower())


def _as_texts(value: Any) -> list[str] | None:
    """The names in a list, or in a mapping between names and their positions; None for other values."""
    if isinstance(value, Mapping):
        positions = list(range(len(value)))
        if list(value) == positions:
            return list(map(str, value.values()))
        return list(map(str, value)) if list(map(str, value.values())) == list(map(str, positions)) else None
    if getattr(value, "ndim", None) == 1:
        value = value.tolist()
    return list(map(str, value)) if isinstance(value, list | tuple) else None
