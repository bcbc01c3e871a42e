"""Converts predictors that consist of others: pipelines, searches, votes, stacks, calibration and thresholds.

skl2onnx 1.20.0 converts some of them, but not with text columns, missing values, or boosted trees inside, and it
replaces the interpolation of isotonic calibration by the nearest value. It converts the predictors themselves.
"""

from __future__ import annotations

import copy
import itertools
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

import numpy as np

from polyshare.programs import sklearn_internals
from polyshare.programs.translators.common.harness import Unsupported
from polyshare.programs.translators.sklearn import (
    baselines,
    boosted_trees,
    centroids,
    duels,
    estimator_outputs,
    estimator_parts,
    kernels,
    leaves,
    linear,
    multi_output,
    neighbours,
    tree_classifiers,
)
from polyshare.programs.translators.sklearn.builder import Block, Builder, Table
from polyshare.programs.translators.sklearn.chain import Chain
from polyshare.programs.translators.sklearn.class_labels import (
    OUTLIER_AND_INLIER,
    Answers,
    classified,
    decided,
    label,
    largest,
    second_if,
)
from polyshare.programs.translators.sklearn.tables import function, naming, transform


def answers(build: Builder, model: Any, table: Table, *, raw: bool = False) -> Answers:
    """The answers of a fitted model; `raw` ones include decision_function. Raises Unsupported."""
    if isinstance(model, Chain):
        return answers(build, model.model, _prepared(build, model, table), raw=raw)
    if type(model).__name__ == "FrozenEstimator":
        return answers(build, model.estimator, table, raw=raw)
    *before, last = estimator_parts.steps(model)
    for step in before:
        table = transform(build, step, table)
    with naming(last):
        return _of_last_step(build, _without_sampling(last), table, raw=raw)


def _prepared(build: Builder, chain: Chain, table: Table) -> Table:
    for step in chain.before:
        table = transform(build, step, table)
    return [replace(block, sparse=chain.is_sparse) for block in table]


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
    converter = _CONVERTERS.get(type(last).__name__)
    if converter is not None and (own := converter(build, last, table)):
        return own
    if not hasattr(last, "predict"):
        return {"transform": build.joined(transform(build, last, table)).name}
    found = leaves.answers(build, last, build.joined(table), raw=raw)
    if type(last).__name__ == "GaussianProcessRegressor":
        return {"predict": build.rounded(found["predict"])}
    return found


def _scores(build: Builder, model: Any, table: Table, methods: Sequence[str]) -> str:
    """The scores by the first of these methods that a classifier has; a single column for two classes."""
    method = next(one for one in methods if hasattr(model, one))
    found = answers(build, model, table, raw=method == "decision_function")
    if method not in found:
        raise Unsupported(f"the {method} of a {type(model).__name__} inside another model is not supported")
    if len(model.classes_) > 2:
        return found[method]
    return build.node("Gather", found[method], build.constant(np.array([-1])), axis=1)


def _mean(build: Builder, parts: list[str], weights: Sequence[float] | None = None) -> str:
    shares = np.ones(len(parts)) if weights is None else np.asarray(weights, dtype=float)
    if weights is not None:
        parts = [build.node("Mul", part, build.number(weight)) for part, weight in zip(parts, shares, strict=True)]
    return build.node("Div", build.node("Sum", *parts), build.number(shares.sum()))


def _vote(build: Builder, model: Any, table: Table) -> Answers:
    found = [answers(build, one, table) for one in model.estimators_]
    weights = sklearn_internals.voting_weights(model)
    if not hasattr(model, "classes_"):
        return {"predict": _mean(build, [build.shaped(one["predict"], -1, 1) for one in found], weights)}
    if model.voting == "soft":
        return classified(build, _mean(build, [one["predict_proba"] for one in found], weights), model.classes_)
    return {
        "predict": classified(build, _shares(build, found, len(model.classes_), weights), model.classes_)["predict"]
    }


