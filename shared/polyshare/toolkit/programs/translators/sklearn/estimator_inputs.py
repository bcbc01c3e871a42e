"""Describes the inputs of a scikit-learn model, and converts batches to the form that the model expects."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

import numpy as np
import pandas as pd

from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.sklearn.categories import EMPTY, MISSING, FittedCategories, is_duration
from polyshare.toolkit.programs.translators.sklearn.chain import ChainStep
from polyshare.toolkit.programs.translators.sklearn.column_facts import (
    MOST_HINTS,
    Facts,
    categories_of,
    columns_of,
    some,
)
from polyshare.toolkit.programs.translators.sklearn.description import STRINGS
from polyshare.toolkit.programs.translators.sklearn.estimator_parts import (
    pandas_categories,
    parts_of,
    steps,
    trained_names,
)

_HINTS = ("range", "between", "text")


@dataclass(frozen=True)
class InputColumn:
    """A column of the training data, and its place among the inputs."""

    name: str  # empty if the model knows no names
    input: dict[str, Any] | None  # None if the column is unused
    position: int  # in the input
    values: FittedCategories
    is_separate: bool  # whether each column is an input of its own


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


def columns(model: Any, inputs: list[dict[str, Any]]) -> list[InputColumn]:
    """The columns of the training data."""
    facts = columns_of(model)
    names = trained_names(model) or [""] * len(facts)
    is_separate, given = _is_separate(model, facts), iter(inputs)
    found = []
    for at, (name, one) in enumerate(zip(names, facts, strict=True)):
        if is_separate:
            found.append(InputColumn(name, next(given) if one else None, 0, categories_of(one), is_separate))
        else:
            found.append(InputColumn(name, inputs[0], at, categories_of(one), is_separate))
    return found


def are_plain(found: list[InputColumn]) -> bool:
    """Whether the model takes its only input as it is: numbers without categories, or free text."""
    return not any(one.is_separate or one.values.known for one in found)


def text_rules(found: list[InputColumn]) -> dict[str, list[dict[str, Any]]]:
    """For each input of texts, how its columns are read from files (polyshare.toolkit.data.text_inputs)."""
    rules: dict[str, list[dict[str, Any]]] = {}
    for one in found:
        if one.input is None or one.input["dtype"] != "string":
            continue
        if are_plain(found) and not one.name:
            continue
        rule: dict[str, Any] = {"column": one.name} if one.name and not one.is_separate else {}
        if one.values.are_dates:
            rule["dates"] = True
            if one.values.zone:
                rule["zone"] = one.values.zone
        elif one.values.known:
            rule |= {"spellings": one.values.spellings(), "empty": one.values.text("")}
            if len(one.values.known) >= MOST_HINTS - 1:  # the hints can have a missing value too
                rule["categories"] = list(map(one.values.text, one.values.known))
        rules.setdefault(one.input["name"], []).append(rule)
    return rules


def allowed_values(found: list[InputColumn]) -> dict[str, list[Any]]:
    """For each input with a column that takes only certain values, `FittedCategories.allowed` of all its columns."""
    by_input: dict[str, list[Any]] = {}
    for one in found:
        if one.input:
            by_input.setdefault(one.input["name"], []).append(one.values.allowed())
    return {name: own for name, own in by_input.items() if any(own)}


def limits(found: list[InputColumn]) -> list[str]:
    """Sentences for the certificate about the spelling of values."""
    used = {one.name or str(at): one.values for at, one in enumerate(found) if one.input}
    sentences = {
        "A missing value is None, as in training. The native model treats NaN differently in these columns": [
            name for name, values in used.items() if values.missing is None
        ],
        f"The empty text is a category, which the ONNX file takes as {EMPTY}, in these columns": [
            name for name, values in used.items() if EMPTY in map(values.text, values.known)
        ],
        "The model refuses an unknown category, but model.onnx gives it the code 0, in these columns": [
            name for name, values in used.items() if values.is_closed
        ],
        "The ONNX file takes dates as texts, such as 2024-01-31 or 2024-01-31 14:30:00 (UTC), in these columns": [
            name for name, values in used.items() if values.are_dates
        ],
    }
    return [f"{sentence}: {', '.join(names)}." for sentence, names in sentences.items() if names]


def split(found: list[InputColumn], arrays: dict[str, np.ndarray]) -> list[np.ndarray]:
    """Split a batch into one array for each used column."""
    return [arrays[one.input["name"]][:, one.position] for one in found if one.input]


def native_batch(found: list[InputColumn], arrays: list[np.ndarray]) -> Any:
    """The used columns of a batch in the form that the model's user passes; unused columns are empty."""
    if are_plain(found):
        joined = widened(np.column_stack(arrays))
        return joined.reshape(-1).astype(object) if joined.dtype.kind == "U" else joined
    given = iter(arrays)
    series = {}
    for at, one in enumerate(found):
        array = widened(next(given)) if one.input else np.full(len(arrays[0]), np.nan)
        series[one.name or at] = one.values.native(array)
    return pd.DataFrame(series)


