"""Notes how a training program calls its estimators and boosters, and repeats these calls on the saved models.

The answers are later compared with those of the models' translations. Repeating a call ("asking") can change a model,
so it waits until the program has ended. It takes only a few rows of each call.
"""

from __future__ import annotations

import math
import numbers
import re
import sys
import weakref
from collections import deque
from contextlib import nullcontext, suppress
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from polyshare.toolkit.observer.notes import InputSamples, LiveAnswers, SavedModel
from polyshare.toolkit.observer.sample import MAX_ASKED, MAX_ASKED_MODELS, MIN_ROWS, Sample
from polyshare.toolkit.observer.watch import saving, session

METHODS = ("predict", "predict_proba", "decision_function", "inplace_predict")
_MAX_CALLS = 4  # distinct calls that are kept for a model
# Arguments that can have a value for each row, but that only say how the model learns.
_OF_LEARNING = re.compile(r"weight|label|group|qid|feature|pairs|position|timestamp|^[xy](_|$)", re.IGNORECASE)


@dataclass(frozen=True)
class BoosterRows:
    """The notes about a booster's own data container, such as a DMatrix."""

    received: InputSamples
    count: int
    is_sparse: bool
    missing: object  # the value that stands for a missing one
    rows: Any = None  # a few, if the booster predicts without that container


@dataclass(frozen=True)
class _Call:
    method: str
    args: list[Any]  # the first has a few rows, in the program's own container
    kwargs: dict[str, Any]
    sample: Sample  # has these rows at its `few_places`
    text: str  # the call in words, without any value


@dataclass
class _Use:
    """The calls of a model since its last fit."""

    fit: _Call | None = None
    calls: dict[str, _Call] = field(default_factory=dict)  # by their options
    fields: dict[str, Any] = field(default_factory=dict)  # of the description, so that XGBoost's translation matches


datasets = saving.ByIdentity[BoosterRows]()
uses = saving.ByIdentity[_Use]()
owners = saving.ByIdentity[weakref.ref[Any]]()  # the estimator of a booster
_saved_as = saving.ByIdentity[list[SavedModel]]()
_kept: deque[object] = deque(maxlen=MAX_ASKED_MODELS)  # the program may drop a model that it has saved


def note_dataset(dataset: object, data: Any, received: InputSamples, missing: object) -> None:
    is_sliced = hasattr(dataset, "slice") or not received.training
    rows = None if is_sliced else _few_rows(data, received.training[0])
    datasets[dataset] = BoosterRows(received, _count(data), hasattr(data, "tocsr"), missing, rows)


def row_arguments(data: Any, arguments: dict[str, Any]) -> set[str]:
    """The names of the arguments that have a number for each row, and that can be part of an answer."""
    others = {name: value for name, value in arguments.items() if not _OF_LEARNING.search(name)}
    return {name for name, value in others.items() if _has_rows(value, data)}


def fitted(model: Any, data: Any, received: InputSamples) -> None:
    """Note a fit, and forget the model's earlier calls, which say nothing about the new weights."""
    use = uses[model] = _Use(fields=_fields(model, data, {}))
    with suppress(Exception):  # such as a dataset that can't be sliced
        use.fit = _call("predict", [data], {}, received.training[0])


def changed(model: object, *_: object, **__: object) -> None:
    """Note that a model's weights have changed, so that it no longer stands for the files that it was saved to."""
    if _saved_as.get(model):
        _saved_as[model] = []


def predicting(model: Any, received: InputSamples, method: str, args: list[Any], kwargs: dict[str, Any]) -> None:
    if not args:
        args = [kwargs.pop("X" if "X" in kwargs else "data")]
    data = args[0]
    dataset = datasets.get(data)
    received.row_arguments |= dataset.received.row_arguments if dataset else row_arguments(data, kwargs)
    if _count(data) < MIN_ROWS:
        return
    use = uses[model] = uses.get(model) or _Use()
    use.fields = _fields(model, data, kwargs)
    options = repr([method, use.fields, *filter(_is_option, (*args[1:], *kwargs.items()))])
    if options not in use.calls:
        sample = dataset.received.training[0] if dataset else Sample.of(data, math.ceil(_count(data) / MAX_ASKED))
        use.calls[options] = _call(method, args, kwargs, sample)
    if len(use.calls) > _MAX_CALLS:
        del use.calls[next(iter(use.calls))]