def _bagged(build: Builder, model: Any, table: Table) -> Answers:
    """The mean of estimators that see some of the columns each."""
    rows, found = build.joined(table), []
    for one, columns in zip(model.estimators_, model.estimators_features_, strict=True):
        if len(getattr(one, "classes_", [])) != len(getattr(model, "classes_", [])):
            raise Unsupported("a part of the BaggingClassifier has not seen all classes: train it with more rows")
        found.append(answers(build, one, build.pick([rows], columns.tolist())))
    if not hasattr(model, "classes_"):
        return {"predict": _mean(build, [build.shaped(one["predict"], -1, 1) for one in found])}
    if "predict_proba" in found[0]:
        return classified(build, _mean(build, [one["predict_proba"] for one in found]), model.classes_)
    return classified(build, _shares(build, found, len(model.classes_)), model.classes_)


def _shares(build: Builder, found: list[Answers], classes: int, weights: Sequence[float] | None = None) -> str:
    """Each class's share of the votes; the estimators answer with the numbers of classes."""
    codes = build.constant(np.arange(classes))
    votes = [build.node("Equal", build.shaped(one["predict"], -1, 1), codes) for one in found]
    return _mean(build, [build.cast(one, build.dtype) for one in votes], weights)


def _several(build: Builder, model: Any, table: Table) -> Answers:
    parts = [build.shaped(answers(build, one, table)["predict"], -1, 1) for one in model.estimators_]
    return {"predict": build.node("Concat", *parts, axis=1)}


def _bernoulli(build: Builder, model: Any, table: Table) -> Answers:
    name, absent = build.joined(table).name, np.log(1 - np.exp(model.feature_log_prob_))
    if model.binarize is not None:
        name = build.cast(build.node("Greater", name, build.number(model.binarize)), build.dtype)
    products = build.node("MatMul", name, build.number((model.feature_log_prob_ - absent).T))
    likelihoods = build.node("Add", products, build.number(model.class_log_prior_ + absent.sum(axis=1)))
    return classified(build, build.node("Softmax", likelihoods, axis=1), model.classes_)


def _stack(build: Builder, model: Any, table: Table) -> Answers:
    blocks = []
    for one, method in zip(model.estimators_, model.stack_method_, strict=True):
        if method == "predict":
            blocks.append(Block(build.shaped(answers(build, one, table)["predict"], -1, 1), 1, build.dtype))
        else:
            width = len(one.classes_) if len(one.classes_) > 2 else 1
            blocks.append(Block(_scores(build, one, table, [method]), width, build.dtype))
    if model.passthrough:
        blocks.append(build.joined(table))
    found = answers(build, model.final_estimator_, [build.joined(blocks)])
    if hasattr(model, "classes_"):
        found["predict"] = label(build, found["predict"], model.classes_)
    return found


def _calibrated(build: Builder, model: Any, table: Table) -> Answers:
    parts = []
    for one in model.calibrated_classifiers_:
        if one.method not in ("sigmoid", "isotonic"):
            raise Unsupported(f"calibration by {one.method} is not supported: use method='sigmoid' or 'isotonic'")
        scores = _scores(build, one.estimator, table, ["decision_function", "predict_proba"])
        columns = []
        for column, calibrator in enumerate(one.calibrators):
            score = build.node("Gather", scores, build.constant(np.array([column])), axis=1)
            calibrate = _sigmoid if one.method == "sigmoid" else _interpolated
            columns.append(calibrate(build, calibrator, score))
        if len(one.classes) == 2:
            columns.insert(0, build.node("Sub", build.number(1), columns[0]))
            parts.append(build.node("Concat", *columns, axis=1))
            continue
        if len(columns) != len(one.classes):
            raise Unsupported("a part of the calibrated classifier has not seen all classes: train it with more rows")
        joined = build.node("Concat", *columns, axis=1)
        total = build.node("ReduceSum", joined, build.constant(np.array([1])), keepdims=1)
        none = build.node("Equal", total, build.number(0))
        shares = build.node("Div", joined, build.node("Where", none, build.number(1), total))
        parts.append(build.node("Where", none, build.number(1 / len(columns)), shares))
    return classified(build, _mean(build, parts), model.classes_)


def _sigmoid(build: Builder, calibrator: Any, score: str) -> str:
    """ONNX Runtime's own Sigmoid rounds tiny probabilities to zero, but their ratios count if all are tiny."""
    line = build.node("Add", build.node("Mul", score, build.number(calibrator.a_)), build.number(calibrator.b_))
    return build.node("Div", build.number(1), build.node("Add", build.node("Exp", line), build.number(1)))


