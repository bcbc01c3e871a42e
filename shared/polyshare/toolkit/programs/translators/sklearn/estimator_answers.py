"""Runs the original scikit-learn model on batches of inputs, for the comparison with its translation."""

from __future__ import annotations

from typing import Any

import numpy as np

from polyshare.toolkit.programs.reconstruction import RECEIVED
from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.common import harness
from polyshare.toolkit.programs.translators.sklearn import estimator_inputs, estimator_outputs, user_table
from polyshare.toolkit.programs.translators.sklearn.chain import ChainedEstimator


def answer(model: Any, signature: ConvertedModel) -> harness.Answer:
    """A function from a batch to the model's outputs. If the batch has the cells of a file, pandas reads them."""
    columns = estimator_inputs.columns(model, signature.inputs)

    def outputs(arrays: harness.Arrays) -> dict[str, Any]:
        found: dict[str, Any] = {}
        values = estimator_inputs.split(columns, arrays)
        if harness.CELLS in arrays:
            read = user_table.read(arrays[harness.CELLS], [one.values for one in columns if one.input], values)
            found[harness.MISREAD] = user_table.first_difference(read, values)
            values = read
        data = estimator_inputs.native_batch(columns, values)
        for one in signature.outputs:
            found[one["name"]] = estimator_outputs.native_answer(model, one["method"], data)
        if "alarm" in signature.native:
            found[RECEIVED] = np.asarray(model.prepared(data) if isinstance(model, ChainedEstimator) else data)
        return found

    return outputs
