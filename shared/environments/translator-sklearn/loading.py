"""Loads a scikit-learn model with its inputs and outputs. Runs only inside a sandbox: loading runs its code."""

from __future__ import annotations

import json
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import numpy as np
import saved_file
from harness import Unsupported

BOOSTERS = ("xgboost", "lightgbm", "catboost")
STRINGS = ("str", "string", "object")
_MOST_HINTS = 500  # words or categories of a column
_ABOVE_ZERO = ("log", "log1p", "log2", "log10", "sqrt")  # functions without an answer to negative numbers


def load(path: Path) -> tuple[Any, dict[str, Any]]:
    """The estimator in a skops, joblib or pickle file, and how it was loaded. Raises Unsupported."""
    model, how = saved_file.load(path)
    if not (hasattr(model, "get_params") and hasattr(model, "fit")) and type(model).__name__ != "Booster":
        raise Unsupported(f"{path.name} holds a {type(model).__name__}, not a scikit-learn estimator or pipeline")
    return model, how


def inputs_of(model: Any, stated: list[dict[str, Any]], dtype: str) -> list[dict[str, Any]]:
    """The model's inputs: name, dtype, shape (null for the batch), and hints for generating them.

    `dtype` is that of floating-point inputs. Names and other dtypes come from the model's description, if it has any.
    """
    derived = _derived_inputs(model, dtype)
    check_stated(stated, derived)
    if len(stated) == len(derived):
        for mine, theirs in zip(derived, stated, strict=True):
            mine["name"] = str(theirs.get("name") or mine["name"])
            if "range" in theirs and not {"columns", "categories", "text"} & mine.keys():
                mine["range"] = theirs["range"]
            stated_dtype = str(theirs.get("dtype", mine["dtype"]))
            if stated_dtype in STRINGS:
                mine["dtype"] = "string"
            elif not stated_dtype.startswith("float"):
                mine["dtype"] = (
                    "bool" if stated_dtype == "bool" else "int64" if "int" in stated_dtype else mine["dtype"]
                )
    return derived


def feature_names(model: Any) -> list[str]:
    """The names of the columns that a model or a booster was fitted on; none if they are only numbers."""
    own = (getattr(model, name, None) for name in ("feature_names_in_", "feature_names", "feature_names_"))
    names: Any = next((one for one in own if one is not None), [])
    if hasattr(model, "feature_name"):  # LightGBM's booster
        names = model.feature_name()
    return [] if all(str(name).removeprefix("Column_").isdecimal() for name in names) else list(map(str, names))


def check_stated(stated: list[dict[str, Any]], derived: list[dict[str, Any]]) -> None:
    """Raises Unsupported if the model's description has other inputs than the model."""
    if not stated or len(stated) == len(derived) > 1:
        return
    one = (stated[0].get("shape") or [None])[1:]
    columns = len(stated) if len(stated) > 1 else one[0] if len(one) == 1 else None
    expected = (
        int(np.prod([size or 1 for one in derived for size in one["shape"][1:]])) if len(derived) == 1 else len(derived)
    )
    if columns is not None and columns != expected and derived[0]["dtype"] != "string":
        raise Unsupported(
            f"the model's description has {columns} input columns, but the model {expected}: correct or remove them"
        )