def _isotonic(build: Builder, model: Any, table: Table) -> Answers:
    x = build.joined(table).name
    found = _interpolated(build, model, x)
    if model.out_of_bounds != "nan" or len(model.X_thresholds_) == 1:
        return {"predict": found}
    is_below = build.node("Less", x, build.number(model.X_min_))
    is_above = build.node("Greater", x, build.number(model.X_max_))
    return {"predict": build.node("Where", build.node("Or", is_below, is_above), build.number(np.nan), found)}


def _interpolated(build: Builder, calibrator: Any, score: str) -> str:
    """Interpolate between the two thresholds around each score [rows, 1]."""
    x, y = calibrator.X_thresholds_, calibrator.y_thresholds_
    if len(x) == 1:
        return build.node("Add", build.node("Mul", score, build.number(0)), build.number(y[0]))
    score = build.node("Min", build.node("Max", score, build.number(x[0])), build.number(x[-1]))
    above = build.cast(build.node("Greater", score, build.number(x[1:-1][np.newaxis])), "int64")
    left = build.node("ReduceSum", above, build.constant(np.array([1])), keepdims=1)
    slopes = (y[1:] - y[:-1]) / (x[1:] - x[:-1])
    start, slope, base = (build.node("Gather", build.number(one), left) for one in (x[:-1], slopes, y[:-1]))
    return build.rounded(build.node("Add", build.node("Mul", build.node("Sub", score, start), slope), base))


def _mixture(build: Builder, model: Any, table: Table) -> Answers:
    """Each component's logarithm of density: that at its centre, less half the squared distance."""
    rows, second = build.joined(table), build.constant(np.array([1]))
    highest = np.diag(sklearn_internals.weighted_log_densities(model, model.means_))
    parts = []
    for number, centre in enumerate(model.means_):
        root = model.precisions_cholesky_
        root = root if model.covariance_type == "tied" else root[number]
        root = root if np.ndim(root) == 2 else np.diag(np.broadcast_to(root, rows.width))
        moved = build.node("MatMul", build.node("Sub", rows.name, build.number(centre)), build.number(root))
        distance = build.node("ReduceSum", build.node("Mul", moved, moved), second, keepdims=1)
        parts.append(build.node("Sub", build.number(highest[number]), build.node("Mul", distance, build.number(0.5))))
    shares = build.node("Softmax", build.node("Concat", *parts, axis=1), axis=1)
    return {"predict": build.node("ArgMax", shares, axis=1, keepdims=0), "predict_proba": shares}


def _envelope(build: Builder, model: Any, table: Table) -> Answers:
    """Rows within a Mahalanobis distance of the centre are inliers."""
    centred = build.node("Sub", build.joined(table).name, build.number(model.location_))
    weighted = build.node("MatMul", centred, build.number(model.get_precision()))
    scores = build.node("Sub", build.number(-model.offset_), build.row_sums(build.node("Mul", weighted, centred)))
    is_inlier = build.node("GreaterOrEqual", scores, build.number(0))
    return {"predict": second_if(build, is_inlier, OUTLIER_AND_INLIER), "decision_function": scores}


def _binary_scores(build: Builder, classifiers: Sequence[Any], table: Table) -> str:
    """The scores of classifiers of two classes [rows, classifiers]."""
    scores = [_scores(build, one, table, ["decision_function", "predict_proba"]) for one in classifiers]
    return build.node("Concat", *scores, axis=1)


def _one_against_one(build: Builder, model: Any, table: Table) -> Answers:
    count = len(model.classes_)
    winners = [build.shaped(answers(build, one, table)["predict"], -1, 1) for one in model.estimators_]
    first_wins = build.node("Not", build.cast(build.node("Concat", *winners, axis=1), "bool"))
    leads = build.node("Neg", _binary_scores(build, model.estimators_, table))
    scores = duels.ranked_votes(build, first_wins, leads, count)
    if count > 2:
        return decided(build, scores, model.classes_)
    second = build.node("Gather", scores, build.constant(np.array([1])), axis=1)
    threshold = 0.0 if hasattr(model.estimators_[0], "decision_function") else 0.5
    is_second = build.node("Greater", second, build.number(threshold))
    return {"predict": second_if(build, is_second, model.classes_), "decision_function": second}


