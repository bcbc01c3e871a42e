"""Converts PyTorch models, also those of Keras, transformers and timm, to ONNX (harness.translate)."""

from __future__ import annotations

import io
import linecache
import logging
import re
import warnings
from functools import partial
from pathlib import Path
from typing import Any

import onnx
import onnx_ir
import torch
from torch.export import Dim

from polyshare.toolkit.programs.onnx_files import weights
from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.common import exact_scales, harness
from polyshare.toolkit.programs.translators.networks import first_step, fourier, graph, last_step, processing
from polyshare.toolkit.programs.translators.torch import converter_fixes, detector, loading, pretrained_export

NEWEST_EXPORTED, NEWEST_TRACED = 24, 20  # opsets of PyTorch 2.13's two exporters
_PLACE = re.compile(r'raised this error:\s+File "([^"]+)", line (\d+)')
# Part of a harmless warning of the tracer, about literal numbers in the source.
_CONSTANT = "results are registered as constants"
_FOR_LOADING = ("inputs", "source", "class", "arguments", "key", "skeleton", "classes", "config", "boxes")
_PYTORCH = str(Path(torch.__file__).parent)  # the start of torchvision's path too


def convert(folder: Path, file: str, options: dict[str, Any]) -> tuple[bytes, ConvertedModel]:
    logging.disable(logging.WARNING)
    converter_fixes.small_constants()
    opset = options["opset"]
    if options.get("unobserved") and "source" not in options["stated"]:
        raise harness.Unsupported(
            f"the training was observed, but {options['unobserved']}. Otherwise, describe the model with --signature, "
            'by its "source", "class" and "inputs": see docs/translation.md'
        )
    converted, signature = (_of_folder if (folder / file).is_dir() else _of_file)(folder, file, options)
    if [one.version for one in converted.opset_import if one.domain == ""] != [opset]:
        raise harness.Unsupported(
            f"torch.onnx can't write this model with opset {opset}: choose one of 18 to {NEWEST_TRACED}"
        )
    graph.check_operators(converted, "torch.onnx")
    signature.native = {key: value for key, value in options["stated"].items() if key in _FOR_LOADING}
    return converted.SerializeToString(deterministic=True), signature


def _of_folder(folder: Path, file: str, options: dict[str, Any]) -> tuple[onnx.ModelProto, ConvertedModel]:
    try:
        exported, signature = pretrained_export.export(folder / file, options)
    except torch.onnx.errors.OnnxExporterError as error:
        raise harness.Unsupported(_reason(error)) from error
    return _without_weights(exported, options["out"]), signature


def _of_file(folder: Path, file: str, options: dict[str, Any]) -> tuple[onnx.ModelProto, ConvertedModel]:
    loaded = loading.load(folder, file, options["stated"])
    converted, way = _converted(loaded, options["opset"], options["out"])
    converter_fixes.rounding(converted)
    converter_fixes.masked_attention(converted)
    has_spectrum = fourier.replace_transforms(converted)
    exact_scales.protect(converted)
    signature = ConvertedModel(
        translator="torch",
        framework="pytorch",
        framework_version=torch.__version__,
        converter=way,
        converter_version=torch.__version__,
        model=loaded.kind,
        loaded_by=loaded.loaded_by,
        untrusted_types=loaded.untrusted,
        dtype=graph.float_type(loaded.inputs, options["dtype"]),
        dtype_reason="the model's own",
        **graph.interface(converted, loaded.inputs, loaded.outputs, "forward", options["stated"]),
        sizes=loaded.sizes,
        limits=loaded.limits,
        half_type=loaded.half_type,
        has_spectrum=has_spectrum,
    )
    signature.other_models, items = loading.beside_weights(folder, file, options["stated"])
    signature.leave_out(items)
    signature.attributes = loading.attributes(folder, file)
    processing.of_exported(signature, converted, options["processor"], lambda arrays: loaded.call([*arrays.values()]))
    return converted, signature


def _without_weights(model: onnx_ir.Model, out: Path) -> onnx.ModelProto:
    """The model's protobuf. Its large tensors are written to `out` as external data."""
    onnx_ir.save(model, out / "candidate.onnx", external_data=weights.DATA, size_threshold_bytes=weights.LARGE)
    return onnx.load(out / "candidate.onnx", load_external_data=False)


def _converted(loaded: loading.LoadedModule, opset: int, out: Path) -> tuple[onnx.ModelProto, str]:
    """The ONNX model and its exporter. A model that torch.export can't handle is traced, unless that loses a branch."""
    ways: dict[str, Any] = {"export": (partial(_exported, out=out), NEWEST_EXPORTED), "trace": (_traced, NEWEST_TRACED)}
    newest = max(ways[way][1] for way in loaded.ways)
    if opset > newest:
        raise harness.Unsupported(f"torch.onnx supports opsets up to {newest} for this model, not {opset}")
    reasons = []
    for way in loaded.ways:
        make, supported = ways[way]
        try:
            if opset <= supported:
                return make(loaded, opset), f"torch.onnx ({way})"
        except harness.Unsupported:
            raise
        except Exception as error:  # the exporters fail in many ways
            reasons.append(_reason(error))
    raise harness.Unsupported("; ".join(reasons))


