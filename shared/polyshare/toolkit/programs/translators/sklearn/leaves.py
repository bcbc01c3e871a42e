"""Converts a single estimator or transformer with skl2onnx. These are the leaves of a model, and take only numbers."""

from __future__ import annotations

import copy
from collections.abc import Callable
from typing import Any

import numpy as np
import onnx
import onnx.inliner  # onnx does not import it
import skl2onnx
from skl2onnx.common.data_types import DoubleTensorType, FloatTensorType
from skl2onnx.common.exceptions import MissingConverter, MissingShapeCalculator

from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.sklearn import converter_fixes, estimator_outputs, estimator_parts
from polyshare.toolkit.programs.translators.sklearn.builder import ML, Block, Builder

_WRONG = {  # estimators that skl2onnx converts wrongly, each with the alternative to suggest
    "GaussianProcessClassifier": "SVC",
    "KNNImputer": "SimpleImputer",
    "RadiusNeighborsClassifier": "KNeighborsClassifier",
    "RadiusNeighborsRegressor": "KNeighborsRegressor",
}
_TYPES = {"float32": FloatTensorType, "float64": DoubleTensorType}


def transformed(build: Builder, step: Any, block: Block) -> Block:
    width = int(step.transform(np.ones((1, block.width))).shape[1])  # some take no zeros
    if hasattr(step, "predict"):  # skl2onnx would predict, not transform
        found = _linear(build, step.transform, block)
        if not found:
            raise Unsupported(f"a {type(step).__name__} before other steps is not supported: use another transformer")
        return Block(found, width, build.dtype)
    return Block(_embedded(build, step, step.transform, block, {})[0], width, build.dtype)


def _linear(build: Builder, native: Callable[[np.ndarray], Any], block: Block) -> str:
    """Add `native` to the graph as a matrix product, if calls on sample rows show that it is linear.

    Returns the name of the result, or "" if the function is not linear.
    """
    random = np.random.default_rng(0)
    rows = random.normal(size=(256, block.width)) * 10.0 ** random.integers(-3, 6, (256, 1))
    asked = np.zeros((1, block.width)), np.eye(block.width), rows
    try:
        base, points, answers = (np.asarray(native(one), dtype=float).reshape(len(one), -1) for one in asked)
    except (TypeError, ValueError):  # it does not take any numbers, or its answers are sparse
        return ""
    slopes = points - base
    if not slopes.any() or np.any(
        np.abs(rows @ slopes + base - answers) > 1e-10 * (np.abs(rows) @ np.abs(slopes) + np.abs(base))
    ):
        return ""
    return build.node("Add", build.node("MatMul", block.name, build.number(slopes)), build.number(base[0]))


def answers(build: Builder, model: Any, block: Block, *, raw: bool = False) -> dict[str, str]:
    """Add an estimator to the graph, and return its results by method. With `raw`, scores are its decision_function."""
    if np.asarray(vars(model).get("classes_")).dtype == bool:  # some converters take no booleans
        model = copy.copy(model)
        model.classes_ = model.classes_.astype(np.int64)
    outputs = estimator_outputs.outputs_of(model)
    methods = [one["method"] for one in outputs]
    options: dict[str, Any] = {"zipmap": False} if hasattr(model, "classes_") else {}
    if raw and methods[-1] != "decision_function":
        options["raw_scores"], methods[-1] = True, "decision_function"
    found = dict(zip(methods, _embedded(build, model, getattr(model, methods[0]), block, options), strict=True))
    if getattr(model, "loss", "") == "modified_huber" and not raw:  # its probabilities can tie, so the scores decide
        found["predict"] = answers(build, model, block, raw=True)["predict"]
    if type(model).__name__ == "HistGradientBoostingRegressor" and model.loss in ("poisson", "gamma"):
        found["predict"] = build.node("Exp", found["predict"])
    if "decision_function" in found and type(model).__name__ in ("SVC", "NuSVC") and len(model.classes_) == 2:
        found["decision_function"] = build.node("Neg", found["decision_function"])  # skl2onnx gives the wrong sign
    return found


def _check(model: Any) -> None:
    """Raises Unsupported for estimators that skl2onnx converts wrongly."""
    name = type(model).__name__
    if name in _WRONG:
        raise Unsupported(f"there is no ONNX conversion of {name}: use {_WRONG[name]}")
    if np.any(getattr(model, "is_categorical_", None)):
        names = np.array(estimator_parts.column_names(model))[model.is_categorical_]
        raise Unsupported(
            f"a {name} with categorical_features is not supported: encode them by OrdinalEncoder or OneHotEncoder in a "
            f"pipeline, set categorical_features=None, and train again. The columns are {', '.join(names)[:500]}"
        )


def _embedded(
    build: Builder, model: Any, native: Callable[[np.ndarray], Any], block: Block, options: dict[str, Any]
) -> list[str]:
    """The outputs of an estimator, in the graph's type, or in float32 if skl2onnx has no other for it."""
    _check(model)
    converter_fixes.trees()
    for dtype in dict.fromkeys((build.dtype, "float32")):
        try:
            converted = _converted(model, block.width, dtype, build.opset, options)
            onnx.checker.check_model(converted, full_check=True)
            break
        except Exception as error:  # skl2onnx raises various errors, and writes graphs with wrong types
            if not options and (linear := _linear(build, native, block)):
                return [linear]
            if isinstance(error, Unsupported):
                raise
            if dtype == "float32":
                name = type(model).__name__
                raise Unsupported(f"skl2onnx can't convert this {name}: {str(error)[:300]}: use another") from error
            build.narrow.append(type(model).__name__)
    return build.embed(converted, X=build.cast(block.name, dtype))


def _converted(model: Any, width: int, dtype: str, opset: int, options: dict[str, Any]) -> onnx.ModelProto:
    try:
        converted = skl2onnx.convert_sklearn(
            model,
            name="model",
            initial_types=[("X", _TYPES[dtype]([None, width]))],
            target_opset={"": opset, "ai.onnx.ml": ML},
            options={id(model): options} if options else None,
        )
    except NameError as error:  # a classifier without this option has no ZipMap
        if "zipmap" not in options or "'zipmap'" not in str(error):
            raise
        return _converted(model, width, dtype, opset, {key: options[key] for key in options if key != "zipmap"})
    except (MissingShapeCalculator, MissingConverter) as error:
        raise Unsupported(
            f"there is no ONNX conversion of {type(model).__name__}: use another estimator or transformer"
        ) from error
    converted = onnx.inliner.inline_local_functions(converted)
    converter_fixes.types(converted)
    converter_fixes.opset(converted, opset)
    return converted
