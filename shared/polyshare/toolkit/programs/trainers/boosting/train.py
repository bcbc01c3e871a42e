"""Trains a model of XGBoost, LightGBM, CatBoost or scikit-learn: the default trainer of uv:boosting.

It takes the data and parameters of uv:sklearn, whose estimators it trains too; `estimator` is xgboost by default.
Training stops when the error on the validation rows has not improved for `early_stopping_rounds` rounds; the model has
the trees up to the best one. A model of the same library in the job's input `base` gets more trees. Writes model.json,
model.txt or model.cbm, signature.json and metrics.json; the same inputs give the same bytes.
"""

from __future__ import annotations

import importlib
import inspect
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import numpy as np

from polyshare.toolkit.programs.trainers.common import data, validation
from polyshare.toolkit.programs.trainers.common.data import Refused
from polyshare.toolkit.programs.trainers.sklearn import estimators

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
ROUNDS_NAMES = ("n_estimators", "iterations", "num_boost_round", "num_trees")
# CatBoost derives these from the number of rounds. The final fit has fewer, so it must repeat the folds' values.
DERIVED_BY_CATBOOST = ("learning_rate", "leaf_estimation_iterations")
# Parameters that are the same for every training, by package.
FIXED: dict[str, dict[str, Any]] = {
    "xgboost": {"n_jobs": 1, "verbosity": 0},
    "lightgbm": {"n_jobs": 1, "verbosity": -1, "deterministic": True, "force_row_wise": True},
    "catboost": {"thread_count": 1, "verbose": 0, "allow_writing_files": False},
}


@dataclass(frozen=True)
class BoostingPlan:
    """`classes` is None for a regressor, and `base` is the signature of the model to continue."""

    name: str
    parameters: dict[str, Any]
    patience: int
    class_weight: Any
    classes: np.ndarray | None
    base: dict[str, Any]

    def fit(self, attempt: validation.FitRequest) -> validation.Fitted:
        trained = attempt.trained
        held_out = attempt.held_out if self.patience else None
        model, package = make_model(self.name, self._parameters(attempt, stops_early=held_out is not None))
        # XGBoost takes classes as numbers, and the files of LightGBM have numbers only.
        numbered = None if package == "catboost" else self.classes

        def labels(y: np.ndarray) -> np.ndarray:
            return y if numbered is None else np.searchsorted(numbered, y)

        def predict(x: np.ndarray) -> np.ndarray:
            answers = model.predict(x).reshape(len(x))
            return answers if numbered is None else numbered[answers]

        more = _fit_arguments(model, package, self.patience if held_out else 0, self.base)
        if held_out:
            more["eval_set"] = [(held_out.x, labels(held_out.y))]
        weights = data.class_weights(trained.y, None if self.classes is None else self.class_weight)
        try:
            model.fit(trained.x, labels(trained.y), sample_weight=weights, **more)
        except (ValueError, TypeError, _error(package)) as error:
            raise Refused(f"{self.name} can't be trained on these data with these parameters: {error}") from error
        if package == "xgboost" and not held_out:
            model.get_booster().set_attr(best_iteration=None)  # a base model's value would hide the new trees
        rounds = _new_rounds(model, package, self.base) if held_out else 0
        class_scores = getattr(model, "predict_proba", None)
        return validation.Fitted(model, predict, rounds, class_scores, derived=_derived(model, package))

    def _parameters(self, attempt: validation.FitRequest, *, stops_early: bool) -> dict[str, Any]:
        """The user's parameters, with the number of rounds and the derived parameters of this attempt."""
        found = {**self.parameters, **attempt.derived}
        if "learning_rate" in attempt.derived:
            found.pop("eta", None)  # CatBoost refuses two names for one parameter
        name = next((one for one in ROUNDS_NAMES if one in found), ROUNDS_NAMES[0])
        if attempt.rounds:
            found[name] = attempt.rounds
        elif stops_early:
            found.setdefault(name, ROUNDS)
        return found


def train(defaults: Mapping[str, Any] = {}) -> None:
    """`defaults` are parameters that the user's own replace."""
    parameters = {**defaults, **data.parameters()}
    name = parameters.pop("estimator", "xgboost")
    if not isinstance(name, str) or name not in {*BOOSTERS, *estimators.ESTIMATORS}:
        raise Refused(f"estimator {name!r} is not one of {', '.join((*BOOSTERS, *estimators.ESTIMATORS))}")
    if name in estimators.ESTIMATORS:
        return estimators.train()
    class_weight = parameters.pop("class_weight", "balanced")
    patience = _pop_patience(parameters)
    dataset = data.dataset()
    classifies = dataset.has_classes and not name.endswith("_regressor")
    dataset.check_model(name, classifies=classifies)
    if not classifies:
        name = name.removesuffix("_regressor") + "_regressor"
    package = make_model(name, dict(parameters))[1]
    rows = data.encode(dataset, classifies=classifies, fill=False)
    if package == "xgboost":
        data.check_magnitude(name, rows, data.LARGEST_FLOAT32)
    if package == "catboost":
        data.check_variation(name, rows.train.x.astype(np.float32))
    classes = np.unique(rows.train.y) if classifies else None
    plan = BoostingPlan(name, parameters, patience, class_weight, classes, data.base())
    _check_base(plan.base, package, classes)
    print(f"training {name} on {len(rows.train.y)} rows of {rows.train.x.shape[1]} features")
    final, metrics = validation.train(plan.fit, rows, stops_early=patience > 0)
    file = BOOSTERS[name][1]
    _save(final.model, package, str(data.ROOT / "model" / file))
    return data.save(signature(package, file, classes), metrics, rows, "float64")


def _new_rounds(model: Any, package: str, base: dict[str, Any]) -> int:
    """The number of rounds with which a model answers after its library stopped it, without those of a base model."""
    library = importlib.import_module(package)
    file = _base_file(base)
    if package == "xgboost":
        kept = model.best_iteration + 1
        inherited = library.Booster(model_file=file).num_boosted_rounds() if file else 0
    elif package == "lightgbm":
        kept = model.booster_.current_iteration()  # LightGBM and CatBoost remove the rounds after their best one
        inherited = library.Booster(model_file=file).current_iteration() if file else 0
    else:
        kept = model.tree_count_
        inherited = library.CatBoost().load_model(file).tree_count_ if file else 0
    return max(1, int(kept - inherited))  # LightGBM keeps no tree without a split


def _derived(model: Any, package: str) -> dict[str, Any]:
    if package != "catboost":
        return {}
    used = model.get_all_params()
    return {name: used[name] for name in DERIVED_BY_CATBOOST if name in used}


def _base_file(base: dict[str, Any]) -> str | None:
    return str(data.BASE / base["model"]) if base else None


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
    base_file = _base_file(base)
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


def main() -> None:
    data.main(train)
