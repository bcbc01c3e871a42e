"""The gate: checks an ONNX file, makes it canonical, runs it once, and generates the inputs for the comparison."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import batches
import branches
import facts
import numpy as np
import onnx
import onnxruntime
import test_data
from admit import MAX_BYTES, Refused, admit
from canonical import canonical
from compare import feed
from rows import Signature


@dataclass(frozen=True)
class Gated:
    """A model that passed the gate."""

    data: bytes  # the canonical file
    facts: dict[str, Any]
    session: onnxruntime.InferenceSession
    signature: Signature
    batches: batches.Batches
    seed: int


def gate(file: Path, signature: dict[str, Any], options: dict[str, Any], test: Path | None) -> Gated:
    """Check a candidate; raises Refused."""
    if file.stat().st_size > MAX_BYTES:
        raise Refused(f"the ONNX file has {file.stat().st_size} bytes, over the limit of {MAX_BYTES}")
    model = admit(file.read_bytes())
    try:
        onnx.checker.check_model(model, full_check=True)
        data = canonical(model)
        model = onnx.load_model_from_string(data)
        onnx.checker.check_model(model, full_check=True)
        inferred = onnx.shape_inference.infer_shapes(model, check_type=True, strict_mode=True, data_prop=True)
    except Exception as error:
        raise Refused(f"the ONNX checker refuses the model: {str(error)[:2000]}") from error
    found = facts.facts(model, inferred, signature)
    if found["opset"]["ai.onnx"] != options["opset"]:
        raise Refused(f"opset {options['opset']} was requested, but the model has {found['opset']['ai.onnx']}")
    session = open_session(data)
    known, made, summary = inputs(data, {**signature, "example": options.get("example")}, options.get("rows"), test)
    _run_once(session, made, is_registered=known.test is not None)
    found["one_sided"] = branches.cover(model, known, made, seed(data))
    found["basis"] = known.basis
    found["canonical_again"] = canonical(model) == data
    found["test_data"] = summary
    found["test_rows"] = 0 if known.test is None else len(next(iter(known.test.values())))
    return Gated(data, found, session, known, made, seed(data))


def inputs(
    data: bytes, signature: dict[str, Any], rows: int | None, test: Path | None
) -> tuple[Signature, batches.Batches, str]:
    """The signature with the registered rows, the batches of inputs, and a summary of the registered data.

    The same file, signature and test data always give the same inputs. Raises Refused.
    """
    Signature.of(signature, None)  # refuses a bad signature before test data are read
    registered, summary = test_data.read(test, signature) if test else (None, "none")
    known = Signature.of(signature, registered)
    return known, batches.make(known, registered, seed(data), rows), summary


def save(arrays: dict[str, Any], path: Path) -> None:
    """Write an .npz file; the same arrays give the same bytes."""
    with path.open("wb") as file:
        np.savez(file, **arrays)


def seed(data: bytes) -> int:
    """The seed of all generated inputs, from the canonical file."""
    return int.from_bytes(hashlib.sha256(data).digest()[:8], "big")


def open_session(data: bytes) -> onnxruntime.InferenceSession:
    """Open a model in ONNX Runtime on the CPU, with one thread for reproducible sums. Raises Refused."""
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = options.inter_op_num_threads = 1
    options.use_deterministic_compute = True
    options.log_severity_level = 3
    try:
        session = onnxruntime.InferenceSession(data, options, providers=["CPUExecutionProvider"])
    except Exception as error:
        raise Refused(f"ONNX Runtime can't run the model: {str(error)[:2000]}") from error
    session.disable_fallback()
    if session.get_providers() != ["CPUExecutionProvider"]:
        raise Refused(f"ONNX Runtime fell back to {session.get_providers()}")
    return session


def _run_once(session: onnxruntime.InferenceSession, made: batches.Batches, *, is_registered: bool) -> None:
    first = made.plan[0]["batch"]
    try:
        session.run(None, feed({one.name: made.arrays[f"{first}/{one.name}"] for one in session.get_inputs()}))
    except Exception as error:
        message = str(error).partition("Status Message:")[0] if is_registered else str(error)  # it can quote a cell
        raise Refused(f"ONNX Runtime can't run the model on an ordinary input: {message[:2000]}") from None
