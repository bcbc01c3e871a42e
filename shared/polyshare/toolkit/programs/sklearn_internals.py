"""The private names of scikit-learn that the trainers and the translators use. No other module reads one.

A translation may install another version of scikit-learn than its lock has, so each access is checked.
"""

from __future__ import annotations

from operator import attrgetter
from typing import Any

import numpy as np
import sklearn

CHECKED_VERSION = "1.9"  # the version in the locks; before raising it, read its source for each name below


def check_parameters(estimator: Any) -> None:
    """Raises ValueError if a parameter has a wrong type or range."""
    _read(estimator, "_validate_params")()


def raise_intercepts(svc: Any, amount: float) -> None:
    """Move the decision between each pair of classes towards the first. libsvm reads the private copy."""
    svc._intercept_ = _read(svc, "_intercept_") + amount
    svc.intercept_ = -svc._intercept_ if len(svc.classes_) == 2 else svc._intercept_.copy()


def gamma(svm: Any) -> float:
    """The kernel's gamma as a number, even if the parameter is `scale` or `auto`."""
    return _read(svm, "_gamma")


def old_estimator_type(model: Any) -> str | None:
    """The kind of estimator, such as "classifier", as stated before scikit-learn 1.6 moved it to the tags."""
    return getattr(model, "_estimator_type", None)


def label_binarizer(model: Any) -> Any:
    """The binarizer of a classifier, or None. In some classes it is private."""
    return getattr(model, "label_binarizer_", getattr(model, "_label_binarizer", None))


def training_rows(neighbours: Any) -> Any:
    """The rows that a model of nearest neighbours keeps; None for other models."""
    return getattr(neighbours, "_fit_X", None)


def training_targets(neighbours: Any) -> np.ndarray:
    return _read(neighbours, "_y")


def keep_one_target(neighbours: Any, target: int) -> None:
    """Make a classifier of several targets answer only this one."""
    neighbours._y = training_targets(neighbours)[:, target]
    neighbours.classes_ = neighbours.classes_[target]
    neighbours.outputs_2d_ = False


def search_method(neighbours: Any) -> str:
    """The search algorithm that the model uses, even if the parameter is `auto`."""
    return _read(neighbours, "_fit_method")


def bin_thresholds(model: Any) -> list[np.ndarray] | None:
    """For each column, the edges of the bins of a HistGradientBoosting model; None for other models."""
    return model._bin_mapper.bin_thresholds_ if hasattr(model, "_bin_mapper") else None


def histogram_trees(model: Any) -> list[np.ndarray]:
    """The nodes of each tree of a HistGradientBoosting model."""
    return [tree.nodes for iteration in _read(model, "_predictors") for tree in iteration]


def histogram_baseline(model: Any) -> np.ndarray:
    return np.ravel(_read(model, "_baseline_prediction"))


def boosting_baseline(model: Any) -> np.ndarray:
    """The raw answer of a GradientBoosting model before its first tree."""
    return _read(model, "_raw_predict_init")(np.zeros((1, model.n_features_in_)))[0]


def voting_weights(model: Any) -> list[float] | None:
    """The weights of the estimators that were not dropped."""
    return _read(model, "_weights_not_none")


def weighted_log_densities(mixture: Any, rows: np.ndarray) -> np.ndarray:
    return _read(mixture, "_estimate_weighted_log_prob")(rows)


def tuned_positive_class(model: Any) -> Any:
    return _read(model, "_curve_scorer._get_pos_label")()


def one_hot_widths(encoder: Any) -> list[int]:
    return _read(encoder, "_n_features_outs")


def tfidf_of(vectorizer: Any) -> Any:
    """The TfidfTransformer inside a TfidfVectorizer; None for a CountVectorizer."""
    return getattr(vectorizer, "_tfidf", None)


def _read(model: Any, name: str) -> Any:
    try:
        return attrgetter(name)(model)
    except AttributeError as error:
        raise LookupError(
            f"this {type(model).__name__} has no {name} in scikit-learn {sklearn.__version__}: "
            f"train it with version {CHECKED_VERSION}, or use another estimator"
        ) from error
