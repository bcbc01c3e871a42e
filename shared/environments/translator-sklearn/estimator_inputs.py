"""Describes the inputs of a scikit-learn model, and converts batches to the form that the model expects."""

from __future__ import annotations

from typing import Any

import numpy as np
from column_facts import Facts, columns_of
from estimator_parts import pandas_categories, parts_of, trained_names
from harness import Unsupported

STRINGS = ("str", "string", "object")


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
            mine["dtype"] = _input_dtype(str(theirs.get("dtype", mine["dtype"])), mine["dtype"])
    return derived


def check_stated(stated: list[dict[str, Any]], derived: list[dict[str, Any]]) -> None:
    """Raises Unsupported if the model's description has other inputs than the model."""
    if not stated or len(stated) == len(derived) > 1:
        return
    columns = _stated_columns(stated)
    expected = len(derived)
    if len(derived) == 1:
        expected = int(np.prod([size or 1 for size in derived[0]["shape"][1:]]))
    if columns is not None and columns != expected and derived[0]["dtype"] != "string":
        raise Unsupported(
            f"the model's description has {columns} input columns, but the model {expected}: correct or remove them"
        )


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
    names = trained_names(model)
    if names is None:
        return np.column_stack([column.astype(object) for column in columns])
    import pandas  # slow to import, and only models with column names need it

    frame = pandas.DataFrame(dict(zip(names, columns, strict=True)))
    for part in parts_of(model):
        for column, known in pandas_categories(part).items():
            frame[names[column]] = pandas.Categorical(frame[names[column]], categories=known)
    return frame


def used_inputs(model: Any, inputs: list[dict[str, Any]]) -> list[dict[str, Any] | None] | None:
    """The input for each column of the training data, or None for an unused column; None if they are one input."""
    facts = columns_of(model)
    if not _is_separate(model, facts):
        return None
    given = iter(inputs)
    return [next(given) if one else None for one in facts]


def _input_dtype(stated: str, derived: str) -> str:
    """A stated type of texts, booleans or integers replaces the derived type; a stated type of floats does not."""
    if stated in STRINGS:
        return "string"
    if stated == "bool":
        return "bool"
    if "int" in stated and not stated.startswith("float"):
        return "int64"
    return derived


def _stated_columns(stated: list[dict[str, Any]]) -> int | None:
    """The number of columns in the model's description; None if it does not show that."""
    row = (stated[0].get("shape") or [None])[1:]
    if len(stated) > 1:
        return len(stated)
    return row[0] if len(row) == 1 else None


def _native(one: dict[str, Any], array: np.ndarray) -> np.ndarray:
    if one["dtype"] == "string":
        found = array.astype(object)
        if one.get("missing"):
            found[array == ""] = np.nan
        return found
    return array.astype(np.float64) if array.dtype.kind == "f" else array


def _derived_inputs(model: Any, dtype: str) -> list[dict[str, Any]]:
    facts = columns_of(model)
    if _is_separate(model, facts):
        names = trained_names(model) or [f"c{at}" for at in range(len(facts))]
        return [
            {"name": name, "dtype": dtype, "shape": [None, 1], **{key: one[key] for key in one if key != "used"}}
            for name, one in zip(names, facts, strict=True)
            if one
        ]
    return [_joint_input(facts, dtype)]


def _joint_input(facts: list[Facts], dtype: str) -> dict[str, Any]:
    """A single input for all columns, with the hints that apply to all of them."""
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
    return one


def _is_separate(model: Any, facts: list[Facts]) -> bool:
    """Whether each column is an input of its own: they differ in type, or the model selects some by name."""
    kinds = {one.get("dtype") for one in facts if one}
    return len(kinds) > 1 or (trained_names(model) is not None and any(_selects(one) for one in parts_of(model)))


def _selects(step: Any) -> bool:
    return hasattr(step, "transformers_") or bool(pandas_categories(step))