def widened(array: np.ndarray) -> np.ndarray:
    """Floats in scikit-learn's float64, with the same values."""
    return array.astype(np.float64) if array.dtype.kind == "f" else array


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


def _derived_inputs(model: Any, dtype: str) -> list[dict[str, Any]]:
    facts = columns_of(model)
    names = trained_names(model) or [f"c{at}" for at in range(len(facts))]
    for name, one in zip(names, facts, strict=True):
        _check_values(name, categories_of(one))
    if not _is_separate(model, facts):
        return [_joint_input(list(map(_described, facts)), dtype)]
    used = [(name, one) for name, one in zip(names, facts, strict=True) if one]
    return [{"name": name, "dtype": dtype, "shape": [None, 1], **_described(one)} for name, one in used]


def _check_values(name: str, values: FittedCategories) -> None:
    """Raises Unsupported if files can't carry the categories of a column."""
    if len(values.gaps) > 1:
        raise Unsupported(
            f"the model tells {' from '.join(values.gaps)} in the column {name!r}, but a file has only one kind of "
            f"missing value: train again after X[{name!r}] = X[{name!r}].fillna(numpy.nan)"
        )
    if any(map(is_duration, values.known)):
        raise Unsupported(
            f"the categories of the column {name!r} are durations: train again after "
            f"X[{name!r}] = pandas.to_timedelta(X[{name!r}]).dt.total_seconds()"
        )


def _described(facts: Facts) -> dict[str, Any]:
    """The hints of a column, and its dtype unless it has floating-point numbers."""
    found = {key: facts[key] for key in _HINTS if key in facts}
    values = categories_of(facts)
    is_free_text = "has_texts" in facts and not values.known
    if "text" in facts or is_free_text:
        found["dtype"] = "string"
    elif values.dtype == "string":
        gaps = [MISSING] if values.takes_gaps else []
        found |= {"dtype": "string", "categories": some([*map(values.text, values.known), *gaps])}
    elif values.dtype == "bool":
        found["dtype"] = "bool"
    elif values.dtype == "int64":
        found |= {"dtype": "int64", "categories": some([int(one) for one in values.known])}
    elif values.known:
        found["categories"] = some([float(one) for one in values.known])
    return found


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
    return one


def _is_separate(model: Any, facts: list[Facts]) -> bool:
    """Whether each column is an input of its own: they differ in type, or the model selects some by name."""
    kinds = {_described(one).get("dtype") for one in facts if one}
    parts = [*parts_of(model), *(one for one in steps(model) if isinstance(one, ChainStep))]
    return len(kinds) > 1 or (trained_names(model) is not None and any(map(_selects, parts)))


def _selects(step: Any) -> bool:
    if isinstance(step, ChainStep):
        return len(step.positions) < step.width or any(map(_selects, parts_of(step.transformer)))
    return hasattr(step, "transformers_") or bool(pandas_categories(step))
