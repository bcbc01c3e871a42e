"""Maps a detector's boxes and a segmenter's mask back to the *frame*: the image before it was resized or cropped.

Images differ in their size and in their number of boxes. So each answer is an array of objects, with an array for each
image. polyshare.toolkit.programs.gate.standalone.frames.objects writes the same steps as a graph.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

import numpy as np

from polyshare.toolkit.data.frames import Frame, Size
from polyshare.toolkit.data.image_plan import ImagePlan
from polyshare.toolkit.data.report import Refused
from polyshare.toolkit.data.rules import Rules
from polyshare.toolkit.inference.session import RunFailed
from polyshare.toolkit.inference.tensors import Tensor

UNSEEN = -1  # in a mask, for a pixel that a crop has cut off
OWN_OUTPUTS = (
    "notice: these are the model's own outputs. For boxes or a mask in the image's pixels, describe \"boxes\" or "
    '"mask" (docs/detectors.md)'
)

Arrays = dict[str, np.ndarray]


def finds_objects(rules: Rules) -> bool:
    return bool(rules.get("boxes") or rules.get("mask"))


class DetectionSteps:
    """The steps after a model whose certificate has `boxes` or a `mask`."""

    def __init__(self, rules: Rules, wanted: Tensor) -> None:
        self._input = wanted.name
        self._mask = rules.get("mask")
        self._classes = np.array(rules.get("classes") or [])
        self._has_channels_first = ImagePlan([], wanted.shape[1:]).has_channels_first
        self._rows_at_once = wanted.shape[0] or 1

    @property
    def outputs(self) -> tuple[Tensor, ...]:
        if self._mask:
            return (Tensor("mask", "int32", (None, None, None)),)
        labels = Tensor("labels", "string" if self._classes.dtype.kind == "U" else "int64", (None, None))
        return Tensor("boxes", "float32", (None, None, 4)), labels, Tensor("scores", "float32", (None, None))

    def answer(self, feed: Arrays, frame: Frame | None, run: Callable[[Arrays], Arrays]) -> Arrays:
        """Run the model on each image in `feed`, and return its boxes or its mask.

        Without a `frame`, each input counts as the original image.
        """
        found = []
        for pixels in feed[self._input]:
            outputs = run({self._input: np.stack([pixels] * self._rows_at_once)})
            found.append(self.of_image(outputs, pixels.shape, frame))
        return {one.name: np.fromiter((own[one.name] for own in found), object, len(found)) for one in self.outputs}

    def of_image(self, outputs: Mapping[str, np.ndarray], shape: Sequence[int], frame: Frame | None) -> Arrays:
        """The boxes or the mask for the model's outputs on one image. `shape` is that of the model's input image."""
        size = (shape[1], shape[2]) if self._has_channels_first else (shape[0], shape[1])
        frame = frame or Frame(size)
        if self._mask:
            return {"mask": self._mask_of(next(iter(outputs.values()))[0], size, frame)}
        boxes = (outputs["boxes"] - np.tile(frame.offset[::-1], 2)) / np.tile(frame.scale[::-1], 2)
        boxes = boxes.clip(0, np.tile(frame.size[::-1], 2)).astype(np.float32)
        return {"boxes": boxes, "labels": self._named(outputs["labels"]), "scores": outputs["scores"]}

    def _named(self, labels: np.ndarray) -> np.ndarray:
        if not len(self._classes):
            return labels
        if labels.max(initial=0) >= len(self._classes):
            raise Refused(f'the model finds the class {labels.max()}, but its description has fewer "classes"')
        return np.asarray(self._classes[labels])

    def _mask_of(self, output: np.ndarray, size: Size, frame: Frame) -> np.ndarray:
        assert self._mask
        if output.dtype.kind == "f" and np.isnan(output).any():
            raise RunFailed("the model answers an image with NaN")
        planes = output[np.newaxis] if output.ndim == 2 else output
        if output.ndim == 3 and not self._has_channels_first:
            planes = output.transpose(2, 0, 1)
        rows, columns = (_Axis(frame, axis, size[axis], planes.shape[axis + 1]) for axis in (0, 1))
        if self._mask["rule"] == "values":
            mask = planes[0][np.ix_(rows.nearest, columns.nearest)].astype(np.int32)
        elif self._mask["rule"] == "above":
            mask = (_interpolated(planes[0], rows, columns) > self._mask["threshold"]).astype(np.int32)
        else:
            mask = _highest(planes, rows, columns)
        mask[rows.is_unseen] = UNSEEN
        mask[:, columns.is_unseen] = UNSEEN
        return np.asarray(mask)


class _Axis:
    """Where the centres of a frame's pixels lie in an output that covers the model's whole input."""

    def __init__(self, frame: Frame, axis: int, input_length: int, length: int) -> None:
        centres = np.arange(frame.size[axis]) + 0.5
        self.is_unseen = (centres < frame.seen_from[axis]) | (centres > frame.seen_to[axis])
        in_input = centres * frame.scale[axis] + frame.offset[axis]
        places = (in_input * length / input_length - 0.5).clip(0, length - 1)
        self.nearest = (places + 0.5).astype(int)
        self.before = places.astype(int)
        self.after = np.minimum(self.before + 1, length - 1)
        self.share = (places - self.before).astype(np.float32)


def _highest(planes: np.ndarray, rows: _Axis, columns: _Axis) -> np.ndarray:
    """The class with the highest score at each pixel. One class is resized at a time, which bounds the memory."""
    best = _interpolated(planes[0], rows, columns)
    mask = np.zeros(best.shape, np.int32)
    for number, plane in enumerate(planes[1:], 1):
        scores = _interpolated(plane, rows, columns)
        np.putmask(mask, scores > best, number)
        np.maximum(best, scores, out=best)
    return mask


def _interpolated(plane: np.ndarray, rows: _Axis, columns: _Axis) -> np.ndarray:
    """Resize a plane of scores to the frame: bilinearly, as PyTorch's `interpolate` does without `align_corners`."""
    plane = plane.astype(np.float32)
    left = plane.take(columns.before, axis=1)
    wide = left + (plane.take(columns.after, axis=1) - left) * columns.share
    slopes = np.diff(wide, axis=0, append=wide[-1:])
    scores = slopes[rows.before]
    scores *= rows.share[:, np.newaxis]
    scores += wide[rows.before]
    return np.asarray(scores)