def outputs_of(model: Any) -> list[dict[str, str]]:
    """The outputs of the translation: name, role (label, scores or values) and native method."""
    kind = (getattr(model, "_estimator_type", None) or _kind(model)).replace("DensityE", "density_e")
    label = {"name": "label", "role": "label", "method": "predict"}
    if targets(model):
        each = {"name": "probabilities", "role": "values", "method": "predict_proba"}
        return [label, each] if hasattr(model, "predict_proba") else [label]
    if kind == "classifier":
        if callable(getattr(model, "predict_proba", None)):
            return [label, {"name": "probabilities", "role": "scores", "method": "predict_proba"}]
        if callable(getattr(model, "decision_function", None)):
            return [label, {"name": "scores", "role": "scores", "method": "decision_function"}]
        return [label]  # a vote
    if kind == "clusterer":
        if not hasattr(model, "predict"):
            raise Unsupported(f"a {type(model).__name__} has no clusters for new rows: use one with predict, as KMeans")
        scores = {"name": "scores", "role": "values", "method": "transform"}
        return [label, scores] if hasattr(model, "transform") else [label]
    if kind == "outlier_detector":
        return [label, {"name": "scores", "role": "values", "method": "decision_function"}]
    if kind == "density_estimator":
        return [label, {"name": "probabilities", "role": "scores", "method": "predict_proba"}]
    if kind == "regressor":
        return [{"name": "prediction", "role": "values", "method": "predict"}]
    if hasattr(model, "transform"):
        return [{"name": "features", "role": "values", "method": "transform"}]
    raise Unsupported(f"a {type(model).__name__} neither predicts nor transforms")


def labels(model: Any) -> list[Any]:
    """The classes in the order of their scores; empty for models without classes or with several targets."""
    classes = getattr(model, "classes_", None)
    return [] if classes is None or targets(model) else [_label(one) for one in classes]


def targets(model: Any) -> list[np.ndarray]:
    """The classes of each target of a classifier with several targets; empty for other models."""
    last = steps(model)[-1]
    classes: Any = getattr(last, "classes_", None)
    if isinstance(classes, list) and classes and np.ndim(classes[0]):
        return classes
    if classes is not None and hasattr(last, "get_booster"):
        count = int(json.loads(last.get_booster().save_config())["learner"]["learner_model_param"].get("num_target", 1))
        return [np.arange(2)] * count if count > 1 else []
    coder = getattr(last, "label_binarizer_", getattr(last, "_label_binarizer", None))
    return [np.arange(2)] * len(classes) if getattr(coder, "y_type_", "") == "multilabel-indicator" else []


def score_columns(classes: list[np.ndarray]) -> np.ndarray:
    """A matrix that picks from the probabilities of all targets' classes: class 1 of each label, or else all."""
    every = np.concatenate(classes)
    if not set(every.tolist()) <= {0, 1}:
        return np.eye(len(every))
    return np.repeat(np.eye(len(classes)), list(map(len, classes)), axis=0) * (every == 1)[:, np.newaxis]


def native_answer(model: Any, method: str, data: Any) -> Any:
    """The answer of a method, as one array."""
    found = getattr(model, method)(data)
    return np.hstack(found) @ score_columns(targets(model)) if isinstance(found, list) else found


def _label(value: Any) -> Any:
    """A class as JSON has it: booleans and whole floats are integers, as in the ONNX file."""
    plain = _plain(value)
    return int(plain) if isinstance(plain, bool | float) and plain == int(plain) else plain


def native_batch(model: Any, inputs: list[dict[str, Any]], arrays: dict[str, np.ndarray]) -> Any:
    """The arrays of one batch in the form that the model expects.

    Floats are widened to scikit-learn's float64, without changing their values. Columns are joined, into a table with
    names if the model knows them; unused columns are empty.
    """
    ready = {one["name"]: _native(one, arrays[one["name"]]) for one in inputs}
    first = ready[inputs[0]["name"]]
    used = None if model is None else used_inputs(model, inputs)
    if used is None:
        return first.reshape(-1) if "text" in inputs[0] else first
    columns = [ready[one["name"]].reshape(-1) if one else np.full(len(first), np.nan) for one in used]
    names = _names(model)
    if names is None:
        return np.column_stack([column.astype(object) for column in columns])
    import pandas

    frame = pandas.DataFrame(dict(zip(names, columns, strict=True)))
    for part in _parts(model):
        for column, known in pandas_categories(part).items():
            frame[names[column]] = pandas.Categorical(frame[names[column]], categories=known)
    return frame


def used_inputs(model: Any, inputs: list[dict[str, Any]]) -> list[dict[str, Any] | None] | None:
    """The input for each column of the training data, or None for an unused column; None if they are one input."""
    facts = _columns(model)
    if not _is_separate(model, facts):
        return None
    given = iter(inputs)
    return [next(given) if one else None for one in facts]


