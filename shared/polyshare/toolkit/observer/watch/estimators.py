"""Watches scikit-learn and the boosting libraries. They have no hooks, so their public methods are wrapped."""

from __future__ import annotations

import functools
import math
import sys
import time
from collections import Counter, deque
from collections.abc import Callable
from pathlib import Path
from types import ModuleType
from typing import Any

import numpy as np

from polyshare.toolkit.observer import failures
from polyshare.toolkit.observer.notes import Key, Model, Place, Received, Transformer
from polyshare.toolkit.observer.sample import Sample, step_for
from polyshare.toolkit.observer.watch import hooks, saving, session

_LIBRARIES = ("sklearn", "imblearn", "xgboost", "lightgbm")  # a user's class can be pickled with its methods
_MODEL_LIBRARIES = (*_LIBRARIES, "catboost")
_MAX_UNSAVED = 16
_MIN_PREDICTED, _MAX_PREDICTED = 16, 1000  # rows; fewer ones are often made up

_estimators = hooks.Scope()
_pipelines = hooks.Scope()  # apart, so that the steps of a pipeline are watched too
_received = saving.ByIdentity[Received]()  # of estimators, boosters and the boosters' datasets
_fits = saving.ByIdentity[tuple[int, Transformer]]()  # with their order
_recent_fits: deque[tuple[int, Transformer]] = deque(maxlen=_MAX_UNSAVED)
_saved_fits: dict[tuple[Path, Key], tuple[int, Transformer]] = {}
_models = saving.Saved()


def watch_sklearn(base: ModuleType) -> None:
    _watch_subclasses(base.BaseEstimator)
    _watch_subclasses(base.TransformerMixin)  # it replaces their fit_transform
    _listen()


def watch_predictions(validation: ModuleType) -> None:
    """Another process or training may have fitted an estimator. Then the rows that it gets here show its inputs."""

    def validated(
        _: object, estimator: object, /, X: Any = None, *__: object, reset: bool = True, **___: object
    ) -> None:
        if reset or _estimators.is_busy or _pipelines.is_busy:
            return
        received = _received_by(estimator)
        if received.training or received.evaluation or np.shape(X)[0] < _MIN_PREDICTED:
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
        for name in ("fit", "grid_search", "randomized_search"):
            hooks.method(kind, name, _fitting if name == "fit" else _searching, _estimators)


def _watch_boosting(datasets: list[type], models: list[type]) -> None:
    for kind in datasets:
        hooks.method(kind, "__init__", _making_dataset, _estimators)
    for kind in models:
        hooks.after(kind, "save_model", saving.saved)
    _listen()


@functools.cache
def _listen() -> None:
    saving.listeners.append(_saved)
    saving.inherited_by_copies += [_received, _fits]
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


def _making_dataset(dataset: object, data: Any, label: Any = None, *_: object, **__: object) -> hooks.After:
    received = _received[dataset] = _sampled(data, label)
    return lambda _: _note_categories(dataset, data, received)


def _note_categories(owner: Any, data: Any, received: Received) -> None:
    if hasattr(owner, "get_cat_feature_indices") and not received.categories:
        for at in owner.get_cat_feature_indices():
            cells = data.iloc[:, at].tolist() if hasattr(data, "iloc") else [row[at] for row in data]
            received.categories[at] = Counter(map(str, cells))


def _trained(booster: object, /, *args: object, **kwargs: object) -> None:
    _received[booster] = next(filter(None, map(_received.get, (*args, *kwargs.values()))))


def _fitting(estimator: Any, X: Any = None, y: Any = None, *_: object, **__: object) -> hooks.After:
    """The rows are copied before the fit, which may change them."""
    _received[estimator] = Received()  # an earlier fit no longer counts
    received = _received.get(X) or _sampled(X, y)
    return lambda _: _fitted(estimator, X, received)


def _searching(estimator: Any, _: object, /, *args: Any, **kwargs: Any) -> hooks.After:
    return _fitting(estimator, *args, **kwargs)


def _fitting_part(estimator: Any, /, *args: Any, **kwargs: Any) -> hooks.After | None:
    return None if _received_by(estimator).training else _fitting(estimator, *args, **kwargs)


def _sampled(x: Any, y: Any) -> Received:
    if isinstance(x, str):  # a file, which the library reads itself
        return Received()
    step = step_for(x)
    is_sparse = hasattr(x, "tocsr") if "xgboost" in sys.modules else None
    return Received([Sample.of(x, step)], target=None if y is None else Sample.of(y, step), is_sparse=is_sparse)


def _fitted(estimator: Any, data: Any, received: Received) -> None:
    _received[estimator] = received
    _note_categories(estimator, data, received)
    if _is_transformer(estimator):
        kind = type(estimator).__name__
        classes = estimator.classes_.tolist() if kind in ("LabelEncoder", "LabelBinarizer") else None
        fit = time.monotonic_ns(), Transformer(kind, received.training[0], _scale(estimator), classes)
        _fits[estimator] = fit
        _recent_fits.append(fit)
    elif hasattr(estimator, "best_estimator_"):
        _fitted(estimator.best_estimator_, data, received)
    elif hasattr(estimator, "get_booster"):
        _received[estimator.get_booster()] = received
    elif hasattr(estimator, "booster_"):
        _received[estimator.booster_] = received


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


def _saved(part: Any, place_of: Callable[[], Place]) -> None:
    if fit := _fits.get(part):
        place = fit[1].place = place_of()
        fit[1].scale = _scale(part)  # the saved numbers, which the check applies
        _saved_fits[place.path, place.key] = fit
    elif hasattr(part, "predict") and (_received.get(part) or type(part).__module__.startswith(_MODEL_LIBRARIES)):
        model = Model(place_of(), time.monotonic_ns(), _received_by(part))
        model.class_count = _class_count(part)
        *before, last = [step for _, step in part.steps] if type(part).__name__ == "Pipeline" else [part]
        model.has_own_steps = bool(before)
        model.is_xgboost = type(last).__module__.startswith("xgboost")
        _models.add(model)


def _received_by(estimator: Any) -> Received:
    """The notes about an estimator's inputs. They are empty if none were seen so far."""
    if received := _received.get(estimator):
        return received
    if type(estimator).__name__ == "Pipeline":  # put together from fitted steps
        return _received_by(estimator[0])
    if hasattr(estimator, "best_estimator_"):
        return _received_by(estimator.best_estimator_)
    received = _received[estimator] = Received()
    return received


def _class_count(model: Any) -> int | None:
    classes = getattr(model, "classes_", None)
    return None if classes is None else len(classes) or None


def _complete() -> None:
    fits = dict([*_recent_fits, *_saved_fits.values()])
    session.notes.transformers += [fits[order] for order in sorted(fits)]
    session.notes.models += _models.values()
