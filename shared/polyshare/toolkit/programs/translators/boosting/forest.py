"""Converts boosted trees to ONNX: a TreeEnsembleRegressor sums their leaves, and a link function gives the answers.

We don't use onnxmltools 1.16.0: it converts some objectives of XGBoost wrongly (reg:logistic, binary:hinge), lacks DART
boosters and named features, and rounds LightGBM's thresholds.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import numpy as np
import onnx
from onnx import TensorProto, helper

from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.sklearn import tree_nodes
from polyshare.toolkit.programs.translators.sklearn.builder import Builder
from polyshare.toolkit.programs.translators.sklearn.tree_nodes import DecisionTree, Ensemble, LeafWeights

CONVERTER = ("polyshare", "1")  # the name and version of this converter, for certificates
ZERO = float(np.float32(1e-35))  # LightGBM treats smaller numbers as zero


Columns = dict[str, list[Any]]  # the fields of a DecisionTree except `target`, while it is built


@dataclass
class ConvertedBooster:
    """A booster as ONNX with the input `features` [rows, features], and its part of the signature."""

    model: onnx.ModelProto
    outputs: list[dict[str, str]]
    classes: list[Any]
    ranges: list[list[float]]  # of each feature
    dtype: str  # of the features
    limits: list[str] = field(default_factory=list)  # facts that the certificate must name


@dataclass
class Forest:
    """The trees of a booster. `link` is a key of LINKS."""

    trees: list[DecisionTree]
    width: int  # features
    order: str  # BRANCH_LT or BRANCH_LEQ
    dtype: str  # of the native model's comparisons: float32 or float64
    base: np.ndarray  # of each target
    link: str
    factor: float = 1.0  # of the sums, before the link
    classes: list[Any] = field(default_factory=list)
    # For categorical columns, how values become integers: Floor or Trunc.
    whole: dict[int, str] = field(default_factory=dict)
    zeros: list[int] = field(default_factory=list)  # columns where zero means missing
    limits: list[str] = field(default_factory=list)


def convert(forest: Forest, dtype: str, opset: int) -> ConvertedBooster:
    """Convert a forest with features of `dtype`. Raises Unsupported."""
    for tree in forest.trees:
        _check(tree, forest.width)
    inner = [(tree.feature[tree.feature >= 0], tree.value[tree.feature >= 0]) for tree in forest.trees]
    graph, outputs = _graph(forest, dtype, opset), outputs_of(forest.link in CLASSES)
    return ConvertedBooster(graph, outputs, forest.classes, ranges(forest.width, inner), dtype, forest.limits)


def _check(tree: DecisionTree, width: int) -> None:
    """Raises Unsupported if the nodes don't form a tree; nodes of one set of categories may share children."""
    inner = tree.feature >= 0
    children = np.concatenate([tree.true[inner], tree.false[inner]])
    if (children <= 0).any() or (children >= len(inner)).any() or (tree.feature >= width).any():
        raise Unsupported("the model's trees are damaged: a node has an invalid child or feature")
    left, right, ends = tree.true.tolist(), tree.false.tolist(), (~inner).tolist()
    state, waiting = [0] * len(ends), [0]  # 0: not visited; 1: its children are being visited; 2: done
    while waiting:
        node = waiting[-1]
        if state[node] or ends[node]:
            state[node] = 2
            waiting.pop()
            continue
        state[node] = 1
        for child in (left[node], right[node]):
            if state[child] == 1:
                raise Unsupported("the model's trees are damaged: they have a cycle")
            if not state[child]:
                waiting.append(child)


def outputs_of(classifies: bool) -> list[dict[str, str]]:
    if classifies:
        return [
            {"name": "label", "role": "label", "method": "predict"},
            {"name": "probabilities", "role": "scores", "method": "predict_proba"},
        ]
    return [{"name": "prediction", "role": "values", "method": "predict"}]


def native_outputs(forest: Forest, answers: np.ndarray) -> dict[str, Any]:
    """The answers of a booster's own `predict` as outputs by name."""
    if forest.link == "binary":
        answers = np.stack([1 - answers, answers], axis=1)
    if forest.link in CLASSES:
        return {"label": np.array(forest.classes)[answers.argmax(axis=1)], "probabilities": answers}
    return {"prediction": answers}


def ranges(width: int, splits: list[tuple[np.ndarray, np.ndarray]]) -> list[list[float]]:
    """For each feature, the range in which test inputs are generated: the range of its thresholds, slightly widened.

    `splits` has the features and the thresholds of each tree.
    """
    low, high = np.full(width, np.inf), np.full(width, -np.inf)
    for features, thresholds in splits:
        np.minimum.at(low, features, thresholds)
        np.maximum.at(high, features, thresholds)
    used = np.isfinite(low) & np.isfinite(high)
    low, high = np.where(used, low, 0.0), np.where(used, high, 0.0)
    beyond = np.where(high > low, (high - low) * 0.2, np.maximum(1.0, np.abs(high) * 0.2))
    return [[float(a), float(b)] for a, b in zip(low - beyond, high + beyond, strict=True)]


def chain(
    tree: dict[str, list[Any]], node: int, members: list[int], *, hit: int, miss: int, missing_hits: bool
) -> None:
    """Replace `node` by a chain of comparisons with the members of a set of categories.

    A row goes on to the node `hit` if a member matches, and otherwise to `miss`. With `missing_hits`, a missing value
    matches.
    """
    last = len(members) - 1
    for at, member in enumerate(members):
        following = len(tree["feature"]) if at < last else miss
        values = {
            "feature": tree["feature"][node], "equal": True, "value": float(member), "true": hit, "false": following,
            "missing": missing_hits,
        }  # fmt: skip
        for name, value in values.items():
            tree[name][node] = value
        if at < last:
            node = following
            for name, value in values.items():
                tree[name].append(value)


