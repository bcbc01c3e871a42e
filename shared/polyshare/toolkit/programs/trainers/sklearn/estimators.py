"""Trains a scikit-learn model.

docs/data.md describes the data and the parameters for reading them. Further parameters: `estimator` (see ESTIMATORS;
the default is a linear model for classes or for numbers, as the target needs), `scale` (standardise features, default
true where it matters), `seed` (default 0), and all parameters of the estimator itself; classes weigh the same unless
`class_weight` is null. Writes model.skops, signature.json and metrics.json; the same inputs give the same bytes.
"""

from __future__ import annotations

import importlib
import io
import json
import warnings
import zipfile
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
import sklearn
import skops.io
from scipy.sparse import csr_matrix, diags, issparse
from sklearn.base import clone, is_classifier
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler
from sklearn.utils import get_tags

from polyshare.toolkit.data.training.dataset import Dataset
from polyshare.toolkit.data.training.rows import Rows
from polyshare.toolkit.programs import sklearn_internals
from polyshare.toolkit.programs.trainers.common import data, validation
from polyshare.toolkit.programs.trainers.common.data import Refused
from polyshare.toolkit.programs.trainers.sklearn import rounding, seasons


@dataclass(frozen=True)
class Estimator:
    """An estimator's classes in the package sklearn, and whether its features are standardised by default."""

    classifier: str | None
    regressor: str | None
    scaled: bool = False
    max_iter: int | None = None  # if scikit-learn's default is too few
    sparse: bool = False  # whether it is linear, and is trained on a sparse X if there are words
    largest: float = data.LARGEST_SQUARED  # of the numbers that it takes unscaled


def _trees(name: str, largest: float = data.LARGEST_FLOAT32) -> Estimator:
    return Estimator(f"{name}Classifier", f"{name}Regressor", largest=largest)


_BY_TARGET = {
    "random_forest": _trees("ensemble.RandomForest"),
    "extra_trees": _trees("ensemble.ExtraTrees"),
    "hist_gradient_boosting": _trees("ensemble.HistGradientBoosting", largest=np.inf),
    "gradient_boosting": _trees("ensemble.GradientBoosting"),
    "decision_tree": _trees("tree.DecisionTree"),
    "mlp": Estimator("neural_network.MLPClassifier", "neural_network.MLPRegressor", scaled=True, max_iter=500),
    "k_neighbors": Estimator("neighbors.KNeighborsClassifier", "neighbors.KNeighborsRegressor", scaled=True),
}
ESTIMATORS = {
    **_BY_TARGET,
    "logistic_regression": Estimator("linear_model.LogisticRegression", None, scaled=True, max_iter=1000, sparse=True),
    "svc": Estimator("svm.SVC", None, scaled=True),
    "linear_svc": Estimator("svm.LinearSVC", None, scaled=True, sparse=True),
    "gaussian_nb": Estimator("naive_bayes.GaussianNB", None),
    "linear_regression": Estimator(None, "linear_model.LinearRegression", scaled=True),
    "ridge": Estimator(None, "linear_model.Ridge", scaled=True, sparse=True),
    "lasso": Estimator(None, "linear_model.Lasso", scaled=True),
    "svr": Estimator(None, "svm.SVR", scaled=True),
    **{f"{name}_regressor": replace(one, classifier=None) for name, one in _BY_TARGET.items()},
}
_LINEAR = ("logistic_regression", "linear_svc", "linear_regression", "ridge", "lasso")
_C_FOR_WORDS = 5.0  # their weights are small, so they need less regularisation than standardised features