def _reason(error: Exception) -> str:
    message = str(error)
    causes = [one for one in message.splitlines() if one.startswith("<class")] or [message.strip().partition("\n")[0]]
    if any(one in message for one in ("specialized it to be a constant", "conflicts between user-specified ranges")):
        return (
            "the model fixes a size that its inputs leave free, as recurrent layers of Keras on PyTorch do with the "
            "length: give the input a fixed size, or avoid such a layer"
        )
    if isinstance(error, torch.onnx.errors.UnsupportedOperatorError):
        causes.append("save the model with torch.export.save")
    return f"torch.onnx can't convert the model: {': '.join(causes)}"[:1000]


def _exported(loaded: loading.LoadedModule, opset: int, out: Path) -> onnx.ModelProto:
    named: dict[str, Any] = {}
    if isinstance(loaded.program, torch.nn.Module):
        # The module has a single parameter: the tuple of its inputs.
        named["dynamic_shapes"] = (tuple(_free(one["shape"], Dim.DYNAMIC) for one in loaded.inputs),)
        named["args"] = tuple(loading.examples(loaded.inputs))
    try:
        program = torch.onnx.export(
            loaded.program, dynamo=True, opset_version=opset, verbose=False, external_data=False, **named
        )
    except torch.onnx.errors.OnnxExporterError as error:
        place = _PLACE.search(str(error))
        if "GuardOnDataDependentSymNode" in str(error) and place:
            raise _lost_branch(place[1], int(place[2])) from error
        raise
    if named:
        _check_sizes(program.exported_program, loaded)
    return _named(_without_weights(program.model, out), loaded)


def _check_sizes(program: torch.export.ExportedProgram, loaded: loading.LoadedModule) -> None:
    """Refuse a model that takes another path for large batches; note the sizes that other free axes can have."""
    tensors = [node.meta["val"] for node in program.graph.nodes if node.op == "placeholder"][-len(loaded.inputs) :]
    for one, tensor in zip(loaded.inputs, tensors, strict=True):
        for axis in _free(one["shape"], None):
            limits = program.range_constraints.get(getattr(tensor.shape[axis], "node", tensor.shape[axis]).expr)
            if limits is None or limits.upper > 2**31:
                continue
            if axis == 0:
                raise harness.Unsupported(
                    f"the model has a branch for batches of more than {limits.upper} rows, which an ONNX file can't "
                    f"follow: remove it, or give the input {one['name']!r} a fixed number of rows in signature.json"
                )
            loaded.sizes[f"{one['name']}/{axis}"] = loading.sizes(limits)
            loaded.limits.append(f"Axis {axis} of the input {one['name']} has at most {limits.upper} numbers.")


def _lost_branch(file: str, line: int) -> harness.Unsupported:
    """The refusal of a model that decides by its data in Python, where neither exporter sees it."""
    code = linecache.getline(file, line).strip()[:200]
    return harness.Unsupported(
        f"{Path(file).name}, line {line}, needs a tensor's numbers in Python, which an ONNX file can't do: `{code}`. "
        "Use torch.where or torch.cond for a branch, x.shape[0] for len(x), and operations on tensors for a loop or "
        "numpy; or save the model with torch.jit.script, which keeps branches"
    )


def _traced(loaded: loading.LoadedModule, opset: int) -> onnx.ModelProto:
    names = [f"input_{i}" for i in range(len(loaded.inputs))]
    axes = {
        name: {axis: f"{name}_{axis}" for axis in _free(one["shape"], None)}
        for name, one in zip(names, loaded.inputs, strict=True)
    }
    if isinstance(loaded.program, loading.Flat):  # not TorchScript
        converter_fixes.packed_sequences(loaded.program)
    if isinstance(loaded.program, detector.Detector):
        converter_fixes.detector_sizes(loaded.program)
    out = io.BytesIO()
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", torch.jit.TracerWarning)
        torch.onnx.export(
            loaded.program,
            tuple(loading.examples(loaded.inputs)),
            out,
            dynamo=False,
            opset_version=opset,
            verbose=False,
            input_names=names,
            dynamic_axes=axes,
        )
    for one in caught:
        ours = one.filename.startswith(_PYTORCH)  # PyTorch's own layers only check shapes
        if issubclass(one.category, torch.jit.TracerWarning) and not ours and _CONSTANT not in str(one.message):
            raise _lost_branch(one.filename, one.lineno)
    return _named(onnx.load_model_from_string(out.getvalue()), loaded)


def _named(model: onnx.ModelProto, loaded: loading.LoadedModule) -> onnx.ModelProto:
    """Give the model our names; both exporters keep the order of inputs and outputs."""
    for kept, expected in ((model.graph.input, loaded.inputs), (model.graph.output, loaded.outputs)):
        if len(kept) != len(expected):
            raise harness.Unsupported(
                f"the exporter kept {len(kept)} of {len(expected)} inputs or outputs: export the model without those "
                "that it does not use"
            )
    inputs = {value.name: one["name"] for value, one in zip(model.graph.input, loaded.inputs, strict=True)}
    graph.rename(model, inputs, {v.name: name for v, name in zip(model.graph.output, loaded.outputs, strict=True)})
    return model


def _free(shape: list[Any], mark: Any) -> dict[int, Any]:
    return {axis: mark for axis, size in enumerate(shape) if not isinstance(size, int)}


def main() -> None:
    harness.translate(last_step.converter(first_step.converter(convert)))
