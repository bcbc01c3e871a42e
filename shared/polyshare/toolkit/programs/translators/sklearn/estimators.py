"""Chooses the converter for a fitted model. skl2onnx converts the predictors for which there is none here."""

from __future__ import annotations

import copy
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from polyshare.toolkit.programs.translators.sklearn import (
    baselines,
    boosted_trees,
    calibration,
    centroids,
    densities,
    estimator_outputs,
    estimator_parts,
    kernels,
    leaves,
    linear,
    meta_estimators,
    multi_output,
    neighbours,
    perceptrons,
    tree_classifiers,
)
from polyshare.toolkit.programs.translators.sklearn.builder import Builder, Table
from polyshare.toolkit.programs.translators.sklearn.chain import ChainedEstimator
from polyshare.toolkit.programs.translators.sklearn.class_labels import (
    Answers,
)
from polyshare.toolkit.programs.translators.sklearn.tables import naming, transform


def answers(build: Builder, model: Any, table: Table, *, raw: bool = False) -> Answers:
    """Add a fitted model to the graph, and return its results by method, such as "predict". Raises Unsupported.

    With `raw`, the results include decision_function.
    """
    if isinstance(model, ChainedEstimator):
        return answers(build, model.model, prepared(build, model, table), raw=raw)
    if type(model).__name__ == "FrozenEstimator":
        return answers(build, model.estimator, table, raw=raw)
    *before, last = estimator_parts.steps(model)
    for step in before:
        table = transform(build, step, table)
    with naming(last):
        return _of_last_step(build, _without_sampling(last), table, raw=raw)


def prepared(build: Builder, model: Any, table: Table) -> Table:
    """The table after the steps of a model's description."""
    if not isinstance(model, ChainedEstimator):
        return table
    for step in model.before:
        table = transform(build, step, table)
    return [replace(block, sparse=model.is_sparse) for block in table]


def _without_sampling(model: Any) -> Any:
    """An ensemble of imbalanced-learn as its base class of scikit-learn, from which it differs only in training."""
    if not type(model).__module__.startswith("imblearn.ensemble."):
        return model
    plain = copy.copy(model)
    plain.__class__ = next(one for one in type(model).__mro__ if one.__module__.startswith("sklearn.ensemble."))
    return plain


def _of_last_step(build: Builder, last: Any, table: Table, *, raw: bool) -> Answers:
    if estimator_parts.package_of(last) in boosted_trees.PACKAGES:
        found = boosted_trees.support().answers(build, last, table, raw=raw)
        if estimator_outputs.targets(last):
            return multi_output.above(build, found["predict"], 0.5)
        return found
    if estimator_outputs.targets(last):
        return multi_output.answers(build, last, table, answers)
    if combine := meta_estimators.CONVERTERS.get(type(last).__name__):
        return combine(build, last, table, answers)
    converter = _CONVERTERS.get(type(last).__name__)
    if converter is not None and (own := converter(build, last, table)):
        return own
    if not hasattr(last, "predict"):
        return {"transform": build.joined(transform(build, last, table)).name}
    found = leaves.answers(build, last, build.joined(table), raw=raw)
    if type(last).__name__ == "GaussianProcessRegressor":
        return {"predict": build.rounded(found["predict"])}
    return found


# A converter that returns None leaves the model to skl2onnx.
_CONVERTERS: dict[str, Callable[[Builder, Any, Table], Answers | None]] = {
    "BernoulliNB": densities.bernoulli,
    "IsotonicRegression": calibration.isotonic,
    "GaussianMixture": densities.mixture,
    "BayesianGaussianMixture": densities.mixture,
    "KNeighborsClassifier": neighbours.classified,
    "KNeighborsRegressor": neighbours.estimated,
    "MLPRegressor": perceptrons.estimated,
    "NearestCentroid": centroids.classified,
    "DecisionTreeClassifier": tree_classifiers.forest,
    "ExtraTreeClassifier": tree_classifiers.forest,
    "RandomForestClassifier": tree_classifiers.forest,
    "ExtraTreesClassifier": tree_classifiers.forest,
    "GradientBoostingClassifier": tree_classifiers.gradient_boosting,
    "HistGradientBoostingClassifier": tree_classifiers.hist_gradient_boosting,
    "SVC": kernels.classified,
    "NuSVC": kernels.classified,
    "SVR": kernels.estimated,
    "NuSVR": kernels.estimated,
    "KernelRidge": kernels.ridge,
    "OneClassSVM": kernels.one_class,
    "EllipticEnvelope": densities.envelope,
    "DummyClassifier": baselines.classified,
    "DummyRegressor": baselines.estimated,
    "LinearDiscriminantAnalysis": linear.discriminant,
    **dict.fromkeys(linear.WITHOUT_PROBABILITIES, linear.decided),
}
