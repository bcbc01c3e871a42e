"""Converts the preparation of tables: pipelines, column transformers, imputers and encoders.

skl2onnx 1.20.0 lacks missing values in texts and many options of encoders, and confuses the types of columns. It
converts the other transformers, one at a time.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from typing import Any

import numpy as np
import pandas as pd
from scipy.sparse import csr_matrix, issparse

from polyshare.toolkit.programs import sklearn_internals
from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.sklearn import estimator_parts, float32_scaler, leaves, texts
from polyshare.toolkit.programs.translators.sklearn.builder import Block, Builder, Table
from polyshare.toolkit.programs.translators.sklearn.categories import FittedCategories, is_missing, missing_name
from polyshare.toolkit.programs.translators.sklearn.chain import ChainStep, as_frame


def transform(build: Builder, step: Any, table: Table) -> Table:
    """The table after a fitted transformer. Raises Unsupported."""
    if step is None or isinstance(step, str):  # "passthrough"
        return table
    if isinstance(step, ChainStep):
        outputs = transform(build, step.transformer, build.pick(table, step.positions))
        dense = [replace(block, sparse=False) for block in outputs]
        return build.pick([*table, *dense], step.order)
    if hasattr(step, "steps"):
        for inner in estimator_parts.steps(step):
            table = transform(build, inner, table)
        return table
    with naming(step):
        found = _transformed(build, step, table)
    sparse = _is_sparse(step, build, table)
    return [replace(block, sparse=sparse) for block in found]


@contextmanager
def naming(step: Any) -> Iterator[None]:
    """Turn an unexpected error in the conversion of a step into Unsupported, with the step's name."""
    try:
        yield
    except Unsupported:
        raise
    except Exception as error:  # the step's own code can raise anything
        cause = f"{type(error).__name__}: {str(error)[:300]}"
        raise Unsupported(
            f"the step {type(step).__name__} can't be converted ({cause}): replace it, or apply it to the data before "
            "the model, and train again"
        ) from error


def _transformed(build: Builder, step: Any, table: Table) -> Table:
    if hasattr(step, "transformers_"):
        names = estimator_parts.column_names(step)
        parts = [
            (name, transform(build, inner, build.pick(table, estimator_parts.indices(spec, names))))
            for name, inner, spec in step.transformers_
            if not (isinstance(inner, str) and inner == "drop") and len(estimator_parts.indices(spec, names))
        ]
        return _weighted(build, parts, step.transformer_weights)
    if hasattr(step, "transformer_list"):
        parts = [(name, transform(build, inner, table)) for name, inner in step.transformer_list if inner != "drop"]
        return _weighted(build, parts, step.transformer_weights)
    if hasattr(step, "build_analyzer"):
        return [texts.vectorised(build, step, build.joined(table, "string"))]
    converter = _CONVERTERS.get(type(step).__name__)
    if converter:
        return converter(build, step, table)
    return [leaves.transformed(build, step, build.joined(table))]


def _is_sparse(step: Any, build: Builder, table: Table) -> bool:
    if hasattr(step, "transformers_"):
        return bool(step.sparse_output_)
    if hasattr(step, "transformer_list"):
        return any(_is_sparse(inner, build, table) for _, inner in step.transformer_list if not isinstance(inner, str))
    if not any(block.sparse for block in table):
        return hasattr(step, "build_analyzer") or bool(getattr(step, "sparse_output", False))
    return issparse(step.transform(csr_matrix((1, sum(block.width for block in table)))))


def _weighted(build: Builder, parts: list[tuple[str, Table]], weights: dict[str, float] | None) -> list[Block]:
    found: list[Block] = []
    for name, table in parts:
        weight = (weights or {}).get(name)
        if weight is None:
            found += table
        else:
            block = build.joined(table)
            found.append(Block(build.node("Mul", block.name, build.number(weight)), block.width, block.kind))
    return found


def _imputed(build: Builder, step: Any, table: Table) -> Table:
    found, gaps = [], []
    kept, at = set(estimator_parts.kept_by_imputer(step)), 0
    for block in _with_joined_numbers(build, table):
        fill = step.statistics_[at : at + block.width]
        if block.kind == "string":
            values = build.constant(np.array([block.values.text(one) for one in fill]))
        else:
            values = build.number(_floats(fill))
        missing = _replaced(build, step, block)
        filled = replace(block, name=build.node("Where", missing, values, block.name))
        found += build.pick([filled], [column for column in range(block.width) if at + column in kept])
        gaps.append(Block(missing, block.width, "bool"))
        at += block.width
    if step.add_indicator and len(step.indicator_.features_):
        found += build.pick(gaps, step.indicator_.features_.tolist())
    return found


