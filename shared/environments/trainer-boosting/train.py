"""Trains a model of XGBoost, LightGBM, CatBoost or scikit-learn: the default trainer of uv:boosting.

It takes the data and parameters of uv:sklearn, whose estimators it trains too; `estimator` is xgboost by default, or
xgboost_regressor if the target is a quantity. Training stops when the error on a tenth of the rows has not improved for
`early_stopping_rounds` rounds; the model has the trees up to the best one. A model of the same library in the channel
base gets more trees. Writes model.json, model.txt or model.cbm, signature.json and metrics.json; the same inputs give
the same bytes.
"""

from __future__ import annotations

import importlib
import inspect
from typing import Any

import data
import estimators
import numpy as np
from data import ROOT, Refused

# name → class, file of the model
BOOSTERS = {
    "xgboost": ("xgboost.XGBClassifier", "model.json"),
    "xgboost_regressor": ("xgboost.XGBRegressor", "model.json"),
    "lightgbm": ("lightgbm.LGBMClassifier", "model.txt"),
    "lightgbm_regressor": ("lightgbm.LGBMRegressor", "model.txt"),
    "catboost": ("catboost.CatBoostClassifier", "model.cbm"),
    "catboost_regressor": ("catboost.CatBoostRegressor", "model.cbm"),
}
ROUNDS, PATIENCE = 1000, 20  # defaults of n_estimators and early_stopping_rounds
# Parameters that are the same for every training, by package.
FIXED: dict[str, dict[str, Any]] = {
    "xgboost": {"n_jobs": 1, "verbosity": 0},
    "lightgbm": {"n_jobs": 1, "verbosity": -1, "deterministic": True, "force_row_wise": True},
    "catboost": {"thread_count": 1, "verbose": 0, "allow_writing_files": False},
}


def train() -> None:
    parameters = data.parameters()
    if parameters.get("estimator") in estimators.ESTIMATORS:
        return estimators.train()
    weights = parameters.pop("class_weight", "balanced")
    dataset = data.dataset()
    name = parameters.pop("estimator", "xgboost" if dataset.has_classes else "xgboost_regressor")
    classifies = not name.endswith("_regressor")
    patience = _pop_patience(parameters)
    encoded = data.encode(dataset, classifies=classifies, fill=False)
    rows, held_out = data.with_validation(encoded, classifies=classifies, seed=0, hold_out=patience > 0)
    if not held_out.any():
        patience = 0
    if patience and not {"n_estimators", "iterations", "num_boost_round", "num_trees"} & parameters.keys():
        parameters["n_estimators"] = ROUNDS
    model, package = make_model(name, parameters)
    base = data.base()
    classes = np.unique(rows.y) if classifies else None
    _check_base(base, package, classes)
    print(f"training {name} on {len(encoded.train.y)} rows of {rows.x.shape[1]} features")
    # XGBoost takes classes as numbers, and the files of LightGBM have numbers only.
    numbered = None if package == "catboost" else classes
    y = rows.y if numbered is None else np.searchsorted(numbered, rows.y)
    weight = data.class_weights(rows.y, weights if classifies else None)
    more = _fit_arguments(model, package, patience, base)
    if patience:
        more["eval_set"] = [(rows.x[held_out], y[held_out])]
    try:
        model.fit(rows.x[~held_out], y[~held_out], sample_weight=weight[~held_out], **more)
    except (ValueError, TypeError, _error(package)) as error:
        raise Refused(f"{name} can't be trained on these data with these parameters: {error}") from error
    file = BOOSTERS[name][1]
    _save(model, package, str(ROOT / "model" / file))

    def predict(x: np.ndarray) -> np.ndarray:
        answers = model.predict(x).reshape(len(x))
        return answers if numbered is None else numbered[answers]

    metrics = data.all_scores(predict, encoded, classifies=classifies)
    if patience and encoded.validation is None:
        metrics |= data.evaluate(predict(rows.x[held_out]), rows.y[held_out], encoded, classifies=classifies)
    return data.save_report(signature(package, file, classes) | data.description(encoded, "float64"), metrics)


