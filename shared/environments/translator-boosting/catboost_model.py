"""Converts CatBoost's model files and estimators by its own export to ONNX."""

from __future__ import annotations

import json
import tempfile
from pathlib import Path
from typing import Any

import catboost
import numpy as np
import onnx
from builder import ML
from forest import Converted, outputs_of, ranges
from harness import Unsupported
from onnx import helper, numpy_helper

NAME, VERSION = "CatBoost", catboost.__version__
CONVERTER = ("catboost", VERSION)

_EXPONENTS = ("Poisson", "Tweedie")  # losses with the exponential of the sum as answer
_SEVERAL = (
    "MultiLogloss",
    "MultiCrossEntropy",
    "MultiRMSE",
    "MultiRMSEWithMissingValues",
    "MultiQuantile",
    "RMSEWithUncertainty",
)


def read(path: Path) -> catboost.CatBoost:
    model = catboost.CatBoost()
    model.load_model(str(path))
    estimator = catboost.CatBoostClassifier() if len(model.classes_) else catboost.CatBoostRegressor()
    estimator.load_model(str(path))
    return estimator


def inner(estimator: catboost.CatBoost) -> catboost.CatBoost:
    return estimator


def convert(model: catboost.CatBoost, _: list[Any], __: str, opset: int) -> Converted:
    """Convert a model. Raises Unsupported."""
    graph, classes = _graph(model, opset), _classes(model)
    return Converted(graph, outputs_of(bool(classes)), classes, _ranges(graph, model), CONVERTER, "float32")


def _classes(model: catboost.CatBoost) -> list[Any]:
    plain = [one.item() if isinstance(one, np.generic) else one for one in model.classes_]
    return [int(one) if isinstance(one, bool | float) and one == int(one) else one for one in plain]


def _ranges(graph: onnx.ModelProto, model: catboost.CatBoost) -> list[list[float]]:
    named = {attribute.name: attribute for attribute in graph.graph.node[0].attribute}
    inner = np.array([mode != b"LEAF" for mode in named["nodes_modes"].strings], dtype=bool)
    features, values = np.array(named["nodes_featureids"].ints), np.array(named["nodes_values"].floats)
    return ranges(len(model.feature_names_), [(features[inner], values[inner])])


def _graph(model: catboost.CatBoost, opset: int) -> onnx.ModelProto:
    """The model with input `features` (float32, [rows, features]) and its outputs."""
    _check_features(model)
    loss = str(model.get_all_params().get("loss_function", "")).partition(":")[0]
    if loss in _SEVERAL:
        raise Unsupported(f"models with several targets (loss {loss}) are not supported: train one for each")
    classes = _classes(model)
    if classes and not isinstance(classes[0], str):
        model = _with_numbered_classes(model)
    trees = _exported_trees(model)
    trees.input[0] = "features"
    inputs = [helper.make_tensor_value_info("features", onnx.TensorProto.FLOAT, [None, len(model.feature_names_)])]
    if classes:
        trees.output[:] = ["unused", "probabilities"]
        if loss == "MultiClassOneVsAll":
            next(one for one in trees.attribute if one.name == "post_transform").s = b"LOGISTIC"
        nodes, constants = _label_nodes(len(classes)), _label_constants(model, classes)
        label_type = onnx.TensorProto.STRING if isinstance(classes[0], str) else onnx.TensorProto.INT64
        results = [
            helper.make_tensor_value_info("label", label_type, [None]),
            helper.make_tensor_value_info("probabilities", onnx.TensorProto.FLOAT, [None, len(classes)]),
        ]
    else:
        trees.output[0] = "sums"
        link = "Exp" if loss in _EXPONENTS else "Identity"
        nodes, constants = [helper.make_node(link, ["sums"], ["prediction"])], []
        results = [helper.make_tensor_value_info("prediction", onnx.TensorProto.FLOAT, [None, 1])]
    graph = helper.make_graph([trees, *nodes], "catboost", inputs, results, constants)
    opsets = [helper.make_opsetid("", opset), helper.make_opsetid("ai.onnx.ml", ML)]
    return helper.make_model(graph, opset_imports=opsets, ir_version=8)


def _check_features(model: catboost.CatBoost) -> None:
    for kind in ("cat", "text", "embedding"):
        indices = getattr(model, f"get_{kind}_feature_indices")()
        if indices:
            columns = ", ".join(model.feature_names_[at] for at in indices[:10])
            name = {"cat": "categorical"}.get(kind, kind)
            raise Unsupported(
                f"CatBoost does not export models with {name} features to ONNX (columns {columns}): "
                f"encode them as numbers in a pipeline of scikit-learn, and train again without {kind}_features"
            )


def _with_numbered_classes(model: catboost.CatBoost) -> catboost.CatBoost:
    """A copy with the classes 0, 1, …, because the export refuses booleans and floats."""
    model = model.copy()
    described = json.loads(model.get_metadata()["class_params"])
    described |= {"class_names": list(range(len(described["class_names"]))), "class_label_type": "Integer"}
    model.get_metadata()["class_params"] = json.dumps(described)
    return model


def _exported_trees(model: catboost.CatBoost) -> onnx.NodeProto:
    """The node with the ensemble of trees in CatBoost's own export."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "model.onnx"
        model.save_model(str(path), format="onnx")
        exported = onnx.load(path)
    nodes = [node for node in exported.graph.node if node.op_type != "ZipMap"]
    if len(nodes) != 1:
        raise Unsupported(f"CatBoost exported {[node.op_type for node in nodes]}, not one ensemble of trees")
    return nodes[0]


def _label_constants(model: catboost.CatBoost, classes: list[Any]) -> list[onnx.TensorProto]:
    known = np.array(classes, dtype=object if isinstance(classes[0], str) else np.int64)
    limit = 0.0
    if len(classes) == 2:
        limit = float(getattr(model, "get_probability_threshold", lambda: 0.5)())
    return [
        numpy_helper.from_array(known, "classes"),
        numpy_helper.from_array(np.array(1), "second"),
        numpy_helper.from_array(np.float32(limit), "limit"),
    ]


def _label_nodes(class_count: int) -> list[onnx.NodeProto]:
    """Nodes that compute `label` from `probabilities` and the constants of `_label_constants`."""
    if class_count == 2:  # ONNX Runtime answers 0 and 1 for other integers
        choice = [
            helper.make_node("Gather", ["probabilities", "second"], ["score"], axis=1),
            helper.make_node("Greater", ["score", "limit"], ["above"]),
            helper.make_node("Cast", ["above"], ["index"], to=onnx.TensorProto.INT64),
        ]
    else:
        choice = [helper.make_node("ArgMax", ["probabilities"], ["index"], axis=1, keepdims=0)]
    return [*choice, helper.make_node("Gather", ["classes", "index"], ["label"])]
