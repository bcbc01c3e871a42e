"""Holds the answers of a prediction, and presents them as arrays, as JSON records or as the columns of a table."""

from __future__ import annotations

import functools
import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from polyshare.toolkit.data.frames import Frame
from polyshare.toolkit.data.report import Refused
from polyshare.toolkit.data.table import Table

MAX_COLUMNS = 16_384  # as in spreadsheets
_CORNERS = ("x1", "y1", "x2", "y2")


@dataclass(frozen=True, eq=False)
class Answers:
    """The outputs by name, and notices about how the input was read."""

    outputs: dict[str, np.ndarray]
    notices: list[str] = field(default_factory=list)
    classes: Sequence[Any] = ()
    index: Any = field(default=None, repr=False)  # the caller's labels of the rows, such as the index of a frame
    targets: Sequence[str] = ()  # the names of the targets, if the model predicts several
    far_values: Mapping[str, int] = field(default_factory=dict)  # counts by column, far outside the training's bounds
    has_objects: bool = False  # whether each output has an array for each image: its boxes, or its mask

    def __len__(self) -> int:
        """The number of rows. Outputs that don't have the same rows count as one."""
        return len(next(iter(self.outputs.values()))) if self.has_rows else 1

    @property
    def has_rows(self) -> bool:
        """Whether the first axis of all outputs has the same length."""
        counts = {array.shape[:1] for array in self.outputs.values()}
        return len(counts) == 1 and () not in counts

    def records(self) -> list[dict[str, Any]]:
        """A dict of JSON values for each row, such as {"label": "yes", "probabilities": {"no": 0.1, "yes": 0.9}}.

        JSON has no infinity, so that is None.
        """
        if not self.has_rows:
            return [{name: _json_values(array) for name, array in self.outputs.items()}]
        found: list[dict[str, Any]] = [{} for _ in range(len(next(iter(self.outputs.values()))))]
        for name in self._names():
            for record, cell in zip(found, self._cells(self.outputs[name]), strict=True):
                record[name] = cell
        return found

    def columns(self) -> dict[str, np.ndarray]:
        """Flat columns, such as label, probabilities_no and probabilities_yes. Raises Refused if there is no table."""
        if self.has_objects:
            return self._box_columns()
        width = sum(math.prod(array.shape[1:]) for array in self.outputs.values())
        if not self.has_rows or width > MAX_COLUMNS:
            shapes = ", ".join(f"{name} {list(array.shape)}" for name, array in self.outputs.items())
            raise Refused(f"the outputs don't fit in a table ({shapes}): use the arrays, or save them as .npz")
        found: dict[str, np.ndarray] = {}
        for name in self._names():
            for header, column in self._flat(name):
                found[unused_name(header, found)] = column
        return found

    def to_pandas(self) -> Any:
        """`columns` as a frame. It has the row labels of the input, if that had some."""
        import pandas  # late: it is optional

        if not self.has_objects:
            return pandas.DataFrame(self.columns(), index=self.index)
        columns = self._box_columns()
        images = pandas.RangeIndex(len(self)) if self.index is None else pandas.Index(self.index)
        return pandas.DataFrame(columns, index=images[self.images_of_boxes()])

    def images_of_boxes(self) -> np.ndarray:
        """The position of the image in each row of `columns`. An image without an object has one row too."""
        return np.repeat(np.arange(len(self)), [max(1, len(scores)) for scores in self.outputs["scores"]])

    def tensors(self) -> dict[str, np.ndarray]:
        """The outputs, for a protocol that has only tensors. Raises Refused if the images' arrays differ in size."""
        if not self.has_objects:
            return self.outputs
        if any(len({array.shape for array in arrays}) != 1 for arrays in self.outputs.values()):
            raise Refused("the images have answers of different sizes, which fit in no tensor: pass one at a time")
        return {name: np.stack(list(arrays)) for name, arrays in self.outputs.items()}

    def _box_columns(self) -> dict[str, np.ndarray]:
        if "mask" in self.outputs:
            raise Refused("a mask doesn't fit in a table: use the arrays, or save them as .npz")
        images = self.images_of_boxes()
        has_box = np.array([len(scores) > 0 for scores in self.outputs["scores"]])[images]
        labels = np.full(len(images), "", object)
        labels[has_box] = np.concatenate(self.outputs["labels"])
        numbers = np.full((len(images), 1 + len(_CORNERS)), np.nan, np.float32)
        numbers[has_box] = np.column_stack([np.concatenate(self.outputs[name]) for name in ("scores", "boxes")])
        return {"label": labels.astype(str), **dict(zip(("score", *_CORNERS), numbers.T, strict=True))}

    def _names(self) -> Iterable[str]:
        """The names of the outputs, with `label` first."""
        return {"label": None, **self.outputs} if "label" in self.outputs else self.outputs

    def _value_names(self, width: int) -> list[str] | None:
        """The names of an output's values, if there is one value for each class, or for each target."""
        names = _as_names(*(self.classes or self.targets))
        return names if len(names) == width else None

    def _cells(self, output: np.ndarray) -> list[Any]:
        """The JSON value of an output in each row."""
        if self.has_objects:
            return list(map(_json_values, output))
        if output.shape[1:] == (1,):
            output = output[:, 0]
        rows: list[Any] = _json_values(output)
        if output.ndim == 2 and (names := self._value_names(output.shape[1])):
            return [dict(zip(names, row, strict=True)) for row in rows]
        return rows

    def _flat(self, name: str) -> list[tuple[str, np.ndarray]]:
        """The columns of an output with their headers. Several columns are named by class or target, or numbered."""
        output = self.outputs[name]
        flat = output.reshape(len(output), math.prod(output.shape[1:])).T
        if len(flat) == 1:
            return [(name, flat[0])]
        ends = self._value_names(len(flat)) or range(len(flat))
        return [(f"{name}_{end}", column) for end, column in zip(ends, flat, strict=True)]