def _coded(build: Builder, model: Any, table: Table) -> Answers:
    """The class whose code is nearest to the scores. Positions where all codes are the same make no difference."""
    varies = np.ptp(model.code_book_, axis=0) > 0
    codes = model.code_book_[:, varies]
    scores = _binary_scores(build, list(itertools.compress(model.estimators_, varies)), table)
    nearness = build.affine(scores, 2 * codes.T, -(codes**2).sum(axis=1))
    return {"predict": largest(build, nearness, model.classes_)}


def _self_trained(build: Builder, model: Any, table: Table) -> Answers:
    return answers(build, model.estimator_, table)


def _thresholded(build: Builder, model: Any, table: Table) -> Answers:
    inner = getattr(model, "estimator_", model.estimator)
    methods = ("predict_proba", "decision_function") if model.response_method == "auto" else (model.response_method,)
    method = next(one for one in methods if hasattr(inner, one))
    tuned = hasattr(model, "best_threshold_")
    positive = sklearn_internals.tuned_positive_class(model) if tuned else model.pos_label
    limit = model.best_threshold_ if tuned else model.threshold
    if limit == "auto":
        limit = 0.5 if method == "predict_proba" else 0.0
    if positive is not None and positive != model.classes_[1]:
        raise Unsupported(f"the threshold is for the class {positive!r}: use pos_label={model.classes_[1]!r}")
    above = build.node("GreaterOrEqual", _scores(build, inner, table, [method]), build.number(limit))
    return {**answers(build, inner, table), "predict": second_if(build, above, model.classes_)}


def _inverse(build: Builder, model: Any, table: Table) -> Answers:
    """The answers of a regressor that learnt transformed targets."""
    found = build.shaped(answers(build, model.regressor_, table)["predict"], -1, 1)
    back = model.transformer_
    if hasattr(back, "inverse_func"):
        return {"predict": found if back.inverse_func is None else function(build, back.inverse_func, found)}
    if type(back).__name__ != "StandardScaler" or len(np.atleast_1d(back.scale_)) != 1:
        raise Unsupported(
            f"the targets are transformed by a {type(back).__name__}: use func and inverse_func, or StandardScaler"
        )
    scaled = build.node("Mul", found, build.number(1.0 if back.scale_ is None else back.scale_[0]))
    mean = back.mean_[0] if back.with_mean else 0.0  # a scaler that doesn't centre still measures the mean
    return {"predict": build.node("Add", scaled, build.number(mean))}


# A converter that returns None leaves the model to skl2onnx.
_CONVERTERS: dict[str, Callable[[Builder, Any, Table], Answers | None]] = {
    "VotingClassifier": _vote,
    "VotingRegressor": _vote,
    "BaggingClassifier": _bagged,
    "BaggingRegressor": _bagged,
    "MultiOutputRegressor": _several,
    "BernoulliNB": _bernoulli,
    "StackingClassifier": _stack,
    "StackingRegressor": _stack,
    "CalibratedClassifierCV": _calibrated,
    "IsotonicRegression": _isotonic,
    "TunedThresholdClassifierCV": _thresholded,
    "FixedThresholdClassifier": _thresholded,
    "TransformedTargetRegressor": _inverse,
    "GaussianMixture": _mixture,
    "BayesianGaussianMixture": _mixture,
    "KNeighborsClassifier": neighbours.classified,
    "KNeighborsRegressor": neighbours.estimated,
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
    "EllipticEnvelope": _envelope,
    "OneVsOneClassifier": _one_against_one,
    "OutputCodeClassifier": _coded,
    "SelfTrainingClassifier": _self_trained,
    "DummyClassifier": baselines.classified,
    "DummyRegressor": baselines.estimated,
    "LinearDiscriminantAnalysis": linear.discriminant,
    **dict.fromkeys(linear.WITHOUT_PROBABILITIES, linear.decided),
}
