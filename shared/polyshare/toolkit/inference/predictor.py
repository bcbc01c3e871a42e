"""The entry point for predictions: converts a caller's input, runs the ONNX model on it, and collects the answers."""

from __future__ import annotations

import itertools
import os
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Self

import numpy as np

from polyshare.toolkit.data import encoding, layout, preprocessing, sounds
from polyshare.toolkit.data.conversion import Conversion
from polyshare.toolkit.data.files import charsets, formats, records
from polyshare.toolkit.data.files.sources import Source, naming
from polyshare.toolkit.data.image_plan import takes_images
from polyshare.toolkit.data.inputs import Reader
from polyshare.toolkit.data.object_rows import ObjectRows
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Refused, Totals, listed
from polyshare.toolkit.data.rules import Rules
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.inference import objects, readings
from polyshare.toolkit.inference.answers import AnswerBatch, Answers, joined
from polyshare.toolkit.inference.files import Given
from polyshare.toolkit.inference.intake import named
from polyshare.toolkit.inference.intake.call import TABLE, ExpectedInputs, PredictionCall, Taken, Tensors
from polyshare.toolkit.inference.network import Network
from polyshare.toolkit.inference.pretrained import media, text_tables
from polyshare.toolkit.inference.pretrained.model import Pretrained
from polyshare.toolkit.inference.session import CPU, ProviderChoice, RuntimeSession
from polyshare.toolkit.inference.tensors import Tensor, fitted

_TABLE_FILE = re.compile(r"\S+\.(csv|tsv|txt|jsonl?|parquet|xlsx|gz|zip)", re.IGNORECASE)
_WARM_UP_SIZE, _WARM_UP_PIXELS = 8, 224  # for an axis of any size