@dataclass(slots=True, eq=False)
class AnswerBatch:
    """The outputs for some rows of an input, and where these rows are from."""

    outputs: dict[str, np.ndarray]
    seconds: float  # in ONNX Runtime
    file: str = ""  # if the input has several files, or each file is a row
    table: Table | None = None
    texts: Sequence[str] = ()  # of a pretrained model: each sample in words
    files: Sequence[str] = ()  # instead of `file`, if the rows are from different files
    # For windows of consecutive rows: the position of each window's last row in its file. `table` has these rows.
    ends: np.ndarray | None = None
    keys: Sequence[str] = ()  # for windows: the columns of `table` that identify the series and the time
    frame: Frame | None = None  # the original image, if the outputs are the boxes or the mask of an image file


def joined(parts: Sequence[dict[str, np.ndarray]]) -> dict[str, np.ndarray]:
    """The outputs of several batches as one. Smaller rows are filled with zeros."""
    if len(parts) == 1:
        return parts[0]
    return {name: np.concatenate(_padded([np.atleast_1d(part[name]) for part in parts])) for name in parts[0]}


def unused_name(name: str, used: Iterable[str]) -> str:
    """The name, with as many underscores after it as make it differ from the `used` ones."""
    while name in used:
        name += "_"
    return name


@functools.lru_cache(64, typed=True)
def _as_names(*values: object) -> list[str]:
    """The values as texts. The list is empty if two texts would be the same."""
    names = list(map(str, values))
    return names if len(set(names)) == len(names) else []


def _padded(arrays: list[np.ndarray]) -> list[np.ndarray]:
    shapes = {array.shape[1:] for array in arrays}
    if len(shapes) == 1:
        return arrays
    largest = np.max(list(shapes), axis=0)
    return [np.pad(array, [(0, 0), *((0, more) for more in largest - array.shape[1:])]) for array in arrays]


def _json_values(array: np.ndarray) -> Any:
    if array.dtype.kind == "f" and False in (is_finite := np.isfinite(array)).tobytes():
        return np.where(is_finite, array.astype(object), np.array(None)).tolist()
    return array.tolist()