def saved(model: object, notes: SavedModel) -> None:
    """Link a saved model's notes to the model in memory, and for a booster also to its estimator.

    A booster that is saved without its estimator may still be called through that estimator.
    """
    reference = owners.get(model)
    for caller in (reference and reference(), model):
        if caller is not None:
            _saved_as[caller] = [*(_saved_as.get(caller) or ()), notes]
            _kept.append(caller)
            _describe(notes, caller)


def complete() -> None:
    """Ask each saved model that is still in memory, and add the answers to its notes."""
    joblib = sys.modules.get("joblib")
    with joblib.parallel_backend("sequential") if joblib else nullcontext():  # Python starts no thread while it exits
        for model, saved_as in _saved_as.items():
            answered = _ask(model) if saved_as else []
            for notes in saved_as:
                _describe(notes, model)
                notes.answered += answered


def _ask(model: object) -> list[LiveAnswers]:
    use = uses.get(model) or _Use()
    answered = []
    for call in filter(None, (*use.calls.values(), use.fit)):
        with session.asking_live_model():
            result = getattr(model, call.method)(*call.args, **call.kwargs)
            outputs = [np.asarray(result[0] if isinstance(result, tuple) else result)]  # without a deviation
            inputs = call.sample.take(call.sample.few_places())
            answered.append(LiveAnswers([inputs], outputs, call.text, is_of_training=call is use.fit))
    return answered


def _describe(notes: SavedModel, model: object) -> None:
    if use := uses.get(model):
        notes.signature = {name: value for name, value in (notes.signature | use.fields).items() if value is not None}


def _fields(model: Any, data: Any, kwargs: dict[str, Any]) -> dict[str, Any]:
    """The options of an XGBoost call that its model files lack, as fields of the description.

    The last call decides, and the comparison with the model's recorded answers confirms the fields.
    """
    if not type(model).__module__.startswith("xgboost"):
        return {}
    dataset = datasets.get(data)
    _, rounds = kwargs.get("iteration_range") or (0, 0)
    if not rounds and hasattr(model, "get_booster"):  # an estimator stops at its best iteration
        rounds = getattr(model, "best_iteration", -1) + 1
    missing = dataset.missing if dataset else kwargs.get("missing", getattr(model, "missing", None))
    return {
        "rounds": int(rounds) or None,
        "missing": float(missing) if isinstance(missing, numbers.Real) and math.isfinite(missing) else None,
        "sparse": (dataset.is_sparse if dataset else hasattr(data, "tocsr")) or None,
    }


def _call(method: str, args: list[Any], kwargs: dict[str, Any], sample: Sample) -> _Call:
    def few(value: Any) -> Any:
        return _few_rows(value, sample) if value is args[0] or _has_rows(value, args[0]) else value

    names = sorted(name for name, value in kwargs.items() if value is not None)
    if args[1:]:
        names.append("further arguments")
    text = f"{method} with {', '.join(names)}" if names else method
    return _Call(method, list(map(few, args)), {name: few(value) for name, value in kwargs.items()}, sample, text)


def _few_rows(data: Any, sample: Sample) -> Any:
    """A copy of the rows that a sample has at its `few_places`, in the same kind of container."""
    places = sample.few_places() * sample.step
    if dataset := datasets.get(data):
        return data.slice(places) if dataset.rows is None else dataset.rows
    if isinstance(data, list | tuple):
        return [data[at] for at in places]
    return data.tocsr()[places] if hasattr(data, "tocsr") else getattr(data, "iloc", data)[places]


def _count(data: Any) -> int:
    if dataset := datasets.get(data):
        return dataset.count
    return int(data.shape[0]) if hasattr(data, "shape") else len(data)


def _has_rows(value: Any, data: Any) -> bool:
    """Whether an argument has a number for each row of the data."""
    is_sequence = isinstance(value, list | tuple) or bool(getattr(value, "shape", ()))
    return is_sequence and _count(value) == _count(data) >= MIN_ROWS and np.asarray(value).dtype.kind in "fiu"


def _is_option(value: object) -> bool:
    return all(map(_is_option, value)) if isinstance(value, tuple) else isinstance(value, str | numbers.Real)