class Predictor:
    """Answers raw rows, arrays, files, texts, images and sounds with an ONNX model. It is thread-safe.

    `rules` are `Certificate.rules()`, or {} for a model without a certificate. The model runs in this process.
    Every fault of the input raises Refused, and so does a provider that can't run the model.
    """

    inputs: tuple[Tensor, ...]
    outputs: tuple[Tensor, ...]  # with those that the predictor adds, such as `label`
    columns: dict[str, str]  # the raw columns that it takes: "numbers", "dates", "categories" or "texts"
    takes: str  # "rows", "tensors", "texts", "images" or "sounds"
    preprocessing: str  # "raw", "prepared" or "unknown": see the certificate
    has_preprocessor: bool  # as pretrained models have
    has_objects: bool  # whether it answers with boxes or a mask
    classes: list[Any]
    targets: list[str]  # the names of its answers, if it predicts several targets
    window: int | None  # the number of consecutive rows that one answer needs, if it takes a time series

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
        self._set_up(RuntimeSession(model, ProviderChoice(provider, options, allow_cpu, threads)), rules)

    @classmethod
    def of_session(cls, session: RuntimeSession, rules: Rules) -> Self:
        """A predictor for a model that is open already."""
        predictor = cls.__new__(cls)
        predictor._set_up(session, rules)
        return predictor

    def predict(
        self, data: object, parameters: Mapping[str, str] = {}, *, paths: bool = False, most_rows: int | None = None
    ) -> Answers:
        """Answer rows, arrays, texts, images or sounds in any container, or a `Path` (docs/serving.md).

        `parameters` say how to read the data. A `str` is a text, unless `paths` is true and the model takes no texts.
        A model of images or sounds also takes a list of paths.
        More than `most_rows` rows raise TooManyRows before any is predicted.
        """
        if paths and isinstance(data, str):
            data = self._text_or_path(data)
        report = Totals()
        call = self._call(parameters, report, most_rows)
        call.paths = paths
        taken = named.take(call, data)
        return self._collect(self._batches(taken, call, parameters), report, taken.labels)

    def predict_file(
        self, name: str, content: bytes, parameters: Mapping[str, str] = {}, *, most_rows: int | None = None
    ) -> Answers:
        """Answer a file in memory. The suffix of its name, such as body.csv, says its format."""
        report, given = Totals(), Given.in_memory(name, content)
        if most_rows is not None and max(content.count(b"\n"), content.count(b"\r")) >= most_rows:
            call = self._call(parameters, report, most_rows)
            for count in itertools.accumulate(self._counts(given, parameters)):
                call.check_count(count)
        return self._collect(self.stream([given], report, parameters, most_rows=most_rows), report)

    def stream(
        self,
        given: Sequence[Given],
        report: ReadingReport,
        parameters: Mapping[str, str],
        *,
        by_token: bool = False,
        originals: bool = False,
        most_rows: int | None = None,
    ) -> Iterator[AnswerBatch]:
        """Answer files batch by batch.

        `by_token` keeps a pretrained model's outputs for each token, and `originals` the input's own types.
        `most_rows` limits a file that contains one object.
        """
        call = self._call(parameters, report, most_rows)
        files = [file for each in given for file in each.files]
        if len(files) == 1 and not given[0].input:
            call.file = files[0].name
            if (data := _object_in(files[0], call)) is not None:
                taken = named.take(call, data)
                if isinstance(taken.value, ObjectRows):  # a table has the lines and cells that `run` writes
                    taken = Taken(taken.value.whole_table(report, originals=originals))
                return self._batches(taken, call, parameters, by_token=by_token)
        return self._of_files(given, report, parameters, by_token=by_token, originals=originals)

    def stream_table(
        self, table: Table, report: ReadingReport, parameters: Mapping[str, str], *, by_token: bool = False
    ) -> Iterator[AnswerBatch]:
        """Answer a table that has been read, batch by batch."""
        if self._pretrained is None:
            return self.stream_parts([table], report, parameters)
        samples = media.of_table(table, self._pretrained.preprocessor, report, parameters)
        return self._pretrained.answer(samples, report, by_token=by_token)

    def stream_parts(
        self, parts: Iterable[Table], report: ReadingReport, parameters: Mapping[str, str]
    ) -> Iterator[AnswerBatch]:
        """Answer the parts of one table, with a model that has no preprocessor. A window can span them."""
        self._network.check_declared(parameters)
        return self._network.of_parts(parts, self._conversion(parameters), report)

    def reader(self, report: ReadingReport, parameters: Mapping[str, str]) -> Reader:
        """The loader of files for this model, with the options of its training."""
        return self._network.reader(report, parameters)

    def warm_up(self) -> Answers:
        """Answer one made-up input, to see that the model runs."""
        if self._pretrained is not None:
            feed = self._pretrained.made_up()
        else:
            feed = {one.name: self._made_up(one) for one in self.inputs}
        return Answers(self._network.run(feed), [], self.classes, targets=self.targets)

    def answers(self, outputs: dict[str, np.ndarray]) -> Answers:
        """The outputs of a batch, with their meaning."""
        return Answers(outputs, classes=self.classes, targets=self.targets, has_objects=self.has_objects)

    def notices(self, report: ReadingReport) -> list[str]:
        """The lines of a report, and those that hold for every answer of this model."""
        return report.text() + self._constant_notices

    def _set_up(self, session: RuntimeSession, rules: Rules) -> None:
        self._rules = rules
        window = rules.get("window")
        self.window = window["rows"] if window else None
        self._network = readings.WindowNetwork(session, rules) if window else Network(session, rules)
        processing = rules.get("processing")
        self._pretrained = Pretrained(session, rules, processing) if processing else None
        self.has_preprocessor = self._pretrained is not None
        self.has_objects = self._network.objects is not None
        checked = rules.get("preprocessing")
        self.preprocessing = checked["takes"] if checked else "unknown"
        conditional = f"warning: {self._network.tie.message}"
        self._constant_notices = [line for line in preprocessing.notices(rules) if line != conditional]
        if dtype := rules.get("reduced"):
            self._constant_notices.append(
                f"notice: this is a smaller model in {dtype}; its certificate states the loss"
            )
        self.inputs, self.classes = session.inputs, list(rules.get("classes") or [])
        self.targets = list(rules.get("targets") or [])
        self.series_columns: dict[str, str] = {}  # the kinds of the columns that identify a row's series and time
        if self._pretrained is not None and processing:
            self.outputs, self.columns, self.takes = self._pretrained.outputs, {}, f"{self._pretrained.takes[0]}s"
            names = text_tables.USUAL_NAMES
            self._signature = ExpectedInputs(self.takes, self.inputs, names, self._pretrained.takes, processing["task"])
            return
        conversion = self._network.conversion({})
        self.outputs, self.columns = self._network.outputs, _columns(conversion, session.inputs)
        self.takes = "rows" if self.columns else "tensors"
        if takes_images(conversion.inputs) and not window:
            self.takes = "images"
            if not self.has_objects and any(len(output.shape) > 2 for output in self.outputs):
                self._constant_notices.append(objects.OWN_OUTPUTS)
        elif rules.get("sound"):
            self.takes = "sounds"
        if series := conversion.window:
            self.series_columns = {name: "times" if name in series.time else "categories" for name in series.keys}
        self._signature = ExpectedInputs(self.takes, self.inputs, list(self.columns), keys=list(self.series_columns))

    def _call(self, parameters: Mapping[str, str], report: ReadingReport, most_rows: int | None) -> PredictionCall:
        signature = self._signature
        if not self.has_preprocessor:
            self._network.check_declared(parameters)
        if self.has_preprocessor and (stated := parameters.get("text")):
            signature = replace(signature, columns=[stated, *stated.split(",")])  # a name can contain a comma
        if parameters and self.columns:
            self._check_named_columns(parameters)
        return PredictionCall(signature, self._conversion(parameters), report, most_rows)

    def _conversion(self, parameters: Mapping[str, str]) -> Conversion:
        if self._pretrained is not None:
            parameters = {name: value for name, value in parameters.items() if name != "text"}
        return self._network.conversion(parameters)

    def _check_named_columns(self, parameters: Mapping[str, str]) -> None:
        """Refuse a parameter that names an unknown column. After a typo, missing-value codes would count as data."""
        options = Options.of(parameters)
        for name in (*options.numbers, *(column for column, _ in options.missing_by_column())):
            if not self._signature.is_column(name):
                raise Refused(
                    f"a parameter names the column {name[:80]!r}, but the model has {listed(self.columns, 20)}"
                )

    def _text_or_path(self, text: str) -> str | Path:
        if self.takes != "texts":
            if not os.path.exists(text) and (text.startswith(("{", "[")) or "\n" in text):
                raise Refused("a str is the path of a file: pass the rows that it contains, such as json.loads(text)")
            return Path(text)
        is_folder = os.path.isdir(text) and "/" in text and any(map(str.isalnum, text))
        if _TABLE_FILE.fullmatch(text) or os.path.isfile(text) or is_folder:
            raise Refused(
                f"{text!r} can be a text or a file: pass Path({text!r}) for the file, or [{text!r}] for the text"
            )
        return text

    def _batches(
        self, taken: Taken, call: PredictionCall, parameters: Mapping[str, str], *, by_token: bool = False
    ) -> Iterator[AnswerBatch]:
        value, report = taken.value, call.report
        if isinstance(value, ObjectRows):
            if self._pretrained is None:
                return self._network.of_parts([value], call.conversion, report)
            value = value.whole_table(report)
        if isinstance(value, Tensors):
            file = "the array" if call.file == TABLE else call.file
            return iter([self._network.of_arrays(file, value.arrays, call.conversion, report)])
        if isinstance(value, Given):
            return self.stream([value], report, parameters, by_token=by_token)
        return self.stream_table(value, report, parameters, by_token=by_token)

    def _of_files(
        self,
        given: Sequence[Given],
        report: ReadingReport,
        parameters: Mapping[str, str],
        *,
        by_token: bool,
        originals: bool,
    ) -> Iterator[AnswerBatch]:
        if self._pretrained is None or self._pretrained.are_tensors(given):
            return self._network.of_files(given, self._network.reader(report, parameters, originals=originals))
        files = [file for each in given for file in each.files]
        samples = media.stream(files, self._pretrained.preprocessor, report, parameters, originals=originals)
        return self._pretrained.answer(samples, report, by_token=by_token)

    def _counts(self, given: Given, parameters: Mapping[str, str]) -> Iterable[int]:
        """The number of rows in each part of a file. The model doesn't run."""
        if self._pretrained is not None:
            return (1 for _ in media.stream(given.files, self._pretrained.preprocessor, ReadingReport(), parameters))
        reader = self._network.reader(ReadingReport(), parameters)
        others = (*layout.IMAGES, *sounds.SUFFIXES, *layout.ARRAYS, ".json")
        tables = (file for file in given.files if file.suffix not in others)
        return (len(part) for file in tables for part in reader.tables(file))

    def _collect(
        self, batches: Iterator[AnswerBatch], report: ReadingReport, labels: Sequence[Any] | None = None
    ) -> Answers:
        try:
            if self.window:
                outputs, labels = readings.with_places(list(batches), labels)
            else:
                outputs = joined([batch.outputs for batch in batches])
        except MemoryError as error:
            raise Refused("the input needs more memory than there is: pass fewer rows at a time") from error
        far_values: dict[str, int] = {}
        for far in report.far_values.values():
            far_values[far.column] = far_values.get(far.column, 0) + far.count
        answers = replace(self.answers(outputs), notices=self.notices(report), far_values=far_values)
        return replace(answers, index=labels) if labels is not None and len(labels) == len(answers) else answers

    def _made_up(self, wanted: Tensor) -> np.ndarray:
        """A row of values that the certificate states, or else of zeros or empty texts."""
        free = _WARM_UP_PIXELS if self.takes == "images" else _WARM_UP_SIZE
        defaults = itertools.chain([1], itertools.repeat(free))
        shape = [size or default for size, default in zip(wanted.shape, defaults, strict=False)]
        blank = "" if wanted.dtype == "string" else 0
        stated = (self._rules.get("valid_values") or {}).get(wanted.name) or [blank]
        kind = str if wanted.dtype == "string" else int | float
        array = np.resize(np.array([value if isinstance(value, kind) else blank for value in stated]), shape)
        if "int" in wanted.dtype and array.dtype.kind == "f":
            array = np.ceil(array)
        return fitted(array, wanted)