def train() -> None:
    if data.base():
        raise Refused("scikit-learn's estimators can't continue the training of a model: leave out the input base")
    parameters = data.parameters()
    dataset = data.dataset()
    name = parameters.pop("estimator", "logistic_regression" if dataset.has_classes else "ridge")
    if not isinstance(name, str) or name not in ESTIMATORS:
        raise Refused(f"estimator {name!r} is not one of {', '.join(ESTIMATORS)}")
    chosen = ESTIMATORS[name]
    scale = parameters.pop("scale", chosen.scaled)
    if type(scale) is not bool:
        raise Refused(f"scale is true or false, not {scale!r}")
    estimator = _make(name, _class_for(chosen, dataset), parameters)
    classifies = is_classifier(estimator)
    dataset.check_model(name, classifies=classifies)
    fill = not get_tags(estimator).input_tags.allow_nan
    rows = data.encode(dataset, classifies=classifies, fill=fill, sparse=chosen.sparse)
    data.check_magnitude(name, rows, data.LARGEST_SQUARED if scale else chosen.largest)
    if name == "gaussian_nb":
        data.check_variation(name, rows.train.x)
    words = rows.word_places
    if words and name == "logistic_regression" and "C" not in parameters:
        estimator.set_params(C=_C_FOR_WORDS)

    def fit(attempt: validation.FitRequest) -> validation.Fitted:
        try:
            unused = seasons.misleading(attempt.trained, rows) if name in _LINEAR else []
            model = _fit(clone(estimator), attempt.trained, words, unused, scale=scale)
            _answer(model, "predict", attempt.trained.x[:1])  # some estimators check their parameters only now
        except ValueError as error:
            raise Refused(f"{name} can't be trained on these data with these parameters: {error}") from error
        methods = [one for one in ("predict_proba", "decision_function") if hasattr(model, one)]
        class_scores = partial(_answer, model, methods[0]) if methods else None
        return validation.Fitted(model, partial(_answer, model, "predict"), class_scores=class_scores)

    print(f"training {name} on {len(rows.train.y)} rows of {rows.train.x.shape[1]} features")
    with warnings.catch_warnings():
        warnings.simplefilter("default")
        final, metrics = validation.train(fit, rows, stops_early=False)
    (data.ROOT / "model" / "model.skops").write_bytes(canonical(skops.io.dumps(final.model)))
    data.save(signature(final.model), metrics, rows, "float64")


def _class_for(chosen: Estimator, dataset: Dataset) -> str:
    """The class that fits the target, or else the estimator's only one."""
    fitting = chosen.classifier if dataset.has_classes else chosen.regressor
    return str(fitting or chosen.classifier or chosen.regressor)


def _make(name: str, path: str, parameters: dict[str, Any]) -> Any:
    """The untrained estimator. Raises Refused naming an invalid parameter."""
    module, _, kind = f"sklearn.{path}".rpartition(".")
    seed = parameters.pop("seed", 0)
    if type(seed) is not int or not 0 <= seed < 2**32:
        raise Refused(f"seed is an integer from 0 to {2**32 - 1}, not {seed!r}")
    estimator = getattr(importlib.import_module(module), kind)()
    known = estimator.get_params(deep=False)
    fixed = {"random_state", "n_jobs", "verbose", "warm_start", "callback"}
    for unknown in sorted(set(parameters) - (set(known) - fixed)):
        valid = ", ".join(sorted(set(known) - fixed))
        raise Refused(f"{name} has no parameter {unknown!r}; it has estimator, target, scale, seed, {valid}")
    chosen = {key: tuple(value) if isinstance(value, list) else value for key, value in parameters.items()}
    if max_iter := ESTIMATORS[name].max_iter:
        chosen.setdefault("max_iter", max_iter)
    if "class_weight" in known:
        chosen.setdefault("class_weight", "balanced")
    if chosen.get("weights") == "distance":  # the brute search has large relative errors in small distances
        chosen.setdefault("algorithm", "ball_tree")
    if "random_state" in known:
        chosen["random_state"] = seed
    if "n_jobs" in known and name != "logistic_regression":
        chosen["n_jobs"] = 1
    estimator.set_params(**chosen)
    try:
        sklearn_internals.check_parameters(estimator)
    except ValueError as error:
        raise Refused(str(error)) from error
    return estimator