def _native(one: dict[str, Any], array: np.ndarray) -> np.ndarray:
    if one["dtype"] == "string":
        found = array.astype(object)
        if one.get("missing"):
            found[array == ""] = np.nan
        return found
    return array.astype(np.float64) if array.dtype.kind == "f" else array


def steps(model: Any) -> list[Any]:
    """The estimators of a pipeline, including nested ones, in order; or the estimator; or a search's best one."""
    if hasattr(model, "best_estimator_"):
        return steps(model.best_estimator_)
    if hasattr(model, "steps"):
        return [inner for _, step in model.steps if step not in (None, "passthrough") for inner in steps(step)]
    return [model]


def indices(spec: Any, names: list[str]) -> list[int]:
    """The positions of the columns that a column transformer selects."""
    if isinstance(spec, str):
        return [names.index(spec)]
    if isinstance(spec, int | np.integer):
        return [int(spec)]
    if isinstance(spec, slice):
        return list(range(len(names)))[spec]
    values = list(np.asarray(spec).tolist())
    if values and all(isinstance(v, bool) for v in values):
        return [i for i, chosen in enumerate(values) if chosen]
    return [names.index(v) if isinstance(v, str) else int(v) for v in values]


def column_names(transformer: Any) -> list[str]:
    names = getattr(transformer, "feature_names_in_", None)
    return [str(one) for one in (names if names is not None else range(int(transformer.n_features_in_)))]


def is_missing(value: Any) -> bool:
    return value is None or (isinstance(value, float) and np.isnan(value)) or type(value).__name__ == "NAType"


def _kind(model: Any) -> str:
    import sklearn.utils

    if not hasattr(sklearn.utils, "get_tags"):  # before scikit-learn 1.6
        return ""
    return sklearn.utils.get_tags(model).estimator_type or ""


def _derived_inputs(model: Any, dtype: str) -> list[dict[str, Any]]:
    facts = _columns(model)
    if _is_separate(model, facts):
        names = _names(model) or [f"c{at}" for at in range(len(facts))]
        return [
            {"name": name, "dtype": dtype, "shape": [None, 1], **{key: one[key] for key in one if key != "used"}}
            for name, one in zip(names, facts, strict=True)
            if one
        ]
    one = {"name": "text" if "text" in facts[0] else "X", "dtype": facts[0].get("dtype", dtype)}
    one["shape"] = [None, len(facts)]
    if "text" in facts[0]:
        one["text"] = facts[0]["text"]
    elif all("categories" in fact for fact in facts):
        one["columns"] = [fact["categories"] for fact in facts]
    elif all("range" in fact for fact in facts):
        one["range"] = [fact["range"][0] for fact in facts]
        if all("between" in fact for fact in facts):
            one["between"] = facts[0]["between"]
    if all(fact.get("missing") for fact in facts):
        one["missing"] = True
    return [one]


def _is_separate(model: Any, facts: list[dict[str, Any]]) -> bool:
    """Whether each column is an input of its own: they differ in type, or the model selects some by name."""
    kinds = {one.get("dtype") for one in facts if one}
    return len(kinds) > 1 or (_names(model) is not None and any(_selects(one) for one in _parts(model)))


def _selects(step: Any) -> bool:
    return hasattr(step, "transformers_") or bool(pandas_categories(step))


def pandas_categories(step: Any) -> dict[int, list[Any]]:
    """The pandas categories that boosted trees were trained with, by column."""
    if type(step).__module__.partition(".")[0] not in BOOSTERS:
        return {}
    import boosters  # only the environment translator-boosting has it

    return boosters.categories(step)


def _parts(model: Any) -> Iterable[Any]:
    """All estimators inside that get the columns of the model's own input."""
    for step in steps(model):
        yield step
        for inner in _inner(step):
            yield from _parts(inner)
        if not _keeps_columns(step):
            break


