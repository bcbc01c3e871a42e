"""Applies the fields "boxes" and "mask" of a model's description during its translation.

For "boxes", a detector gets the post-processing of box_steps.py. For "mask", a segmenter's output is only checked: the
predictor computes the mask later, because only it knows the size of the original image.
"""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import onnx

from polyshare.toolkit.data.image_plan import ImagePlan, takes_images
from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.common import harness
from polyshare.toolkit.programs.translators.networks import box_steps
from polyshare.toolkit.programs.translators.networks.graph import INTEGERS


def converter(convert: harness.Convert) -> harness.Convert:
    """Wrap a converter so that its ONNX model ends with the steps for boxes, or is checked against the mask."""

    def with_step(folder: Path, file: str, options: dict[str, Any]) -> tuple[bytes, ConvertedModel]:
        data, signature = convert(folder, file, options)
        boxes, mask, classes = (options["stated"].get(name) for name in ("boxes", "mask", "classes"))
        if not (boxes or mask) or not takes_images(signature.inputs):
            return data, signature
        model = onnx.load_model_from_string(data)
        if mask:
            signature.classes = classes or []
            _check_mask(model.graph.output[0], signature, mask["rule"])
            return data, signature
        signature.native |= {"box_rule": box_steps.rule_of(boxes), "box_outputs": signature.outputs}
        box_steps.append(model, signature, signature.native["box_rule"], classes)
        return model.SerializeToString(deterministic=True), signature

    return with_step


def loader(load: harness.Load) -> harness.Load:
    """Wrap a loader so that the original (native) model ends with the same steps for boxes."""

    def with_step(ready: harness.Ready, signature: ConvertedModel) -> harness.Answer:
        if "box_rule" not in signature.native:
            return ready(signature)
        outputs = signature.native["box_outputs"]
        answer = ready(replace(signature, outputs=outputs))

        def boxes(arrays: harness.Arrays) -> harness.Arrays:
            own = answer(arrays)
            return box_steps.answers([np.asarray(own[one["name"]]) for one in outputs], signature.native["box_rule"])

        return boxes

    def loaded(folder: Path, file: str) -> harness.Ready:
        ready = load(folder, file)
        return lambda signature: with_step(ready, signature)

    return loaded


def _check_mask(output: onnx.ValueInfoProto, signature: ConvertedModel, rule: str) -> None:
    """Raises harness.Unsupported unless the output fits the mask's rule and the number of classes.

    The output is assumed to have its channels on the same axis as the input. A size of 0 is unknown.
    """
    shape = [size.dim_value for size in output.type.tensor_type.shape.dim[1:]]
    if len(shape) not in (2, 3):
        raise harness.Unsupported('a "mask" needs a model whose first output has a value for each pixel')
    has_channels_first = ImagePlan([], signature.inputs[0]["shape"][1:]).has_channels_first
    channels = 1 if len(shape) == 2 else shape[0 if has_channels_first else 2]
    if channels > 1 and rule != "argmax":
        raise harness.Unsupported(f'the model gives {channels} scores for each pixel: use the rule "argmax"')
    has_classes = output.type.tensor_type.elem_type in (*INTEGERS, onnx.TensorProto.BOOL)
    if channels == 1 and (rule == "argmax" or (rule == "values" and not has_classes)):
        raise harness.Unsupported(
            'the model gives 1 value for each pixel: use {"rule": "above", "threshold": 0} for logits, the threshold '
            '0.5 for probabilities, or the rule "values" for whole numbers'
        )
    count = {"argmax": channels, "above": 2}.get(rule)
    if signature.classes and count and len(signature.classes) != count:
        raise harness.Unsupported(f'the mask has {count} classes with its background: name each in "classes"')
