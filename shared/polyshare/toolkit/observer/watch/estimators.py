"""Notes how a training program fits, calls and saves models of scikit-learn and of the boosting libraries.

These libraries have no hooks, so their public methods are wrapped.
"""

from __future__ import annotations

import functools
import math
import sys
import time
import weakref
from collections import Counter, deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from types import ModuleType
from typing import Any

import numpy as np

from polyshare.toolkit.observer import failures
from polyshare.toolkit.observer.notes import InputSamples, Key, SavedModel, SaveLocation, Transformer
from polyshare.toolkit.observer.sample import MIN_ROWS, Sample, step_for
from polyshare.toolkit.observer.watch import hooks, predictions, saving, session

_LIBRARIES = ("sklearn", "imblearn", "xgboost", "lightgbm")  # a user's class can be pickled with its methods
_MODEL_LIBRARIES = (*_LIBRARIES, "catboost")
_MAX_UNSAVED = 16  # the most recent fits of transformers, which are kept even if the program doesn't save them
_MAX_PREDICTED = 1000  # rows


class _OutsideFits(hooks.Scope):
    def wants(self) -> bool:
        return not (_estimators.is_busy or _pipelines.is_busy)


class _InSource(hooks.Scope):
    """Calls in the user's source."""

    def wants(self) -> bool:
        return session.is_source(sys._getframe(2).f_code.co_filename)


_estimators = hooks.Scope()
_pipelines = hooks.Scope()  # apart, so that the steps of a pipeline are watched too
_predictions = _OutsideFits()
_setters = _InSource()
_received = saving.ByIdentity[InputSamples]()  # of estimators and boosters
_fits = saving.ByIdentity[tuple[int, Transformer]]()  # with their order
_recent_fits: deque[tuple[int, Transformer]] = deque(maxlen=_MAX_UNSAVED)
_saved_fits: dict[tuple[Path, Key], tuple[int, Transformer]] = {}
_models = saving.SavedModels()


def watch_sklearn(base: ModuleType) -> None:
    _watch_subclasses(base.BaseEstimator)
    _watch_subclasses(base.TransformerMixin)  # it replaces their fit_transform
    _listen()


def watch_predictions(validation: ModuleType) -> None:
    """Sample the rows that an estimator gets to predict or transform, if its fit was not seen.

    Another process or an earlier training may have fitted it.
    """

    def validated(
        _: object, estimator: object, /, X: Any = None, *__: object, reset: bool = True, **___: object
    ) -> None:
        if reset or _estimators.is_busy or _pipelines.is_busy:
            return
        received = _received_by(estimator)
        if received.training or received.evaluation or np.shape(X)[0] < MIN_ROWS:
            return
        if _is_transformer(estimator):
            _fitted(estimator, X, _sampled(X, None))
        else:
            received.evaluation = [Sample.of(X, math.ceil(np.shape(X)[0] / _MAX_PREDICTED))]

    if hasattr(validation, "validate_data"):  # since scikit-learn 1.6
        hooks.after(validation, "validate_data", validated)


def watch_xgboost(xgboost: ModuleType) -> None:
    _watch_boosting([xgboost.DMatrix, xgboost.QuantileDMatrix], [xgboost.Booster, xgboost.XGBModel])
    hooks.after(xgboost, "train", _trained)


def watch_lightgbm(lightgbm: ModuleType) -> None:
    _watch_boosting([lightgbm.Dataset], [lightgbm.Booster])
    hooks.after(lightgbm, "train", _trained)


def watch_catboost(catboost: ModuleType) -> None:
    _watch_boosting([catboost.Pool], [catboost.CatBoost])
    for kind in (catboost.CatBoost, *catboost.CatBoost.__subclasses__()):
        _watch_predictions(kind)
        for name in ("fit", "grid_search", "randomized_search"):
            hooks.method(kind, name, _fitting if name == "fit" else _searching, _estimators)