def _pop_patience(parameters: dict[str, Any]) -> int:
    """Remove early_stopping_rounds from the parameters, and return it. Raises Refused if it is invalid."""
    patience = parameters.pop("early_stopping_rounds", PATIENCE)
    if type(patience) is not int or patience < 0:
        raise Refused(f"early_stopping_rounds is a number of rounds, or 0 for all, not {patience!r}")
    return patience


def _check_base(base: dict[str, Any], package: str, classes: np.ndarray | None) -> None:
    if base and base.get("framework") != package:
        raise Refused(
            f"the model in the channel base is of {base.get('framework')}: choose its estimator, not {package}"
        )
    if base and base.get("classes") != (None if classes is None else classes.tolist()):
        raise Refused("the model in the channel base has other classes: more trees can't add or remove any")


def _fit_arguments(model: Any, package: str, patience: int, base: dict[str, Any]) -> dict[str, Any]:
    """Arguments of `fit` to stop early, to print the error of every tenth round, and to continue from a model."""
    base_file = str(data.BASE / base["model"]) if base else None
    if package == "lightgbm":
        import lightgbm

        stops = [lightgbm.early_stopping(patience, verbose=False), lightgbm.log_evaluation(10)] if patience else []
        return {"callbacks": stops, "init_model": base_file}
    if patience:
        model.set_params(early_stopping_rounds=patience)
    if package == "catboost":
        return {"verbose": 10 if patience else 0, "init_model": base_file}
    return {"verbose": 10, "xgb_model": base_file}


def make_model(name: str, parameters: dict[str, Any]) -> tuple[Any, str]:
    """The untrained estimator and its package. Raises Refused naming an invalid parameter."""
    if name not in BOOSTERS:
        raise Refused(f"estimator {name!r} is not one of {', '.join((*BOOSTERS, *estimators.ESTIMATORS))}")
    package, _, kind = BOOSTERS[name][0].partition(".")
    seed = parameters.pop("seed", 0)
    if type(seed) is not int or not 0 <= seed < 2**31:
        raise Refused(f"seed is an integer from 0 to {2**31 - 1}, not {seed!r}")
    made = getattr(importlib.import_module(package), kind)
    known = set(inspect.signature(made.__init__).parameters) | set(made().get_params())
    fixed = {**FIXED[package], "random_state": seed}
    known -= {"self", "kwargs", "random_seed", "missing", *fixed}
    for unknown in sorted(set(parameters) - known):
        valid = ", ".join(sorted(known))
        raise Refused(f"{name} has no parameter {unknown!r}; it has estimator, target, seed, {valid}")
    try:
        return made(**parameters, **fixed), package
    except (ValueError, TypeError, _error(package)) as error:
        raise Refused(f"{name} can't be made with these parameters: {error}") from error


def signature(package: str, file: str, classes: np.ndarray | None) -> dict[str, Any]:
    return {
        "framework": package,
        "framework_version": importlib.import_module(package).__version__,
        "model": file,
        "classes": None if classes is None else classes.tolist(),
    }


def _save(model: Any, package: str, path: str) -> None:
    if package == "lightgbm":
        model = model.booster_
    if package == "xgboost" and (best := getattr(model, "best_iteration", None)) is not None:
        model = model.get_booster()[: best + 1]
    if package == "catboost":
        for name in ("model_guid", "train_finish_time"):  # they differ between trainings
            model.get_metadata()[name] = ""
    model.save_model(path)


def _error(package: str) -> type[Exception]:
    module = importlib.import_module(package)
    where = {"xgboost": ("core", "XGBoostError"), "lightgbm": ("basic", "LightGBMError")}
    inside, name = where.get(package, ("core", "CatBoostError"))
    return getattr(getattr(module, inside), name)


if __name__ == "__main__":
    data.main(train)
