"""The state of one call of the predictor: the model's expected inputs, the row limit, and the converted input."""

from __future__ import annotations

import functools
import os
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

import numpy as np

from polyshare.toolkit.data.conversion import Conversion
from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.object_rows import ObjectRows
from polyshare.toolkit.data.report import ReadingReport, Refused, TooManyRows
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.inference.files import Given
from polyshare.toolkit.inference.intake import arrays, objects
from polyshare.toolkit.inference.tensors import Tensor, describe

TABLE = "the table"  # the name of a caller's rows in messages
_key = functools.lru_cache(4096)(key)


class Tensors(NamedTuple):
    """Arrays for the model's own inputs, by name."""

    arrays: dict[str, np.ndarray]


class Taken(NamedTuple):
    """A caller's input after its conversion, and the labels of its rows, such as the index of a frame."""

    value: Given | Table | ObjectRows | Tensors
    labels: Sequence[Any] | None = None


@dataclass(frozen=True)
class ExpectedInputs:
    """What a model takes, according to its certificate."""

    takes: str  # "rows", "tensors", "texts", "images" or "sounds"
    inputs: Sequence[Tensor]
    columns: Sequence[str]  # the names of the raw columns, or the usual names of texts
    samples: Sequence[str] = ()  # the kinds that its preprocessor takes: "text", "image" or "sound"
    task: str = ""  # of a model with a preprocessor
    keys: Sequence[str] = ()  # the optional columns that identify the series and the time, if it takes windows

    @property
    def takes_cells(self) -> bool:
        """Whether a list without names has cells, such as texts, and not the numbers of a tensor."""
        return self.takes == "rows" or bool(self.samples)

    @property
    def sample_kinds(self) -> Sequence[str]:
        """Like `samples`, but also for a model without a preprocessor."""
        return self.samples or [self.takes.removesuffix("s")]

    @property
    def takes_media(self) -> bool:
        return "image" in self.sample_kinds or "sound" in self.sample_kinds

    def is_column(self, name: str) -> bool:
        return name in self._names or _key(name) in self._keys

    def has_nested_columns(self, name: str) -> bool:
        """Whether this is the first part of a name such as address.town."""
        return name in self._parents

    @functools.cached_property
    def _names(self) -> frozenset[str]:
        return frozenset(self.columns)

    @functools.cached_property
    def _keys(self) -> frozenset[str]:
        return frozenset(map(key, [*self.columns, *self.keys]))

    @functools.cached_property
    def _parents(self) -> frozenset[str]:
        return frozenset(name.partition(".")[0] for name in self.columns if "." in name)


@dataclass(slots=True)
class PredictionCall:
    """The context for converting one input. All methods raise Refused.

    `conversion` turns rows into the model's inputs, according to the call's parameters.
    """

    model: ExpectedInputs
    conversion: Conversion
    report: ReadingReport
    most_rows: int | None = None
    file: str = TABLE
    paths: bool = False  # whether a `str` can name a file of this machine

    def is_sample_file(self, item: object) -> bool:
        """Whether an item of a list is the path of an image or a sound."""
        if isinstance(item, str) and self.paths:
            return self.model.takes_media and "text" not in self.model.sample_kinds
        return isinstance(item, os.PathLike) and self.model.takes_media

    def check_count(self, rows: int) -> None:
        if not rows:
            raise self.no_rows()
        if self.most_rows is not None and rows > self.most_rows:
            raise TooManyRows(f"the request has more than {self.most_rows:,} rows: send them in parts")

    def no_rows(self) -> Refused:
        return Refused(f"{self.file} has no rows")

    def rows(self, cells: list[dict[Any, Any]]) -> ObjectRows:
        self.check_count(len(cells))
        rows = ObjectRows.of(self.file, cells)
        if set(map(type, rows.names)) != {str}:
            rows = ObjectRows.of(self.file, list(map(objects.named_by_texts, cells)))
        if not rows.names:
            raise Refused(f"{self.file} has no columns")
        return rows

    def tensors(self, found: dict[str, np.ndarray]) -> Tensors:
        for wanted in self.model.inputs:
            if wanted.name in found:
                self.check_count(arrays.rows_of(found[wanted.name], wanted))
        return Tensors(found)

    def only_input(self) -> Tensor:
        if len(self.model.inputs) > 1:
            raise Refused(f"pass a dict with an array for each input of the model: {describe(self.model.inputs)}")
        return self.model.inputs[0]
