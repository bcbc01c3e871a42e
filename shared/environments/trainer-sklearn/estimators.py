"""Trains a scikit-learn model.

docs/data.md describes the data and the parameters for reading them. Further parameters: `estimator` (see ESTIMATORS;
the default is a linear model for classes or for numbers, as the target needs), `scale` (standardise features, default
true where it matters), `seed` (default 0), and all parameters of the estimator itself; classes weigh the same unless
`class_weight` is null. Writes model.skops, signature.json and metrics.json; the same inputs give the same bytes.
Without test or validation data, the metrics are of a second model that was trained without a tenth of the rows.
"""

from __future__ import annotations

import importlib
import io
import json
import warnings
import zipfile
from pathlib import Path
from typing import Any

import data
import numpy as np
import sklearn
import skops.io
from data import ROOT, Refused
from sklearn.base import clone, is_classifier
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler
from sklearn.utils import get_tags

# name → class, whether features are scaled by default, default parameters
ESTIMATORS: dict[str, tuple[str, bool, dict[str, Any]]] = {
    "logistic_regression": ("sklearn.linear_model.LogisticRegression", True, {"max_iter": 1000}),
    "random_forest": ("sklearn.ensemble.RandomForestClassifier", False, {}),
    "extra_trees": ("sklearn.ensemble.ExtraTreesClassifier", False, {}),
    "hist_gradient_boosting": ("sklearn.ensemble.HistGradientBoostingClassifier", False, {}),
    "gradient_boosting": ("sklearn.ensemble.GradientBoostingClassifier", False, {}),
    "decision_tree": ("sklearn.tree.DecisionTreeClassifier", False, {}),
    "mlp": ("sklearn.neural_network.MLPClassifier", True, {"max_iter": 500}),
    "svc": ("sklearn.svm.SVC", True, {}),
    "linear_svc": ("sklearn.svm.LinearSVC", True, {}),
    "k_neighbors": ("sklearn.neighbors.KNeighborsClassifier", True, {}),
    "gaussian_nb": ("sklearn.naive_bayes.GaussianNB", False, {}),
    "linear_regression": ("sklearn.linear_model.LinearRegression", True, {}),
    "ridge": ("sklearn.linear_model.Ridge", True, {}),
    "lasso": ("sklearn.linear_model.Lasso", True, {}),
    "random_forest_regressor": ("sklearn.ensemble.RandomForestRegressor", False, {}),
    "hist_gradient_boosting_regressor": ("sklearn.ensemble.HistGradientBoostingRegressor", False, {}),
    "mlp_regressor": ("sklearn.neural_network.MLPRegressor", True, {"max_iter": 500}),
    "svr": ("sklearn.svm.SVR", True, {}),
}


def train() -> None:
    if data.base():
        raise Refused("scikit-learn's estimators can't continue the training of a model: leave out the input base")
    parameters = data.parameters()
    dataset = data.dataset()
    parameters.setdefault("estimator", "logistic_regression" if dataset.has_classes else "ridge")
    model, name = make_model(parameters)
    classifies = is_classifier(model)
    rows = data.encode(dataset, classifies=classifies, fill=not get_tags(model).input_tags.allow_nan)
    x, y = rows.train.x, rows.train.y
    print(f"training {name} on {len(x)} rows of {x.shape[1]} features")
    with warnings.catch_warnings():
        warnings.simplefilter("default")
        try:
            model.fit(x, y)
        except ValueError as error:
            raise Refused(f"{name} can't be trained on these data with these parameters: {error}") from error
    (ROOT / "model" / "model.skops").write_bytes(canonical(skops.io.dumps(model)))
    metrics = data.all_scores(model.predict, rows, classifies=classifies)
    held_out = data.validation_rows(y, classifies=classifies, seed=0)
    if rows.test is None and rows.validation is None and held_out.any():
        answers = clone(model).fit(x[~held_out], y[~held_out]).predict(x[held_out])
        metrics |= data.evaluate(answers, y[held_out], rows, classifies=classifies)
    data.save_report(signature(model) | data.description(rows, "float64"), metrics)


def make_model(parameters: dict[str, Any]) -> tuple[Any, str]:
    """The untrained estimator and its name. Raises Refused naming an invalid parameter."""
    name = parameters.pop("estimator")
    if name not in ESTIMATORS:
        raise Refused(f"estimator {name!r} is not one of {', '.join(ESTIMATORS)}")
    path, scaled, defaults = ESTIMATORS[name]
    module, _, kind = path.rpartition(".")
    seed, scale = parameters.pop("seed", 0), parameters.pop("scale", scaled)
    if type(seed) is not int or not 0 <= seed < 2**32:
        raise Refused(f"seed is an integer from 0 to {2**32 - 1}, not {seed!r}")
    if type(scale) is not bool:
        raise Refused(f"scale is true or false, not {scale!r}")
    estimator = getattr(importlib.import_module(module), kind)()
    known = estimator.get_params(deep=False)
    fixed = {"random_state", "n_jobs", "verbose", "warm_start", "callback"}
    for unknown in sorted(set(parameters) - (set(known) - fixed)):
        valid = ", ".join(sorted(set(known) - fixed))
        raise Refused(f"{name} has no parameter {unknown!r}; it has estimator, target, scale, seed, {valid}")
    chosen = {**defaults, **{key: tuple(v) if isinstance(v, list) else v for key, v in parameters.items()}}
    if "class_weight" in known:
        chosen = {"class_weight": "balanced", **chosen}
    if "random_state" in known:
        chosen["random_state"] = seed
    if "n_jobs" in known and name not in ("logistic_regression",):
        chosen["n_jobs"] = 1
    estimator.set_params(**chosen)
    try:
        estimator._validate_params()  # scikit-learn's own check of types and ranges
    except ValueError as error:
        raise Refused(str(error)) from error
    return (make_pipeline(StandardScaler(), estimator) if scale else estimator), name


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