def _object_in(file: Source, call: PredictionCall) -> object:
    """The array in a .npy file or the document in a .json file; None for other files and for JSON Lines.

    The predictor treats such a file like the object that it contains.
    """
    if file.suffix == ".npy":
        return formats.arrays(file)["X"]
    if file.suffix != ".json":
        return None
    text = charsets.utf8(file.name, file.read(), call.conversion.options.charset)
    with naming(file.name):
        return None if not len(text) or records.has_lines(text) else records.parse(file.name, bytes(text))


def _columns(conversion: Conversion, inputs: Sequence[Tensor]) -> dict[str, str]:
    """The kind of each column that the model knows by name."""
    if conversion.encoding:
        return {one["column"]: encoding.kind_of(one) for one in conversion.encoding}
    if conversion.text_columns():
        return {rule["column"]: _kind(rule) for rule in conversion.texts[inputs[0].name] if "column" in rule}
    if any(one.width != 1 or not one.shape for one in inputs):
        return {}
    rules = {one.name: (conversion.texts.get(one.name) or [{}])[0] for one in inputs if one.dtype == "string"}
    return {one.name: _kind(rules[one.name]) if one.name in rules else "numbers" for one in inputs}


def _kind(rule: Mapping[str, Any]) -> str:
    """The kind of a column that the model takes as strings."""
    if rule.get("dates"):
        return "dates"
    return "categories" if rule else "texts"
