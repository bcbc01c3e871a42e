"""Finds the inputs in which a scikit-learn model refuses a missing number (a *gap*).

Its translation must refuse such rows too, although trees in ONNX would answer them.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import numpy as np

from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.sklearn import estimator_answers
from polyshare.toolkit.programs.translators.sklearn.estimator_inputs import InputColumn

_MOST_PROBES = 32  # the neighbouring columns of a wider table share a probe


def needed_inputs(model: Any, signature: ConvertedModel, columns: Sequence[InputColumn]) -> list[str]:
    """The names of the inputs in which the model refuses NaN, found by trying it on a row with gaps.

    This covers models with one input for each column. For a single input, the later comparison with the translation
    tests NaN.
    """
    unfilled = [one.input for one in columns if one.input and one.is_separate and not one.values.takes_gaps]
    names = [one["name"] for one in unfilled if one["dtype"].startswith("float")]
    if not names:
        return []
    answer = estimator_answers.answer(model, signature)
    row = {one["name"]: _ordinary_cell(one) for one in signature.inputs}

    def refuses(gaps: Sequence[str]) -> bool:
        try:
            answer(row | {name: np.full((1, 1), np.nan) for name in gaps})
        except Exception:  # the libraries' errors have no common class
            return True
        return False

    if refuses([]) or not refuses(names):
        return []
    groups = [group.tolist() for group in np.array_split(names, min(len(names), _MOST_PROBES))]
    return [name for group in groups if refuses(group) for name in group]


def _ordinary_cell(described: dict[str, Any]) -> np.ndarray:
    """A batch of one value that the input takes."""
    values = described.get("categories") or described.get("text") or np.ravel(described.get("range", [1]))
    return np.array([[values[0]]], str if described["dtype"] == "string" else described["dtype"])
