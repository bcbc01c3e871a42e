"""The predictor: it finds out what kind of data it has got, and passes them to the part that reads that kind."""

from __future__ import annotations

import itertools
import os
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Self

import numpy as np

from polyshare.data import encoding
from polyshare.data.inputs import Reader, Values, first_nan, takes_images
from polyshare.data.report import ReadingReport, Refused, Totals
from polyshare.data.rules import Rules
from polyshare.data.table import Table
from polyshare.inference import objects
from polyshare.inference.answers import Answers, Batch, joined
from polyshare.inference.fast_path import FastPath
from polyshare.inference.files import Given
from polyshare.inference.network import Network
from polyshare.inference.pretrained import media
from polyshare.inference.pretrained.model import Pretrained
from polyshare.inference.session import CPU, ProviderChoice, Session
from polyshare.inference.tensors import Tensor, describe, fitted

_TRIAL_SIZE, _TRIAL_PIXELS = 8, 224  # for an axis of any size


class Predictor:
    """Answers raw rows, arrays, files, texts, images and sounds with an ONNX model. It is thread-safe.

    `rules` are `Certificate.rules()`, or {} for a model without a certificate. The model runs in this process.
    Every fault of the input raises Refused, and so does a provider that can't run the model.
    """

    inputs: tuple[Tensor, ...]
    outputs: tuple[Tensor, ...]  # with those that the predictor adds, such as `label`
    columns: dict[str, str]  # the raw columns that it takes: "numbers", "dates", "categories" or "texts"
    takes: str  # "rows", "tensors", "texts", "images" or "sounds"
    classes: list[Any]
    targets: list[str]  # the names of its answers, if it predicts several targets

    def __init__(
        self,
        model: Path,
        rules: Rules,
        *,
        provider: str = CPU,
        options: Mapping[str, str] = {},
        allow_cpu: bool = False,
        threads: int | None = None,
    ) -> None:
        self._set_up(Session(model, ProviderChoice(provider, options, allow_cpu, threads)), rules)

    @classmethod
    def of_session(cls, session: Session, rules: Rules) -> Self:
        """A predictor for a model that is open already."""
        predictor = cls.__new__(cls)
        predictor._set_up(session, rules)
        return predictor

    def predict(self, data: Any, parameters: Mapping[str, str] = {}) -> Answers:
        """Answer a frame, a row, a list of rows, a dict of columns or arrays, an array, a path, texts or images.

        A `str` is a text and never a path. `parameters` say how to read the data (docs/data.md).
        """
        if len(self.columns) == 1 and isinstance(data, str):
            data = dict.fromkeys(self.columns, data)
        if self.columns and not parameters and (converted := self._fast_path.convert(data)):
            feed, notices = converted
            outputs = self._network.run(feed)
            if first_nan(outputs.values()) is None:
                return Answers(outputs, notices + self._constant_notices, self.classes, targets=self.targets)
        report = Totals()
        answers = self._collect(self._batches(data, report, parameters), report)
        return replace(answers, index=data.index) if objects.is_pandas(data) else answers

    def predict_file(self, name: str, content: bytes, parameters: Mapping[str, str] = {}) -> Answers:
        """Answer a file in memory. The suffix of its name, such as body.csv, says its format."""
        report = Totals()
        return self._collect(self.stream([Given.in_memory(name, content)], report, parameters), report)

    def stream(
        self,
        given: Sequence[Given],
        report: ReadingReport,
        parameters: Mapping[str, str],
        *,
        by_token: bool = False,
        originals: bool = False,
    ) -> Iterator[Batch]:
        """Answer files batch by batch.

        `by_token` keeps a pretrained model's outputs for each token, and `originals` the input's own types.
        """
        if self._pretrained is None or self._pretrained.are_tensors(given):
            return self._network.of_files(given, self._network.reader(report, parameters, originals=originals))
        files = [file for one in given for file in one.files]
        samples = media.stream(files, self._pretrained.preprocessor, report, parameters, originals=originals)
        return self._pretrained.answer(samples, report, by_token=by_token)

    def stream_table(self, table: Table, report: ReadingReport, parameters: Mapping[str, str]) -> Iterator[Batch]:
        """Answer a table that has been read, batch by batch."""
        if self._pretrained is None:
            return self._network.of_table(table, self._network.reader(report, parameters))
        return self._pretrained.answer(media.of_table(table, self._pretrained.preprocessor, report, parameters), report)

    def reader(self, report: ReadingReport, parameters: Mapping[str, str]) -> Reader:
        """The reader of files for this model, with the options of its training."""
        return self._network.reader(report, parameters)

    def trial(self) -> Answers:
        """Answer one made-up input, to see that the model runs."""
        if self._pretrained is not None:
            feed = self._pretrained.made_up()
        else:
            feed = {one.name: self._made_up(one) for one in self.inputs}
        return Answers(self._network.run(feed), [], self.classes, targets=self.targets)

    def notices(self, report: ReadingReport) -> list[str]:
        """The lines of a report, and those that hold for every answer of this model."""
        return report.text() + self._constant_notices

    def _set_up(self, session: Session, rules: Rules) -> None:
        self._rules = rules
        self._network = Network(session, rules)
        processing = rules.get("processing")
        self._pretrained = Pretrained(session, rules, processing) if processing else None
        self._constant_notices = []
        if dtype := rules.get("reduced"):
            self._constant_notices.append(
                f"notice: this is a smaller model in {dtype}; its certificate states the loss"
            )
        reader = self._network.reader(ReadingReport(), {})
        self._fast_path = FastPath(reader, session.inputs)
        self.inputs, self.classes = session.inputs, list(rules.get("classes") or [])
        self.targets = list(rules.get("targets") or [])
        if self._pretrained is not None:
            self.outputs, self.columns, self.takes = self._pretrained.outputs, {}, f"{self._pretrained.takes[0]}s"
            return
        self.outputs, self.columns = self._network.outputs, _columns(reader, session.inputs)
        self.takes = "rows" if self.columns else "tensors"
        if takes_images(reader.inputs):
            self.takes = "images"

    def _collect(self, batches: Iterator[Batch], report: ReadingReport) -> Answers:
        try:
            outputs = joined([batch.outputs for batch in batches])
        except MemoryError as error:
            raise Refused("the input needs more memory than there is: pass fewer rows at a time") from error
        return Answers(outputs, self.notices(report), self.classes, targets=self.targets)

    def _batches(self, data: Any, report: ReadingReport, parameters: Mapping[str, str]) -> Iterator[Batch]:
        """Answer a path, a frame, a dict or a sequence. Any other object is a sequence of one item."""
        if isinstance(data, os.PathLike):
            return self.stream([Given.at(Path(data))], report, parameters)
        if (table := objects.frame(data, report)) is not None:
            return self.stream_table(table, report, parameters)
        if self._is_row_of_frame(data):
            return self._of_fields(data.to_dict(), report, parameters)
        if isinstance(data, Mapping):
            return self._of_fields(data, report, parameters)
        is_single_item = objects.is_image(data) or not objects.is_sequence(data)
        return self._of_items([data] if is_single_item else data, report, parameters)

    def _is_row_of_frame(self, data: Any) -> bool:
        """Whether this is a series of pandas whose index has all the columns of the model."""
        if not self.columns or not objects.is_pandas(data, "Series"):
            return False
        return all(name in data.index for name in self.columns)

    def _of_items(
        self, items: Collection[object], report: ReadingReport, parameters: Mapping[str, str]
    ) -> Iterator[Batch]:
        """Answer a list, an array or a series. Its first item decides what all items are."""
        if not len(items):
            raise Refused(f"{objects.TABLE} has no rows")
        first = next(iter(items))
        if isinstance(first, Mapping):
            return self._of_fields(list(items), report, parameters)
        if _is_media(first):
            return self._of_media(items, report, parameters)
        if self._pretrained is not None and _starts_with_text(first):
            return self._of_texts(items, report, parameters)
        if (array := self._only_input(items)) is not None:
            return self._of_arrays({self.inputs[0].name: array})
        return self._of_cells(items, report, parameters)

    def _of_fields(
        self, data: Mapping[object, object] | list[object], report: ReadingReport, parameters: Mapping[str, str]
    ) -> Iterator[Batch]:
        """Answer a dict, or a list of them."""
        if (arrays := objects.arrays(data, self.inputs, self.columns)) is not None:
            return self._of_arrays(arrays)
        return self.stream_table(objects.table(data, report), report, parameters)

    def _of_arrays(self, arrays: dict[str, np.ndarray]) -> Iterator[Batch]:
        yield self._network.answer([("the array", Values(arrays))])

    def _of_media(
        self, samples: Collection[object], report: ReadingReport, parameters: Mapping[str, str]
    ) -> Iterator[Batch]:
        takes = self._pretrained.takes if self._pretrained else [self.takes.removesuffix("s")]
        if "image" not in takes and "sound" not in takes:
            raise Refused(f"the model takes {self.takes}, not images or bytes")
        files = objects.media(samples, ".png" if "image" in takes else ".wav")
        return self.stream([Given("the samples", files)], report, parameters)

    def _of_texts(
        self, items: Collection[object], report: ReadingReport, parameters: Mapping[str, str]
    ) -> Iterator[Batch]:
        """Answer texts, or pairs of texts, with a pretrained model."""
        rows = [[text] for text in items] if _is_flat(items) else list(items)
        table = objects.headerless(rows, report)
        return self.stream_table(table, report, {"text": ",".join(table.columns), **parameters})

    def _of_cells(
        self, items: Collection[object], report: ReadingReport, parameters: Mapping[str, str]
    ) -> Iterator[Batch]:
        """Answer cells without names: several rows, the model's only column, or one row."""
        if not self.columns:
            raise Refused(f"pass a dict with an array for each input of the model: {describe(self.inputs)}")
        if not _is_flat(items):
            table = objects.headerless(items, report)
        elif len(self.columns) == 1:
            table = objects.table(dict.fromkeys(self.columns, items), report)
        else:
            table = objects.headerless([items], report)
        return self.stream_table(table, report, parameters)

    def _only_input(self, items: Collection[object]) -> np.ndarray | None:
        """The items as the tensor of the only input; None if they can only be the cells of raw rows."""
        if len(self.inputs) != 1:
            return None
        only = self.inputs[0]
        if not self.columns:
            return objects.array(items, only)
        if only.dtype == "string":  # each text is a cell, and has its rules
            return None
        try:
            array = objects.array(items, only)
        except Refused:
            return None
        is_numeric = array.dtype.kind in "fiub"
        if not is_numeric or array.shape[-1] != only.width:
            return None
        has_gaps = len(self.columns) == only.width and first_nan([array]) is not None
        return None if has_gaps else array  # the rules say how gaps are filled

    def _made_up(self, wanted: Tensor) -> np.ndarray:
        """A row of values that the certificate states, or else of zeros or empty texts."""
        free = _TRIAL_PIXELS if self.takes == "images" else _TRIAL_SIZE
        defaults = itertools.chain([1], itertools.repeat(free))
        shape = [size or default for size, default in zip(wanted.shape, defaults, strict=False)]
        blank = "" if wanted.dtype == "string" else 0
        stated = (self._rules.get("valid_values") or {}).get(wanted.name) or [blank]
        kind = str if wanted.dtype == "string" else int | float
        array = np.resize(np.array([value if isinstance(value, kind) else blank for value in stated]), shape)
        if "int" in wanted.dtype and array.dtype.kind == "f":
            array = np.ceil(array)
        return fitted(array, wanted)