def _with_joined_numbers(build: Builder, table: Table) -> Iterator[Block]:
    """The table with neighbouring numeric columns joined into one block.

    This saves nodes: ONNX Runtime's start takes quadratic time in their number.
    """
    for _, neighbours in itertools.groupby(table, _joinable):
        first, *others = neighbours
        if first.kind == "string":
            yield first
        else:
            block = build.joined([first, *others])
            yield replace(first, name=block.name, width=block.width, kind=block.kind)


def _joinable(block: Block) -> object:
    """A key that is equal for blocks which later steps treat alike."""
    has_own_values = block.kind == "string" or block.values.known
    return object() if has_own_values else repr(block.values.missing)


def _replaced(build: Builder, step: Any, block: Block) -> str:
    """Whether an imputer replaces each value of a block."""
    wanted = step.missing_values
    if block.kind == "string":
        found = build.node(
            "LabelEncoder", block.name, domain="ai.onnx.ml", keys_strings=[block.values.text(wanted)],
            values_int64s=[1], default_int64=0,
        )  # fmt: skip
        hits = build.cast(found, "bool")
    elif is_missing(wanted):
        hits = build.node("IsNaN", block.name)
    else:
        hits = build.node("Equal", block.name, build.number(wanted))
    # Among objects, an imputer of NaN leaves None alone, and the reverse. Only one of pandas.NA replaces all kinds.
    takes_one_kind = step.statistics_.dtype == object and is_missing(wanted) and wanted is not pd.NA
    if takes_one_kind and missing_name(wanted) != missing_name(block.values.missing):
        return build.node("And", hits, build.constant(False))
    return hits


def _floats(values: Sequence[Any]) -> np.ndarray:
    return np.array([np.nan if is_missing(one) else one for one in values], dtype=float)


def _encoded(build: Builder, step: Any, table: Table) -> Table:
    """Convert an encoder of categories to a lookup table of its own outputs. The first entry is for unknown values."""
    at, found = 0, []
    longest = max(map(len, step.categories_))
    of_unknown = _answers(step, list(map(_unknown, step.categories_)))
    of_known = _answers(step, [np.resize(known, longest) for known in step.categories_])
    for column, (block, known) in enumerate(zip(build.columns(table), step.categories_, strict=True)):
        size = _size(step, column)
        answers = np.vstack([of_unknown[:, at : at + size], of_known[: len(known), at : at + size]])
        at += size
        index = category_index(build, block, known)
        found.append(_looked_up(build, answers, index))
    return found


def _looked_up(build: Builder, answers: np.ndarray, index: str) -> Block:
    """The rows of the table `answers` at `index`.

    If the result is one column, its block records the possible codes, because CatBoost may take them as categories.
    """
    block = Block(build.node("Gather", build.number(answers), index), answers.shape[1], build.dtype)
    if block.width != 1:
        return block
    codes = [int(one) for one in np.unique(answers) if float(one).is_integer()]
    return replace(block, values=FittedCategories(seen=codes))


def _label_encoded(build: Builder, step: Any, table: Table) -> Table:
    """Like `_encoded`, for an encoder of labels that was used on a feature."""
    (block,) = table
    known = as_frame(step.transform(step.classes_)).to_numpy()
    unknown = np.full(known.shape[1], getattr(step, "neg_label", 0))
    index = category_index(build, block, step.classes_)
    return [_looked_up(build, np.vstack([unknown, known]), index)]


def _unknown(known: np.ndarray) -> np.ndarray:
    """A value that is none of the known ones, in an array of their type."""
    if known.dtype.kind in "OUS":
        return np.array(["\0unknown"], dtype=object)
    if known.dtype.kind == "M":
        return np.array([known[~np.isnat(known)].max(initial=np.datetime64(0, "D")) + np.timedelta64(1, "D")])
    return np.array([2 * np.nanmax([0, *known.astype(float)]) + 1])


def _answers(step: Any, columns: list[np.ndarray]) -> np.ndarray:
    """An encoder's answers to the rows that have these columns."""
    rows = pd.DataFrame({at: pd.Series(one, dtype=one.dtype) for at, one in enumerate(columns)})
    try:
        found = step.transform(rows)
    except ValueError:  # an unknown value that the encoder refuses
        found = np.zeros((len(rows), sum(_size(step, at) for at in range(len(columns)))))
    return np.asarray(found.toarray() if issparse(found) else found, dtype=float)


def _size(step: Any, column: int) -> int:
    """The number of columns that an encoder makes of one."""
    if type(step).__name__ == "OneHotEncoder":
        return int(sklearn_internals.one_hot_widths(step)[column])
    return len(step.encodings_) // len(step.categories_) if hasattr(step, "encodings_") else 1


