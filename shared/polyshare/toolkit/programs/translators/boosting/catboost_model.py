"""Converts CatBoost's model files and estimators by its own export to ONNX."""

from __future__ import annotations

import json
import tempfile
from pathlib import Path
from typing import Any

import catboost
import numpy as np
import onnx
from onnx import helper

from polyshare.toolkit.programs.translators.boosting.forest import ConvertedBooster, outputs_of, ranges
from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.sklearn import class_labels, tree_nodes
from polyshare.toolkit.programs.translators.sklearn.builder import Builder

NAME, VERSION = "CatBoost", catboost.__version__
CONVERTER = ("catboost", VERSION)

_EVEN = 0.5  # the default threshold of probabilities
_EXPONENTS = ("Poisson", "Tweedie")  # losses with the exponential of the sum as answer
_SEVERAL = (
    "MultiLogloss",
    "MultiCrossEntropy",
    "MultiRMSE",
    "MultiRMSEWithMissingValues",
    "MultiQuantile",
    "RMSEWithUncertainty",
)


def read(path: Path, format: str = "cbm") -> catboost.CatBoost:
    model = catboost.CatBoost()
    model.load_model(str(path), format)
    estimator = catboost.CatBoostClassifier() if len(model.classes_) else catboost.CatBoostRegressor()
    estimator.load_model(str(path), format)
    return estimator


def inner(estimator: catboost.CatBoost) -> catboost.CatBoost:
    return estimator


def convert(model: catboost.CatBoost, _: list[Any], __: str, opset: int) -> ConvertedBooster:
    """Convert a model. Raises Unsupported."""
    graph, classes = _graph(model, opset), _classes(model)
    return ConvertedBooster(graph, outputs_of(bool(classes)), classes, _ranges(graph, model), "float32")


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
    check_features(model)
    loss = str(model.get_all_params().get("loss_function", "")).partition(":")[0]
    if loss in _SEVERAL:
        raise Unsupported(f"models with several targets (loss {loss}) are not supported: train one for each")
    classes = _classes(model)
    if classes and not isinstance(classes[0], str):
        model = _with_numbered_classes(model)
    trees = _exported_trees(model)
    trees.input[0] = "features"
    inputs = [helper.make_tensor_value_info("features", onnx.TensorProto.FLOAT, [None, len(model.feature_names_)])]
    build = Builder("float64", opset)  # the type of CatBoost's sums
    if classes:
        trees.output[:] = ["unused", "probabilities"]
        if loss == "MultiClassOneVsAll":
            next(one for one in trees.attribute if one.name == "post_transform").s = b"LOGISTIC"
        build.nodes.append(trees)
        build.node("Identity", _label(build, model, trees, classes), called="label")
        label_type = onnx.TensorProto.STRING if isinstance(classes[0], str) else onnx.TensorProto.INT64
        results = [
            helper.make_tensor_value_info("label", label_type, [None]),
            helper.make_tensor_value_info("probabilities", onnx.TensorProto.FLOAT, [None, len(classes)]),
        ]
    else:
        trees.output[0] = "sums"
        build.nodes.append(trees)
        build.node("Exp" if loss in _EXPONENTS else "Identity", "sums", called="prediction")
        results = [helper.make_tensor_value_info("prediction", onnx.TensorProto.FLOAT, [None, 1])]
    return build.model(inputs, results)


def check_features(model: catboost.CatBoost) -> None:
    """Raises Unsupported for features that have no ONNX form."""
    for kind in ("text", "embedding"):
        indices = getattr(model, f"get_{kind}_feature_indices")()
        if indices:
            columns = ", ".join(model.feature_names_[at] for at in indices[:10])
            raise Unsupported(
                f"CatBoost does not export models with {kind} features to ONNX (columns {columns}): "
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


def _label(build: Builder, model: catboost.CatBoost, exported: onnx.NodeProto, classes: list[Any]) -> str:
    """The label, from exact sums if ties can be common, and otherwise from the `probabilities` in float32."""
    sums = _exact_sums(build, model, exported)
    if len(classes) > 2:
        return class_labels.largest(build, sums or "probabilities", classes)
    limit = float(getattr(model, "get_probability_threshold", lambda: _EVEN)())
    has_one_logit = len(model.get_leaf_values()) == sum(model.get_tree_leaf_counts())
    if sums and has_one_logit and limit == _EVEN:
        return class_labels.second_if(build, build.node("Greater", sums, build.number(0)), classes)
    second = build.node("Gather", "probabilities", build.constant(np.array([1])), axis=1)
    return class_labels.second_if(build, build.node("Greater", second, build.constant(np.float32(limit))), classes)


def _exact_sums(build: Builder, model: catboost.CatBoost, exported: onnx.NodeProto) -> str:
    """The raw scores of a small model in float64; empty for a large model. The export has only float32."""
    counts = model.get_tree_leaf_counts()
    values = model.get_leaf_values().reshape(sum(counts), -1)
    width, trees = values.shape[1], _trees(exported)
    if not tree_nodes.needs_exact_sums(trees, width):
        return ""
    ensemble = tree_nodes.Ensemble(trees, "features", "float32", "BRANCH_GT")
    sums = tree_nodes.exact_sums(build, ensemble, np.split(values, np.cumsum(counts)[:-1].astype(int)), width)
    scale, bias = model.get_scale_and_bias()
    return build.node("Add", build.node("Mul", sums, build.number(scale)), build.number(bias))


def _trees(exported: onnx.NodeProto) -> list[tree_nodes.DecisionTree]:
    """The comparisons of the exported trees. Their leaves have the order of `get_leaf_values`."""
    named = {one.name: np.array(helper.get_attribute_value(one)) for one in exported.attribute}
    is_leaf = named["nodes_modes"] == b"LEAF"
    starts = np.flatnonzero(np.diff(named["nodes_treeids"])) + 1
    return [
        tree_nodes.DecisionTree(
            feature=np.where(is_leaf[nodes], -1, named["nodes_featureids"][nodes]),
            equal=np.zeros(len(nodes), dtype=bool),
            value=named["nodes_values"][nodes],
            true=named["nodes_truenodeids"][nodes],
            false=named["nodes_falsenodeids"][nodes],
            missing=named["nodes_missing_value_tracks_true"][nodes].astype(bool),
        )
        for nodes in np.split(np.arange(len(is_leaf)), starts)
    ]
