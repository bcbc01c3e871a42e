"""Exports a pretrained model with its library's exporter. Its preprocessor shows its inputs and their free sizes."""

from __future__ import annotations

from importlib.metadata import version
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch.export import Dim

from polyshare.toolkit.inference.pretrained import synthetic
from polyshare.toolkit.inference.pretrained.preprocessing import NoPreprocessor, Preprocessor, Row
from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.networks import graph, processing
from polyshare.toolkit.programs.translators.torch import pretrained
from polyshare.toolkit.programs.translators.torch.pretrained import LoadedPretrained, Tensors

_ROWS = 2


class _Selected(torch.nn.Module):
    """A model with only some of its outputs."""

    def __init__(self, model: LoadedPretrained, outputs: list[str]) -> None:
        super().__init__()
        self.module, self.call, self.outputs = model.module, model.call, outputs

    def forward(self, **inputs: torch.Tensor) -> Tensors:
        found = self.call(self.module, inputs)
        return {name: found[name] for name in self.outputs}


def export(folder: Path, options: dict[str, Any]) -> tuple[Any, ConvertedModel]:
    """The model in onnx_ir, and its signature. The options are those of harness.translate."""
    processor, opset = options["processor"], options["opset"]
    model = pretrained.load(folder, options["stated"])
    about = processing.start(model.config, model.accepts) | model.about
    _check_preprocessor(model, about, processor)
    preprocessor = Preprocessor(processor, about)
    one, other = (_row(model, preprocessor, length) for length in (12, 17))
    inputs = [_input(name, array, other[name]) for name, array in one.items()]
    example = {name: torch.from_numpy(np.stack([array] * _ROWS)) for name, array in one.items()}
    answers = _outputs(model, example)
    outputs, about["noise"] = list(answers), _noise(model, example, answers)
    if any(name.endswith("input_ids") for name in one):
        processing.lengths(processor, model.config, about, lambda length: length <= _positions(model))
        about["max_length"] = min(model.about.get("max_length") or about["max_length"], about["positions"])
    free = {one["name"]: _free_axes(one["shape"]) for one in inputs}
    if model.library == "timm":
        exporter, names = "torch", {"input_names": list(example), "output_names": outputs}
        settings = {"dynamic_shapes": tuple(free.values()), "opset_version": opset, "verbose": False}
        exported = torch.onnx.export(model.module, tuple(example.values()), **settings, **names).model
    else:
        from transformers.exporters.exporter_onnx import OnnxConfig, OnnxExporter

        exporter, config = "transformers", OnnxConfig(dynamic=True, dynamic_shapes=free, opset_version=opset)
        exported = OnnxExporter().export_program(_Selected(model, outputs).eval(), example, config)[0]
    stored = processing.read(folder / "config.json")
    half = {str(stored.get(field)) for field in ("dtype", "torch_dtype")} & {"float16", "bfloat16"}
    signature = ConvertedModel(
        translator="torch",
        framework=model.library,
        framework_version=version(model.library),
        converter=f"{exporter}'s ONNX exporter".replace("s's", "s'"),
        converter_version=version(exporter),
        model=model.kind,
        loaded_by=f"{model.library}, without remote code",
        dtype=graph.float_type(inputs, options["dtype"]),
        dtype_reason="the model's own",
        inputs=inputs,
        outputs=[{"name": name, "role": "values", "method": "forward"} for name in outputs],
        half_type=min(half, default=""),
    )
    processing.describe(signature, about, _classes(model, options["stated"].get("classes")))
    return exported, signature


def _classes(model: LoadedPretrained, stated: object) -> list[str]:
    return list(map(str, stated)) if isinstance(stated, list) and len(stated) == len(model.classes) else model.classes


def _check_preprocessor(model: LoadedPretrained, about: dict[str, Any], processor: Path) -> None:
    if not about["takes"]:
        raise Unsupported(f"{model.kind} takes no texts, images or sounds: export it with torch.export.save")
    if about["takes"] != ["text"] and "timm" not in about and not processing.has_preprocessor(processor):
        raise Unsupported("the model has no preprocessor: save it beside the model with processor.save_pretrained")


def _free_axes(shape: list[int | None]) -> dict[int, Any]:
    return {axis: Dim.DYNAMIC for axis, size in enumerate(shape) if not isinstance(size, int)}


def _row(model: LoadedPretrained, preprocessor: Preprocessor, length: int) -> Row:
    try:
        row = synthetic.row(preprocessor, length, np.random.default_rng(0))
    except NoPreprocessor as error:
        raise Unsupported(str(error)) from error
    if "input_ids" in row and not preprocessor.has_tokenizer:
        row["attention_mask"] = np.ones_like(row["input_ids"])
        if model.config.get("type_vocab_size", 0) > 1:
            row["token_type_ids"] = np.zeros_like(row["input_ids"])
    kept = {name: row[name] for name in model.accepts if name in row}
    return {name: one.astype(np.float32 if one.dtype.kind == "f" else np.int64) for name, one in kept.items()}


def _input(name: str, one: np.ndarray, other: np.ndarray) -> dict[str, Any]:
    sizes = [size if size == again else None for size, again in zip(one.shape, other.shape, strict=True)]
    return {"name": name, "dtype": str(one.dtype), "shape": [None, *sizes]}


def _outputs(model: LoadedPretrained, example: Tensors) -> Tensors:
    """The results that belong to a row, without inner states and without those that depend on missing weights."""
    try:
        found = model.call(model.module, example)
    except Exception as error:  # such as a model of multiple choices, which needs another axis
        raise Unsupported(
            f"{model.kind} does not take a batch of plain {', '.join(example)} ({error}): export it with "
            "torch.export.save, and import that file"
        ) from error
    names = [name for name, one in found.items() if isinstance(one, torch.Tensor) and one.shape[:1] == (_ROWS,)]
    names = [name for name in names if not name.startswith(("logits_per_", "encoder_"))]
    if any(name.endswith("logits") for name in names):
        names = [name for name in names if "hidden_state" not in name]
    complete = [name for name in names if not (model.missing and found[name].isnan().any())]
    if names[:1] != complete[:1]:
        raise Unsupported(
            f"the files lack weights of {model.kind}, which would be random: {', '.join(model.missing[:5])}. "
            'Save the trained model again, or correct "architectures" in config.json'
        )
    return {name: found[name] for name in complete}


def _noise(model: LoadedPretrained, example: Tensors, answers: Tensors) -> float:
    """How much the model's own answers change if its inputs change in their last bit, relative to their size."""
    moved = {name: one.nextafter(one * 2) for name, one in example.items() if one.is_floating_point()}
    again = model.call(model.module, example | moved) if moved else answers
    floats = {name: one for name, one in answers.items() if one.is_floating_point()}
    gaps = ((again[name] - one).abs().max() / one.square().mean().sqrt() for name, one in floats.items())
    return float(f"{max((gap.nan_to_num(0, 0) for gap in gaps), default=0):.0e}")


def _positions(model: LoadedPretrained) -> float:
    """The most tokens that the model takes, if its table of positions starts after the padding token; else infinity."""
    tables = (one for name, one in model.module.named_modules() if name.endswith("position_embeddings"))
    sizes = (
        one.num_embeddings - one.padding_idx - 1 for one in tables if getattr(one, "padding_idx", None) is not None
    )
    return min(sizes, default=np.inf)