def _watch_boosting(datasets: list[type], models: list[type]) -> None:
    for kind in datasets:
        hooks.method(kind, "__init__", _making_dataset, _estimators)
        for name in [name for name in vars(kind) if name.startswith("set_")]:
            hooks.method(kind, name, functools.partial(_setting, name), _setters)
    for kind in models:
        hooks.after(kind, "save_model", saving.saved)
        _watch_predictions(kind)
        for name in vars(kind).keys() & {"update", "load_model"}:
            hooks.method(kind, name, predictions.changed, _predictions)
    _listen()


def _watch_predictions(kind: type) -> None:
    for name in vars(kind).keys() & predictions.METHODS:
        hooks.method(kind, name, functools.partial(_predicting, name), _predictions)


@functools.cache
def _listen() -> None:
    saving.listeners.append(_saved)
    saving.inherited_by_copies += [_received, _fits, predictions.uses]
    session.at_end.append(_complete)


def _watch_subclasses(parent: Any) -> None:
    def on_subclass(subclass: Any, /, **options: Any) -> None:
        super(parent, subclass).__init_subclass__(**options)
        with failures.noted("watching a class of scikit-learn"):
            _watch_class(subclass)

    if "__init_subclass__" not in vars(parent):
        parent.__init_subclass__ = classmethod(on_subclass)


def _watch_class(kind: type) -> None:
    if kind.__module__.partition(".")[0] not in _LIBRARIES:
        return
    scope = _pipelines if kind.__name__ == "Pipeline" else _estimators
    for name in ("fit", "fit_transform"):
        if name in vars(kind):
            hooks.method(kind, name, _fitting, scope)
    if "partial_fit" in vars(kind):
        hooks.method(kind, "partial_fit", _fitting_part, scope)
    _watch_predictions(kind)


def _making_dataset(dataset: object, data: Any, label: Any = None, *_: object, **options: Any) -> hooks.After:
    received = _sampled(data, label)
    received.row_arguments = predictions.row_arguments(data, options)
    predictions.note_dataset(dataset, data, received, options.get("missing"))
    return lambda _: _note_categories(dataset, data, received)


def _setting(method: str, dataset: object, /, *args: Any, **kwargs: Any) -> None:
    if noted := predictions.datasets.get(dataset):
        arguments = dict.fromkeys([method], args[0]) if args else kwargs
        noted.received.row_arguments |= predictions.row_arguments(dataset, arguments)


def _predicting(method: str, estimator: Any, /, *args: Any, **kwargs: Any) -> None:
    with suppress(Exception):  # the rows can be in a file, or in a container that can't be sampled
        predictions.predicting(estimator, _received_by(estimator), method, list(args), kwargs)


def _note_categories(owner: Any, data: Any, received: InputSamples) -> None:
    if hasattr(owner, "get_cat_feature_indices") and not received.categories:
        for at in owner.get_cat_feature_indices():
            cells = data.iloc[:, at].tolist() if hasattr(data, "iloc") else [row[at] for row in data]
            received.categories[at] = Counter(map(str, cells))


def _trained(booster: object, /, *args: object, **kwargs: object) -> None:
    dataset = next(filter(predictions.datasets.get, (*args, *kwargs.values())))
    _fitted(booster, dataset, _sampled(dataset, None))


def _fitting(estimator: Any, X: Any = None, y: Any = None, *_: object, **options: Any) -> hooks.After:
    """Sample the rows before a fit, which may change them. Returns the function that records the finished fit."""
    _received[estimator] = InputSamples()  # an earlier fit no longer counts
    predictions.changed(estimator)
    received = _sampled(X, y)
    received.row_arguments |= predictions.row_arguments(X, options)
    return lambda _: _fitted(estimator, X, received)


def _searching(estimator: Any, _: object, /, *args: Any, **kwargs: Any) -> hooks.After:
    return _fitting(estimator, *args, **kwargs)


def _fitting_part(estimator: Any, /, *args: Any, **kwargs: Any) -> hooks.After | None:
    predictions.changed(estimator)
    return None if _received_by(estimator).training else _fitting(estimator, *args, **kwargs)


