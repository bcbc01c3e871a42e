"""The common part of all translators: arguments, error reports, and the loop over batches of inputs.

A translator has two programs. Its translate.py calls `translate`, which converts a model to ONNX. Its predict.py calls
`predict`, which runs the original (*native*) model. A third program, the gate, compares the answers of the two models.
To refuse a model, either of the translator's programs raises `Unsupported`.
"""

from __future__ import annotations

import argparse
import atexit
import gc
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np

from polyshare.toolkit.programs import exchange, paths
from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.common import answer_steps

Arrays = dict[str, np.ndarray]
Answer = Callable[[Arrays], dict[str, Any]]  # inputs of a batch → outputs
Ready = Callable[[ConvertedModel], Answer]
Convert = Callable[[Path, str, dict[str, Any]], tuple[bytes, ConvertedModel]]  # see `translate`
Load = Callable[[Path, str], Ready]  # folder, file → ready

# Two special keys. Among a batch's inputs, CELLS has the raw cells of its rows, if the signature has `reads_cells`.
# Among its outputs, MISREAD has for each row the first column that the user's library parses differently, or -1.
CELLS, MISREAD = ".cells", ".misread"

caveats: list[str] = []  # likely causes of a later failure, such as another version; added to its message


class Unsupported(Exception):
    """The model can't be translated; the message says why and what to change."""


atexit.register(gc.freeze)  # with a framework loaded, the last garbage collection would take half a second


def translate(convert: Convert) -> None:
    """`translate.py --model FOLDER --file NAME --options FILE --out FOLDER`: writes candidate.onnx and signature.json.

    `convert(folder, file, options)` returns the ONNX file's bytes and the signature. The options are:

    - `opset`.
    - `dtype`: float32, float64, or None for any. For float16 or int8 it is float32, because the gate reduces the model.
    - `stated`: the model's own description, as in signature.json.
    - `processor`: the folder of its tokenizer or preprocessor, or None.
    - `unobserved`: why the observer could not describe the model, if it tried.
    - `out`: the folder for external data (onnx_files/weights.py).
    """
    args = _arguments("model", "file", "options", "out")
    out = Path(args.out)
    with _ReportedFailure(out):
        options = json.loads(Path(args.options).read_text("utf-8"))
        processor = options.get("processor")
        options |= {"out": out, "processor": processor and args.model / paths.real(processor)}
        onnx, signature = convert(Path(args.model), args.file, options)
        try:
            onnx = answer_steps.appended(onnx, signature, options["stated"])
        except ValueError as error:
            raise Unsupported(str(error)) from error
        (out / "candidate.onnx").write_bytes(onnx)
        signature.caveats = caveats
        (out / "signature.json").write_text(json.dumps(vars(signature)), "utf-8")


def predict(load: Load, stages: Load | None = None) -> None:
    """`predict.py --model FOLDER --file NAME --inputs FOLDER --out FOLDER [--stages]`: runs the native model.

    `load(folder, file)` opens the model and returns a function that takes the signature and returns another: from the
    inputs of a batch to its outputs, by name. They see neither the ONNX file nor the origin of a batch. `stages` does
    the same for the model's intermediate values, by a readable name, in the order of their computation.

    The program starts and loads the model while it is still being converted. Then it waits for signature.json in the
    folder of inputs, and for 0.npz, 1.npz, … (arrays `batch/input`) until there is a file `end`. It answers each with
    0.json (errors by batch) and 0.npz (arrays `batch/output`) in the out folder.
    """
    args = _arguments("model", "file", "inputs", "out", flags=("stages",))
    inputs, out = Path(args.inputs), Path(args.out)
    with _ReportedFailure(out):
        opened = stages if args.stages else load
        if opened is None:
            raise Unsupported("this translator can't return intermediate values")
        ready = opened(Path(args.model), args.file)
        exchange.wait_for(inputs / "signature.json")
        signature = ConvertedModel.of(json.loads((inputs / "signature.json").read_text("utf-8")))
        answer = ready(signature) if args.stages else answer_steps.answering(ready, signature)
        for number in exchange.requests(inputs, "npz"):
            _round(answer, signature, inputs / f"{number}.npz", out, all_outputs=args.stages)


def _round(answer: Answer, signature: ConvertedModel, inputs: Path, out: Path, *, all_outputs: bool) -> None:
    outputs: dict[str, Any] = {}
    errors: dict[str, str] = {}
    with np.load(inputs, allow_pickle=False) as arrays:
        for batch in sorted({key.split("/", 1)[0] for key in arrays.files}):
            try:
                given = [one["name"] for one in signature.inputs]
                wanted = [one["name"] for one in signature.outputs]
                if f"{batch}/{CELLS}" in arrays.files:
                    given.append(CELLS)
                    wanted.append(MISREAD)
                answers = answer({name: arrays[f"{batch}/{name}"] for name in given})
                outputs |= {f"{batch}/{name}": _plain(answers[name]) for name in (answers if all_outputs else wanted)}
            except Exception as error:  # the error is the answer to this batch
                errors[batch] = f"{type(error).__name__}: {error}"[:300]
    (out / f"{inputs.stem}.json").write_text(json.dumps(errors), "utf-8")
    part = out / f"{inputs.stem}.part"
    with part.open("wb") as file:
        np.savez(file, **outputs)
    part.rename(out / inputs.name)  # appears only when complete


class _ReportedFailure:
    """Writes the message of an exception to the file `failure`, for the user, and exits with code 1."""

    def __init__(self, out: Path) -> None:
        self.out = out

    def __enter__(self) -> None: ...

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, _: object) -> None:
        if isinstance(error, Exception):
            message = str(error) if isinstance(error, Unsupported) else f"{type(error).__name__}: {error}"
            exchange.fail(self.out, ". ".join([message[:3000], *caveats]))


def _arguments(*names: str, flags: tuple[str, ...] = ()) -> argparse.Namespace:
    parser = argparse.ArgumentParser()
    for name in names:
        parser.add_argument(f"--{name}", required=True)
    for flag in flags:
        parser.add_argument(f"--{flag}", action="store_true")
    return parser.parse_args()


def _plain(value: Any) -> np.ndarray:
    array = np.asarray(value.toarray() if hasattr(value, "toarray") else value)
    return array.astype(str) if array.dtype.kind in "OST" else array