def category_index(build: Builder, block: Block, known: Sequence[Any]) -> str:
    """The position of each row's value among the known ones, from 1; 0 for an unknown value."""
    column = build.shaped(block.name, -1)
    if block.kind == "string":
        numbered = {block.values.text(one): position for position, one in enumerate(known, 1)}
        return build.node(
            "LabelEncoder", column, domain="ai.onnx.ml", keys_strings=list(numbered),
            values_int64s=list(numbered.values()), default_int64=0,
        )  # fmt: skip
    values = _floats(known)
    numbers = build.shaped(build.cast(column, build.dtype), -1, 1)
    hits = build.node("Equal", numbers, build.number(values))
    if np.isnan(values).any():
        missing = build.node("And", build.node("IsNaN", numbers), build.constant(np.isnan(values)))
        hits = build.node("Or", hits, missing)
    positions = build.node("Mul", build.cast(hits, "int64"), build.constant(np.arange(1, len(values) + 1)))
    return build.node("ReduceSum", positions, build.constant(np.array([1])), keepdims=0)


def _computed(build: Builder, step: Any, table: Table) -> Table:
    if step.func is None:
        return table
    block = build.joined(table)
    return [replace(block, name=function(build, step.func, block.name))]


def function(build: Builder, called: Any, name: str) -> str:
    """Apply the numpy function `called` to the graph's value `name`. Raises Unsupported for other functions."""
    one = getattr(called, "__name__", type(called).__name__)
    if not isinstance(called, np.ufunc) or one not in _FUNCTIONS:
        raise Unsupported(
            f"the model calls the Python function {one!r}, which ONNX can't: use a function of numpy "
            f"({', '.join(_FUNCTIONS)}), or call yours before the model, on its input"
        )
    return _FUNCTIONS[one](build, name)


def _binned(build: Builder, step: Any, table: Table) -> Table:
    found = []
    for block, edges in zip(build.columns([build.joined(table)]), step.bin_edges_, strict=True):
        passed = build.cast(build.node("GreaterOrEqual", block.name, build.number(edges[1:-1])), "int64")
        number = build.node("ReduceSum", passed, build.constant(np.array([1])), keepdims=0)
        codes = np.arange(len(edges) - 1)[:, np.newaxis] if step.encode == "ordinal" else np.eye(len(edges) - 1)
        found.append(Block(build.node("Gather", build.number(codes), number), codes.shape[1], build.dtype))
    return found


def _powers(build: Builder, step: Any, table: Table) -> Table:
    """Convert PolynomialFeatures. Each new column is a product of as many columns as the degree, padded with ones."""
    block = build.joined(table)
    factors = np.full((int(step.powers_.sum(axis=1).max(initial=1)), len(step.powers_)), block.width)
    for column, powers in enumerate(step.powers_):
        chosen = np.repeat(np.arange(block.width), powers)
        factors[: len(chosen), column] = chosen
    one = build.node("Slice", block.name, *(build.constant(np.array([n])) for n in (0, 1, 1)))
    ones = build.node("Pow", one, build.number(0))
    wide = build.node("Concat", block.name, ones, axis=1)
    found = ""
    for row in factors:
        factor = build.node("Gather", wide, build.constant(row), axis=1)
        found = build.node("Mul", found, factor) if found else factor
    return [Block(found, len(step.powers_), block.kind)]


def _simple(
    operator: str, before: Sequence[tuple[str, float]] = (), factor: float = 1.0
) -> Callable[[Builder, str], str]:
    def add(build: Builder, name: str) -> str:
        for one, number in before:
            name = build.node(one, name, build.number(number))
        name = build.node(operator, name)
        return name if factor == 1.0 else build.node("Mul", name, build.number(factor))

    return add


_FUNCTIONS: dict[str, Callable[[Builder, str], str]] = {
    "log": _simple("Log"),
    "log1p": _simple("Log", [("Add", 1.0)]),
    "log2": _simple("Log", factor=1 / np.log(2)),
    "log10": _simple("Log", factor=1 / np.log(10)),
    "exp": _simple("Exp"),
    "expm1": lambda build, name: build.node("Sub", build.node("Exp", name), build.number(1)),
    "sqrt": _simple("Sqrt"),
    "square": lambda build, name: build.node("Mul", name, name),
    "absolute": _simple("Abs"),
    "sin": _simple("Sin"),
    "cos": _simple("Cos"),
}
_CONVERTERS: dict[str, Callable[[Builder, Any, Table], Table]] = {
    "SimpleImputer": _imputed,
    "OneHotEncoder": _encoded,
    "OrdinalEncoder": _encoded,
    "TargetEncoder": _encoded,
    "LabelEncoder": _label_encoded,
    "LabelBinarizer": _label_encoded,
    "Float32Scaler": float32_scaler.converted,
    "FunctionTransformer": _computed,
    "KBinsDiscretizer": _binned,
    "Normalizer": lambda build, step, table: [texts.scaled(build, step, build.joined(table))],
    "PolynomialFeatures": _powers,
    "TfidfTransformer": lambda build, step, table: [texts.weighted(build, step, build.joined(table))],
}
