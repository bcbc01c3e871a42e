"""Converts and runs a translation again, inside the gate's environment.

`again.py CANDIDATE.onnx MODEL.onnx INPUTS.npz` prints {"deterministic": …, "dynamic_batch": …}. The candidate
is a second conversion of the model, and the inputs are the gate's.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path

import numpy as np
import onnxruntime
from onnx import ModelProto

from polyshare.toolkit.programs.gate.admit import admit
from polyshare.toolkit.programs.gate.canonical import canonical
from polyshare.toolkit.programs.gate.compare import feed
from polyshare.toolkit.programs.onnx_files.weights import Weights

BATCH_SIZES = (1, 2, 5)


def main() -> None:
    candidate, model, inputs = map(Path, sys.argv[1:])
    is_deterministic = _canonical_bytes(candidate) == model.read_bytes()
    print(json.dumps({"deterministic": is_deterministic, "dynamic_batch": _has_dynamic_batch(model, inputs)}))


def _canonical_bytes(candidate: Path) -> bytes:
    weights, again = Weights(), candidate.with_name("again.onnx")
    weights.save(ModelProto.FromString(canonical(admit(candidate, weights))), again)
    return again.read_bytes()


def _has_dynamic_batch(model: Path, inputs: Path) -> bool:
    """Whether the model answers a row in batches of several sizes. It may refuse some of the gate's rows."""
    session = onnxruntime.InferenceSession(str(model), providers=["CPUExecutionProvider"])
    names = [tensor.name for tensor in session.get_inputs()]
    with np.load(inputs, allow_pickle=False) as arrays:
        for batch in dict.fromkeys(key.partition("/")[0] for key in arrays.files):
            first_row = {name: arrays[f"{batch}/{name}"][:1] for name in names}
            if all(_answers_copies(session, first_row, size) for size in BATCH_SIZES):
                return True
    return False


def _answers_copies(session: onnxruntime.InferenceSession, row: dict[str, np.ndarray], size: int) -> bool:
    batch = {name: np.repeat(values, size, axis=0) for name, values in row.items()}
    try:
        outputs = session.run(None, feed(batch))
    except Exception:  # ONNX Runtime's errors have no common class
        return False
    return all(len(output) == size for output in outputs)


if __name__ == "__main__":
    main()