def tree_of(columns: Columns, target: int) -> DecisionTree:
    kinds = {"feature": int, "equal": bool, "value": float, "true": int, "false": int, "missing": bool}
    return DecisionTree(**{name: np.array(columns[name], dtype=kind) for name, kind in kinds.items()}, target=target)


def _graph(forest: Forest, dtype: str, opset: int) -> onnx.ModelProto:
    if not forest.trees:
        raise Unsupported("the model has no trees: train it for at least one round")
    if forest.link in CLASSES and len(forest.classes) != max(2, len(forest.base)):
        raise Unsupported(
            f"signature.json lists {len(forest.classes)} classes, but the model has {max(2, len(forest.base))}: list "
            "all of them in order, or none"
        )
    build = Builder(dtype, opset)
    kind = TensorProto.DOUBLE if dtype == "float64" else TensorProto.FLOAT
    LINKS[forest.link](build, _sums(build, forest), forest.classes)
    value = helper.make_tensor_value_info
    if forest.link in CLASSES:
        label = TensorProto.STRING if isinstance(forest.classes[0], str) else TensorProto.INT64
        results = [value("label", label, [None])]
        results.append(value("probabilities", kind, [None, len(forest.classes)]))
    else:
        results = [value("prediction", TensorProto.FLOAT, [None, len(forest.base)])]
    inputs = [value("features", kind, [None, forest.width])]
    return build.model(inputs, results)


def _sums(build: Builder, forest: Forest) -> str:
    """The sums of the leaves times the forest's factor: in the graph's type for classes, and otherwise in float32."""
    ensemble = Ensemble(forest.trees, _columns(build, forest, build.dtype), build.dtype, forest.order)
    dtype = build.dtype if forest.link in CLASSES else "float32"
    if dtype == "float64" and tree_nodes.needs_exact_sums(forest.trees):
        sums = tree_nodes.exact_boosted_sums(build, ensemble, forest.base)
    else:
        sums = build.cast(tree_nodes.sums(build, ensemble, list(map(_weights, forest.trees)), forest.base), dtype)
    if forest.factor == 1.0:
        return sums
    return build.node("Mul", sums, build.constant(np.array(forest.factor, dtype)))


def _weights(tree: DecisionTree) -> LeafWeights:
    leaves = tree.leaves
    return LeafWeights(leaves, np.full(len(leaves), tree.target), tree.value[leaves])


def _columns(build: Builder, forest: Forest, dtype: str) -> str:
    """The features for the trees' comparisons: categories as whole numbers, and NaN for zeros that mean missing."""
    source = "features"
    for cut in ("Floor", "Trunc"):
        chosen = np.isin(np.arange(forest.width), [i for i, how in forest.whole.items() if how == cut])
        if chosen.any():
            whole = build.node("Floor", source if cut == "Floor" else build.node("Abs", source))
            if cut == "Trunc":
                whole = build.node("Mul", build.node("Sign", source), whole)
            source = build.node("Where", build.constant(chosen), whole, source)
    if forest.zeros:
        chosen = np.isin(np.arange(forest.width), forest.zeros)
        small = build.node("LessOrEqual", build.node("Abs", source), build.constant(np.array(ZERO, dtype=dtype)))
        hit = build.node("And", small, build.constant(chosen))
        source = build.node("Where", hit, build.constant(np.array(np.nan, dtype=dtype)), source)
    return source


def _labelled(build: Builder, probabilities: str, classes: list[Any]) -> None:
    index = build.node("ArgMax", probabilities, axis=1, keepdims=0)
    known = np.array(classes) if isinstance(classes[0], str) else np.array(classes, dtype=np.int64)
    build.node("Gather", build.constant(known), index, called="label", axis=0)


def _binary(build: Builder, sums: str, classes: list[Any]) -> None:
    second = build.node("Sigmoid", sums)
    first = build.node("Sub", build.number(1), second)
    _labelled(build, build.node("Concat", first, second, called="probabilities", axis=1), classes)


def _softmax(build: Builder, sums: str, classes: list[Any]) -> None:
    _labelled(build, build.node("Softmax", sums, called="probabilities", axis=1), classes)


def _one_against_all(build: Builder, sums: str, classes: list[Any]) -> None:
    _labelled(build, build.node("Sigmoid", sums, called="probabilities"), classes)


def _plain(*kinds: str) -> Callable[[Builder, str, list[Any]], None]:
    def link(build: Builder, sums: str, _: list[Any]) -> None:
        for kind in kinds[:-1]:
            sums = build.node(kind, sums)
        build.node(kinds[-1], sums, called="prediction")

    return link


def _step(build: Builder, sums: str, _: list[Any]) -> None:
    above = build.node("Greater", sums, build.constant(np.float32(0)))
    build.node("Cast", above, called="prediction", to=TensorProto.FLOAT)


def _signed_square(build: Builder, sums: str, _: list[Any]) -> None:
    build.node("Mul", build.node("Abs", sums), sums, called="prediction")


CLASSES = {"binary": _binary, "softmax": _softmax, "one against all": _one_against_all}
LINKS: dict[str, Callable[[Builder, str, list[Any]], None]] = {
    **CLASSES,
    "identity": _plain("Identity"),
    "exp": _plain("Exp"),
    "sigmoid": _plain("Sigmoid"),
    "log of one and exp": _plain("Softplus"),
    "signed square": _signed_square,
    "step": _step,
}