def _inner(step: Any) -> list[Any]:
    """The fitted estimators that get the same columns as this one."""
    found = [one.estimator for one in getattr(step, "calibrated_classifiers_", [])]
    for name in ("regressor_", "estimator_"):
        if hasattr(step, name) and not hasattr(step, "estimators_"):  # beside those, it is not fitted
            found.append(getattr(step, name))
    if type(step).__name__.startswith(("Voting", "Stacking", "MultiOutput")):
        found += list(step.estimators_)
    return [one for one in found if not isinstance(one, str)]


def _keeps_columns(step: Any) -> bool:
    kind = type(step).__name__
    return (kind == "SimpleImputer" and not step.add_indicator) or (kind == "FunctionTransformer" and step.func is None)


def _names(model: Any) -> list[str] | None:
    """The names of the columns that the model was trained with, if it knows them."""
    for one in _parts(model):
        if type(one).__module__.partition(".")[0] not in BOOSTERS or pandas_categories(one):
            names = getattr(one, "feature_names_in_", getattr(one, "feature_name_", None))  # or an older LightGBM's
            if names is not None:
                return [str(name) for name in names]
    return None


def _width(model: Any) -> int:
    for one in (model, *_parts(model)):
        width = getattr(one, "n_features_in_", None)
        if width is not None:
            return int(width)
    return 1  # text, or the single column of IsotonicRegression


def _columns(model: Any, width: int | None = None) -> list[dict[str, Any]]:
    """The facts about each input column that the fitted steps know; an unused column has none."""
    from sklearn.utils.validation import check_is_fitted

    first = steps(model)[0]
    if width is None:
        check_is_fitted(first)
        width = _width(model)
    found: list[dict[str, Any]] = [{"used": True} for _ in range(width)]
    for step in steps(model):
        for mine, theirs in zip(found, _facts(step, width), strict=True):
            mine.update({key: value for key, value in theirs.items() if key not in mine})
            if not theirs:
                mine.clear()
        if not _keeps_columns(step):
            break
    return found


def _facts(step: Any, width: int) -> list[dict[str, Any]]:
    if hasattr(step, "transformers_"):
        found: list[dict[str, Any]] = [{} for _ in range(width)]
        names = column_names(step)
        for _, inner, spec in step.transformers_:
            chosen = indices(spec, names)
            if not isinstance(inner, str) or inner != "drop":
                facts = [{"used": True}] * len(chosen) if isinstance(inner, str) else _columns(inner, len(chosen))
                for at, one in zip(chosen, facts, strict=True):
                    found[at].update(one)
        return found
    parts = [inner for _, inner in getattr(step, "transformer_list", []) if not isinstance(inner, str)]
    found = [{"used": True} for _ in range(width)]
    for inner in [*parts, *_inner(step)]:
        for mine, theirs in zip(found, _columns(inner, width), strict=True):
            mine.update(theirs)
    if pandas_categories(step):
        import boosters

        return boosters.facts(step, width)
    if hasattr(step, "build_analyzer"):
        return [{"used": True, "dtype": "string", "text": _some(sorted(getattr(step, "vocabulary_", {})))}] * width
    if hasattr(step, "categories_"):
        return [{"used": True, **category_facts(one)} for one in step.categories_]
    if type(step).__name__ == "SimpleImputer" and step.statistics_.dtype.kind == "O":
        facts = [category_facts([one]) for one in step.statistics_]
        texts = [one if one.get("dtype") == "string" else {} for one in facts]  # numbers can be filled in as integers
        return [{"used": True, **{key: one[key] for key in ("dtype", "missing") if key in one}} for one in texts]
    if getattr(getattr(step, "func", None), "__name__", "") in _ABOVE_ZERO or getattr(step, "method", "") == "box-cox":
        return [{"used": True, "range": [[0.01, 100.0]], "between": [0.01, 1e30]}] * width
    for mine, low_high in zip(found, [] if _inner(step) else _ranges(step) or [], strict=False):
        mine["range"] = [low_high]
    return found