def _sampled(x: Any, y: Any) -> InputSamples:
    if isinstance(x, str):  # a file, which the library reads itself
        return InputSamples()
    if dataset := predictions.datasets.get(x):  # each model of a dataset is another one
        return replace(dataset.received, origin=time.monotonic_ns(), row_arguments={*dataset.received.row_arguments})
    step = step_for(x)
    is_sparse = hasattr(x, "tocsr") if "xgboost" in sys.modules else None
    return InputSamples([Sample.of(x, step)], target=None if y is None else Sample.of(y, step), is_sparse=is_sparse)


def _fitted(estimator: Any, data: Any, received: InputSamples) -> None:
    _received[estimator] = received
    _note_categories(estimator, data, received)
    if _is_transformer(estimator):
        kind = type(estimator).__name__
        classes = estimator.classes_.tolist() if kind in ("LabelEncoder", "LabelBinarizer") else None
        fit = time.monotonic_ns(), Transformer(kind, received.training[0], _scale(estimator), classes)
        _fits[estimator] = fit
        _recent_fits.append(fit)
        return
    predictions.fitted(estimator, data, received)
    if hasattr(estimator, "best_estimator_"):
        _fitted(estimator.best_estimator_, data, received)
    elif hasattr(estimator, "get_booster") or hasattr(estimator, "booster_"):
        booster = estimator.get_booster() if hasattr(estimator, "get_booster") else estimator.booster_
        _received[booster] = received
        predictions.owners[booster] = weakref.ref(estimator)


def _is_transformer(estimator: object) -> bool:
    return hasattr(estimator, "transform") and not hasattr(estimator, "predict")


def _scale(scaler: Any) -> dict[str, list[float]] | None:
    """A scaler as (x - mean) / std; None for other transformers."""
    match type(scaler).__name__:
        case "StandardScaler":
            mean = scaler.mean_ if scaler.with_mean else 0
            std = scaler.scale_ if scaler.with_std else 1
        case "RobustScaler":
            mean = scaler.center_ if scaler.with_centering else 0
            std = scaler.scale_ if scaler.with_scaling else 1
        case "MinMaxScaler" if not scaler.clip:
            std = 1 / scaler.scale_.astype(np.float64)
            mean = -scaler.min_ * std
        case "MaxAbsScaler" if not getattr(scaler, "clip", False):
            mean = 0
            std = scaler.scale_
        case _:
            return None
    zeros = np.zeros(scaler.n_features_in_)
    return {"mean": (zeros + mean).tolist(), "std": (zeros + std).tolist()}


def _saved(part: Any, place_of: Callable[[], SaveLocation]) -> None:
    if fit := _fits.get(part):
        place = fit[1].place = place_of()
        fit[1].scale = _scale(part)  # the saved numbers, which the check applies
        _saved_fits[place.path, place.key] = fit
    elif hasattr(part, "predict") and (_received.get(part) or type(part).__module__.startswith(_MODEL_LIBRARIES)):
        model = SavedModel(place_of(), time.monotonic_ns(), _received_by(part))
        model.class_count = _class_count(part)
        _models.add(model)
        predictions.saved(part, model)


def _received_by(estimator: Any) -> InputSamples:
    """The notes about an estimator's inputs. They are empty if none were seen so far."""
    if received := _received.get(estimator):
        return received
    if type(estimator).__name__ == "Pipeline":  # put together from fitted steps
        return _received_by(estimator[0])
    if hasattr(estimator, "best_estimator_"):
        return _received_by(estimator.best_estimator_)
    received = _received[estimator] = InputSamples()
    return received


def _class_count(model: Any) -> int | None:
    classes = getattr(model, "classes_", None)
    return None if classes is None else len(classes) or None


def _complete() -> None:
    predictions.complete()
    fits = dict([*_recent_fits, *_saved_fits.values()])
    session.notes.transformers += [fits[order] for order in sorted(fits)]
    session.notes.models += _models.values()