def _is_media(item: object) -> bool:
    """Whether this is an image of Pillow, or the bytes of a file. numpy's `bytes_` is a text."""
    return objects.is_image(item) or type(item) in (bytes, bytearray)


def _starts_with_text(item: Any) -> bool:
    """Whether this is a text, or a row whose first cell is a text."""
    cell = next(iter(item), None) if objects.is_sequence(item) else item
    return isinstance(cell, str)


def _is_flat(items: Collection[object]) -> bool:
    """Whether the items are single values, and not rows."""
    return not objects.is_sequence(next(iter(items)))


def _columns(reader: Reader, inputs: Sequence[Tensor]) -> dict[str, str]:
    """The kind of each column that the model knows by name."""
    if reader.encoding:
        return {one["column"]: encoding.kind_of(one) for one in reader.encoding}
    if reader.text_columns():
        return {rule["column"]: _kind(rule) for rule in reader.texts[inputs[0].name] if "column" in rule}
    if any(one.width != 1 or not one.shape for one in inputs):
        return {}
    rules = {one.name: (reader.texts.get(one.name) or [{}])[0] for one in inputs if one.dtype == "string"}
    return {one.name: _kind(rules[one.name]) if one.name in rules else "numbers" for one in inputs}


def _kind(rule: Mapping[str, Any]) -> str:
    """The kind of a column that the model takes as strings."""
    if rule.get("dates"):
        return "dates"
    return "categories" if rule else "texts"