def _fit(estimator: Any, rows: Rows, words: list[int], unused: list[int], *, scale: bool) -> Any:
    """Train the model. With `scale`, it standardises all features except the weights of words.

    `words` and `unused` are positions of features. The `unused` features get no weight.
    """
    x, steps = rows.x, []
    if scale and len(words) < x.shape[1]:
        scaler = StandardScaler(with_mean=not issparse(x)).fit(x).set_params(with_mean=True)
        scaler.mean_[words], scaler.scale_[words] = 0, 1
        x, steps = _standardised(scaler, x), [scaler]
    if unused:
        x = x @ diags(np.isin(np.arange(x.shape[1]), unused, invert=True).astype(float))
    if hasattr(estimator, "n_neighbors"):
        x = rounding.shifted(x, words)
        if steps:
            steps.append(rounding.limiter(x.shape[1]))
    estimator.fit(x, rows.y)
    if type(estimator).__name__ == "SVC":
        rounding.favour_first_class(estimator)
    if type(estimator).__name__ == "GaussianNB":
        rounding.limit_variances(estimator, x)
    return make_pipeline(*steps, estimator) if steps else estimator


def _standardised(scaler: Any, x: Any) -> Any:
    """Standardise X, even if it is sparse, which the scaler itself refuses to centre.

    The means of the words' features are zero, so X stays sparse.
    """
    if not issparse(x):
        return scaler.transform(x)
    means = csr_matrix(np.ones((x.shape[0], 1))) @ csr_matrix(scaler.mean_)
    return (x - means) @ diags(1 / scaler.scale_)


def _answer(model: Any, method: str, x: Any) -> np.ndarray:
    """Call a method of a trained model, even if X is sparse."""
    if issparse(x) and hasattr(model, "steps"):
        model, x = model[-1], _standardised(model[0], x)
    return np.asarray(getattr(model, method)(x))


def signature(model: Any) -> dict[str, Any]:
    """The model's outputs; null stands for the number of rows."""
    kind = np.asarray(getattr(model, "classes_", np.zeros(1))).dtype.kind
    label = {"i": "int64", "U": "string"}.get(kind, "float64")
    outputs: list[dict[str, Any]] = [
        {"name": "label" if is_classifier(model) else "prediction", "dtype": label, "shape": [None]}
    ]
    classes = np.asarray(model.classes_).tolist() if is_classifier(model) else None
    if classes is not None and hasattr(model, "predict_proba"):
        outputs.append({"name": "probabilities", "dtype": "float64", "shape": [None, len(classes)]})
    return {
        "framework": "sklearn",
        "framework_version": sklearn.__version__,
        "model": "model.skops",
        "outputs": outputs,
        "classes": classes,
    }


def canonical(archive: bytes) -> bytes:
    """The same archive with fixed times and ids, where skops writes the current time and memory addresses."""
    out = io.BytesIO()
    with (
        zipfile.ZipFile(io.BytesIO(archive)) as old,
        zipfile.ZipFile(out, "w", zipfile.ZIP_DEFLATED, compresslevel=6) as new,
    ):
        members = {name: old.read(name) for name in old.namelist()}
        schema = json.loads(members.pop("schema.json"))
        renamed = _renumber(schema, set(members))
        members["schema.json"] = json.dumps(schema, sort_keys=True).encode()
        for name in sorted(members, key=lambda name: renamed.get(name, name)):
            info = zipfile.ZipInfo(renamed.get(name, name), (1980, 1, 1, 0, 0, 0))
            info.compress_type = zipfile.ZIP_DEFLATED
            info.external_attr = 0o644 << 16
            new.writestr(info, members[name])
    return out.getvalue()


def _renumber(schema: Any, files: set[str]) -> dict[str, str]:
    """Number ids and files by order of appearance, in place; returns the files' new names by their old ones."""
    ids: dict[Any, int] = {}
    names: dict[str, str] = {}

    def walk(node: Any) -> None:
        if isinstance(node, dict):
            for key in sorted(node):
                value = node[key]
                if key == "__id__" and isinstance(value, int):
                    node[key] = ids.setdefault(value, len(ids) + 1)
                elif key == "file" and isinstance(value, str) and value in files:
                    node[key] = names.setdefault(value, f"{len(names) + 1}{Path(value).suffix}")
                else:
                    walk(value)
        elif isinstance(node, list):
            for item in node:
                walk(item)

    walk(schema)
    return names
