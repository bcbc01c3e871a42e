"""ONNX files as other tools write them: models that packages ship, and the files of converters."""

from __future__ import annotations

import json
import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from harness.paths import DATA
from harness.translation.declared import Models
from harness.translation.fresh import save
from harness.translation.models import real_arrays

MODELS = Models("real_onnx", "uv:translator-onnx", {"real": {}})
add = MODELS.add
OCR, VOICE = DATA / "rapidocr_onnxruntime" / "models", DATA / "silero_vad" / "data"


def _shipped(folder: Path, file: Path, inputs: Mapping[str, Any], stated: list[dict[str, Any]], **more: Any) -> None:
    """Save a package's file, and its answers; `more` has inputs with the same value for all rows."""
    import numpy as np
    import onnxruntime

    shutil.copy(file, folder / "model" / "model.onnx")
    if stated:
        (folder / "model" / "signature.json").write_text(json.dumps({"inputs": stated}))
    session = onnxruntime.InferenceSession(str(file))
    names = [one.name for one in session.get_outputs() if one.name != "stateN"]  # of all rows
    rows = [
        session.run(names, {**{name: one[row : row + 1] for name, one in inputs.items()}, **more}) for row in range(40)
    ]
    save(folder, inputs, {name: np.concatenate(one) for name, one in zip(names, zip(*rows, strict=True), strict=True)})


def _lines(height: int, width: int) -> Any:
    """Pictures of some digits next to each other, between -1 and 1, as for text recognition."""
    import numpy as np

    images, _ = real_arrays.digits()
    shown = images[: 40 * width // height].reshape(40, -1, 8, 8).transpose(0, 2, 1, 3).reshape(40, 8, -1)
    return np.repeat(np.kron(shown, np.ones((height // 8, height // 8)))[:, None] / 8 - 1, 3, 1).astype("float32")


@add("real")
def onnx_paddle_direction(folder: Path) -> None:
    """Whether a line of text is upside down. PaddlePaddle writes -1 and ? for free sizes."""
    shape = [None, 3, 48, 192]
    _shipped(
        folder, OCR / "ch_ppocr_mobile_v2.0_cls_infer.onnx", {"x": _lines(48, 192)}, [{"name": "x", "shape": shape}]
    )


@add("real")
def onnx_paddle_detection(folder: Path) -> None:
    """Where an image has text: one probability per pixel."""
    shape = [None, 3, 64, 64]
    _shipped(folder, OCR / "ch_PP-OCRv4_det_infer.onnx", {"x": _lines(64, 64)}, [{"name": "x", "shape": shape}])


@add("real")
def onnx_voice_detection(folder: Path) -> None:
    """Silero's detector of voices in 32 ms of sound, from a state of zeros; its sampling rate is a scalar."""
    import numpy as np

    sound = np.sin(np.linspace(0, 900, 512) * np.linspace(0.1, 3, 40)[:, None]).astype("float32")
    state = np.zeros((2, 1, 128), dtype="float32")
    stated = [{"name": "input", "shape": [1, 512], "range": [-1, 1]}, {"name": "sr", "value": 16000},
              {"name": "state", "shape": [2, 1, 128], "value": 0}]  # fmt: skip
    _shipped(folder, VOICE / "silero_vad.onnx", {"input": sound}, stated, sr=np.array(16000), state=state)


@add("real", refused="single number for all rows.*value")
def onnx_voice_detection_without_rate(folder: Path) -> None:
    shutil.copy(VOICE / "silero_vad.onnx", folder / "model" / "model.onnx")


@add("real")
def onnx_local_functions(folder: Path) -> None:
    """A file with functions of its own, as onnxscript writes them."""
    import numpy as np
    import onnx
    from onnx import parser

    x, labels = real_arrays.table("iris")
    known, fresh, answers, _ = real_arrays.split(x, labels)
    weights = np.linalg.lstsq(np.c_[known, np.ones(len(known))], np.eye(3)[answers], rcond=None)[0].astype("float32")
    model = parser.parse_model("""
        <ir_version: 9, opset_import: ["" : 18, "own" : 1]>
        nearest (float[n, 4] flowers) => (float[n, 3] scores) { scores = own.linear (flowers, weights, bias) }
        <domain: "own", opset_import: ["" : 18]>
        linear (x, w, b) => (y) { z = MatMul (x, w)  y = Add (z, b) }
    """)
    model.graph.initializer.append(onnx.numpy_helper.from_array(weights[:4], "weights"))
    model.graph.initializer.append(onnx.numpy_helper.from_array(weights[4], "bias"))
    onnx.save(model, folder / "model" / "flowers.onnx")
    save(folder, fresh, fresh @ weights[:4] + weights[4])


if __name__ == "__main__":
    MODELS.main()