def category_facts(values: Any) -> dict[str, Any]:
    """The dtype of a column with these categories, and some of them."""
    known = [one for one in values if not is_missing(one)]
    kinds = {np.asarray(one).dtype.kind for one in known}
    if kinds <= {"b"} and kinds:
        return {"dtype": "bool"}
    if kinds <= {"i", "u", "f", "b"}:
        whole = len(known) == len(values) and kinds <= {"i", "u"}
        return {"categories": _some([_plain(one) for one in known]), **({"dtype": "int64"} if whole else {})}
    texts = [str(one) for one in known]
    return {"dtype": "string", "categories": _some(texts), **({} if "" in texts else {"missing": True})}


def _some(values: list[Any]) -> list[Any]:
    """At most _MOST_HINTS of the values, drawn evenly."""
    chosen = np.linspace(0, len(values) - 1, min(len(values), _MOST_HINTS)).astype(int)
    return [values[at] for at in chosen]


def _ranges(step: Any) -> list[list[float]] | None:
    """The range of each column in the training data, if the step knows it: it makes generated inputs meaningful."""
    low = high = None
    if hasattr(step, "data_min_"):
        low, high = step.data_min_, step.data_max_
    elif getattr(step, "mean_", None) is not None and getattr(step, "scale_", None) is not None:
        low, high = step.mean_ - 3 * step.scale_, step.mean_ + 3 * step.scale_
    elif getattr(step, "center_", None) is not None and getattr(step, "scale_", None) is not None:
        low, high = step.center_ - 3 * step.scale_, step.center_ + 3 * step.scale_
    elif hasattr(step, "bin_edges_"):
        low, high = (np.array([edges[at] for edges in step.bin_edges_]) for at in (0, -1))
    elif hasattr(step, "quantiles_"):
        low, high = step.quantiles_[0], step.quantiles_[-1]
    elif hasattr(step, "cluster_centers_"):
        low, high = step.cluster_centers_.min(axis=0), step.cluster_centers_.max(axis=0)
    elif hasattr(step, "estimators_") or hasattr(step, "tree_"):
        return _tree_ranges(step)
    elif isinstance(getattr(step, "_fit_X", None), np.ndarray):
        low, high = step._fit_X.min(axis=0), step._fit_X.max(axis=0)
    elif isinstance(getattr(step, "X_train_", None), np.ndarray):
        low, high = step.X_train_.min(axis=0), step.X_train_.max(axis=0)
    elif hasattr(step, "X_thresholds_"):
        low, high = step.X_thresholds_[:1], step.X_thresholds_[-1:]
    elif isinstance(getattr(step, "support_vectors_", None), np.ndarray):
        low, high = step.support_vectors_.min(axis=0), step.support_vectors_.max(axis=0)
    elif hasattr(step, "_bin_mapper"):
        edges = [t if len(t) else np.zeros(1) for t in step._bin_mapper.bin_thresholds_]
        low, high = np.array([e[0] - 1 for e in edges]), np.array([e[-1] + 1 for e in edges])
    if low is None or high is None or np.ndim(low) != 1 or not np.all(np.isfinite([low, high])):
        return None
    return [[float(a), float(b)] for a, b in zip(low, high, strict=True)]


def _tree_ranges(step: Any) -> list[list[float]] | None:
    width = int(step.n_features_in_)
    low, high = np.zeros(width), np.zeros(width)
    parts = getattr(step, "estimators_", [step])
    parts = parts.ravel() if isinstance(parts, np.ndarray) else parts
    if not any(hasattr(one, "tree_") for one in parts):
        return None
    for one, columns in zip(parts, getattr(step, "estimators_features_", [np.arange(width)] * len(parts)), strict=True):
        tree = getattr(one, "tree_", None)
        if tree is not None:
            inner = (tree.feature >= 0) & np.isfinite(tree.threshold)
            np.minimum.at(low, columns[tree.feature[inner]], tree.threshold[inner])
            np.maximum.at(high, columns[tree.feature[inner]], tree.threshold[inner])
    return [[float(a) - 1, float(b) + 1] for a, b in zip(low, high, strict=True)]


def _plain(value: Any) -> Any:
    return value.item() if isinstance(value, np.generic) else value if isinstance(value, int | float) else str(value)
