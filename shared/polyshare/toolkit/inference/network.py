"""Runs an ONNX model on arrays, and on the tables and files that become arrays.

The predictor uses this module for all inputs that need no pretrained model's preprocessor. The *rules* come from the
model's certificate, and say how data become its inputs.
"""

from __future__ import annotations

import functools
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

import numpy as np

from polyshare.toolkit.data import layout, sounds
from polyshare.toolkit.data.ahead import map_ahead, usable_cores
from polyshare.toolkit.data.conventions import Conventions
from polyshare.toolkit.data.conversion import Conversion, Values
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.image_plan import takes_images
from polyshare.toolkit.data.inputs import Reader, first_nan
from polyshare.toolkit.data.object_rows import Rows
from polyshare.toolkit.data.options import ALL
from polyshare.toolkit.data.report import ReadingReport, Refused
from polyshare.toolkit.data.rules import Rules
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.inference.answers import AnswerBatch, joined
from polyshare.toolkit.inference.files import Given
from polyshare.toolkit.inference.objects import DetectionSteps, finds_objects
from polyshare.toolkit.inference.received import Allowed, InputCheck, Tie
from polyshare.toolkit.inference.session import RunFailed, RuntimeSession
from polyshare.toolkit.inference.tensors import Tensor, describe, first_misfit, fitted

BATCH_CELLS = 2**19  # input values of one run: more would need memory, and be no faster
_CONVERSIONS = 8  # the size of the cache of conversions, which has one for each set of parameters
_FILES = 32  # in one batch, if each is one row, as images are
_DECODED = (*layout.IMAGES, *sounds.SUFFIXES)

Part = tuple[str, Values]  # the name of a file, and the values in it


class Network:
    """A session, and the rules by which data become its inputs. All methods raise Refused."""

    def __init__(self, session: RuntimeSession, rules: Rules) -> None:
        self._session, self._rules = session, rules
        self.inputs = {one.name: one for one in session.inputs}
        self._names = [one.name for one in session.outputs]
        self._classes = np.array(rules.get("classes") or [])
        self.outputs = session.outputs
        if self._adds_label([one.shape for one in session.outputs]):
            dtype = "string" if self._classes.dtype.kind == "U" else str(self._classes.dtype)
            self.outputs += (Tensor("label", dtype, (None,)),)
        self.objects = DetectionSteps(rules, session.inputs[0]) if finds_objects(rules) else None
        if self.objects:
            self.outputs = self.objects.outputs
        has_one_score = len(session.outputs) == 2 and all(one.width == 1 for one in session.outputs)
        is_detector = has_one_score and "label" in self._names and not len(self._classes)
        self._finds_outliers = is_detector or rules.get("has_alarm")
        tensors = (*session.inputs, *session.outputs)
        # The sizes show whether the model answers each row for itself.
        self._can_split = all(one.shape[:1] == (None,) for one in tensors)
        # In int8 the rows of a batch share their scale, so each would change the others' answers.
        is_int8 = rules.get("reduced") == "int8" and self._can_split
        self._runs_single_rows = is_int8 or all(one.shape[:1] == (1,) for one in tensors)
        self._conversion = functools.lru_cache(_CONVERSIONS)(self._new_conversion)
        self._received = InputCheck(rules, session.inputs)
        self._allowed = Allowed(rules)
        self.tie = Tie(rules, session.inputs)

    def reader(self, report: ReadingReport, parameters: Mapping[str, str], *, originals: bool = False) -> Reader:
        ranges, categories = self._rules.get("ranges") or {}, self._rules.get("categories") or {}
        checked = self._rules.get("preprocessing")
        observed = (
            {column.get("name"): column.get("bounds") for column in checked.get("columns", ())} if checked else {}
        )
        described = [
            {**wanted._asdict(), "shape": list(wanted.shape), "range": ranges.get(name), "known": categories.get(name)}
            | {"bounds": observed.get(name), "order": self._rules.get("channel_order")}
            for name, wanted in self.inputs.items()
        ]
        if self._finds_outliers:  # accept values that look like error codes, because a detector should flag them
            parameters = {"valid": ALL, **parameters}
        reader = Reader.of({**self._rules, "inputs": described}, report, parameters)
        return replace(reader, options=replace(reader.options, originals=originals))

    def conversion(self, parameters: Mapping[str, str]) -> Conversion:
        """The conversion of rows, which is prepared only once for the same parameters."""
        return self._conversion(tuple(parameters.items()))

    def check_declared(self, parameters: Mapping[str, str]) -> None:
        self._received.check_declared(self.conversion(parameters).options)

    def of_parts(self, parts: Iterable[Rows], conversion: Conversion, report: ReadingReport) -> Iterator[AnswerBatch]:
        """Answer the parts of one table."""
        has_answered = False
        for rows in parts:
            if isinstance(rows, Table):
                rows = replace(rows, conventions=rows.conventions or Conventions())
            batches = conversion.batches(rows, report, BATCH_CELLS if self._can_split else None)
            for values in batches:
                if has_answered:
                    self._note_batches(report)
                yield self.answer([(rows.file, values)], conversion, report)
                has_answered = True

    def of_arrays(
        self, file: str, arrays: dict[str, np.ndarray], conversion: Conversion, report: ReadingReport
    ) -> AnswerBatch:
        return self.answer([(file, self._checked(file, Values(arrays), conversion, report))], conversion, report)

    def of_files(self, given: Sequence[Given], reader: Reader) -> Iterator[AnswerBatch]:
        for one in given:
            if one.input and one.input not in self.inputs:
                raise Refused(f"the model has no input {one.input!r}: {self._usage()}")
        if not given:
            raise Refused(f"nothing is given for the model's inputs: {self._usage()}")
        readers = [replace(reader, inputs=[i for i in reader.inputs if one.input in ("", i["name"])]) for one in given]
        files = [one.with_data(own) for one, own in zip(given, readers, strict=True)]
        if len(given) == 1 and len(readers[0].inputs) == len(self.inputs):
            yield from self._in_turn(files[0], readers[0])
        else:
            yield self._side_by_side(files, readers)

    def answer(self, parts: Sequence[Part], conversion: Conversion, report: ReadingReport) -> AnswerBatch:
        """Run the model on values that make up its inputs together."""
        feed: dict[str, np.ndarray] = {}
        for _, values in parts:
            for name in values.arrays:
                if name in feed:
                    raise Refused(f"input {name!r} is given twice: for several files, pass their folder")
                feed[name] = self._fitted(values, name)
        if len(feed) < len(self.inputs):
            missing = [name for name in self.inputs if name not in feed]
            raise Refused(f"nothing is given for input {', '.join(missing)}: {describe(self.inputs.values())}")
        self._received.check(parts[0][0] if parts else "", feed, report)
        if other := self._allowed.first_other(feed):
            raise Refused(
                f"{_place(parts, *other)} is missing or an unknown category, which the model's encoder refuses: "
                "correct it, or train again with an encoder whose handle_unknown accepts such values"
            )
        if self._rules.get("refuses_nan") and (row := first_nan(feed.values())) is not None:
            raise Refused(f"{_gap(parts, feed, row)} has no value, and this model needs one")
        for name in self._rules.get("needed", ()):
            if (row := first_nan([feed[name]])) is not None:
                raise Refused(f"{_place(parts, name, row, 0)} has no value, and this model needs one")
        frame = parts[0][1].frame if self.objects else None
        begun = time.perf_counter()
        outputs = self.objects.answer(feed, frame, self.run) if self.objects else self.run(feed)
        seconds = time.perf_counter() - begun
        table = parts[0][1].table if parts else None
        if (row := first_nan(outputs.values())) is not None:
            place = table.where(row) if table is not None and row < len(table) else f"row {row + 1}"
            cause = f": {gap} is missing or infinite" if (gap := _gap(parts, feed, row)) else ""
            raise RunFailed(f"the model answers {place} with NaN{cause}")
        if (row := self.tie.first_affected(feed, outputs, self.run)) is not None:
            raise Refused(f"{parts[0][0] if table is None else table.where(row)} has a new value: {self.tie.message}")
        return AnswerBatch(outputs, seconds, table=table if isinstance(table, Table) else None, frame=frame)

    def run(self, feed: Mapping[str, np.ndarray]) -> dict[str, np.ndarray]:
        """The outputs for arrays that have the types and shapes of the inputs."""
        if self._runs_single_rows and (count := _common_length(feed)) > 1:
            return joined([self.run({name: one[at : at + 1] for name, one in feed.items()}) for at in range(count)])
        try:
            found = self._session.run(self._names, feed)
        except RunFailed as error:
            raise RunFailed(f"{error}; {describe(self.inputs.values())}") from error
        outputs = dict(zip(self._names, map(_as_array, found), strict=True))
        if len(found) == 1 and self._adds_label([one.shape for one in outputs.values()]):
            outputs["label"] = self._classes[found[0].argmax(1)]
        return outputs

    def _new_conversion(self, parameters: tuple[tuple[str, str], ...]) -> Conversion:
        return self.reader(ReadingReport(), dict(parameters)).conversion

    def _checked(self, file: str, values: Values, conversion: Conversion, report: ReadingReport) -> Values:
        """Check the array that a caller passed, and complete it by those rules that also apply to arrays."""
        if values.table is not None or len(self.inputs) > 1 or values.arrays.keys() != self.inputs.keys():
            return values
        ((name, array),) = values.arrays.items()
        if self._takes_scaled_pixels(name, conversion) and array.dtype == np.uint8 and np.any(array > 1):
            raise Refused(f"{file} has bytes, but the model takes pixels of at most 1: scale them, or pass images")
        if not conversion.options.prepared:
            self._received.check_pixels(file, array)
        if not conversion.encoding or array.dtype.kind not in "fiub":
            return values
        x = array if array.ndim == 2 else self._fitted(values, name)
        if x.shape[1:] != (len(conversion.encoding),):
            return values
        return Values({name: conversion.completed(x, file, report)})

    def _takes_scaled_pixels(self, name: str, conversion: Conversion) -> bool:
        stated = (self._rules.get("ranges") or {}).get(name)
        return takes_images(conversion.inputs) and bool(stated) and np.array(stated, float).max() <= 1

    def _adds_label(self, shapes: Sequence[tuple[int | None, ...]]) -> bool:
        """Whether the only output has a score for each class."""
        is_scores = len(shapes) == 1 and shapes[0][1:] == (len(self._classes),)
        return is_scores and len(self._classes) > 0 and self._names != ["label"]

    def _fitted(self, values: Values, name: str) -> np.ndarray:
        array, wanted = values.arrays[name], self.inputs[name]
        if values.table is not None and (at := first_misfit(array, wanted.dtype)) is not None:
            row, column = divmod(at, array.shape[1])
            place = values.table.where(row, values.columns[name][column])
            if np.isnan(array[row, column]):
                raise Refused(f"{place} has no value, and this model needs one")
            raise Refused(f"{place} doesn't fit: input {name!r} takes {wanted.dtype}")
        return fitted(array, wanted)

    def _in_turn(self, files: Sequence[Source], reader: Reader) -> Iterator[AnswerBatch]:
        """Answer files that have all inputs. Only a part of their rows is in memory at a time."""
        size = self._files_at_once()
        samples: list[Part] = []
        for source, values in zip(files, self._arrays_of(files, reader, size), strict=True):
            if values is not None and self._is_sample(values):
                samples.append((source.name, values))
                if len(samples) == size:
                    yield from self._of_samples(samples, reader, has_names=len(files) > 1)
                continue
            yield from self._of_samples(samples, reader, has_names=len(files) > 1)
            for batch in self._of_file(source, values, reader):
                yield replace(batch, file=source.name) if len(files) > 1 else batch
        yield from self._of_samples(samples, reader, has_names=len(files) > 1)

    def _files_at_once(self) -> int:
        """The number of single-sample files in a batch. It is 1 if the model takes one row, or if samples can be large.

        An input without a fixed size can be a whole photo, and so can a mask.
        """
        shapes = [one.shape for one in self.inputs.values()]
        return 1 if self.objects or any(shape[:1] == (1,) or None in shape[1:] for shape in shapes) else _FILES

    def _arrays_of(self, files: Sequence[Source], reader: Reader, ahead: int) -> Iterator[Values | None]:
        """Yield `Reader.arrays` of each file. Decoding is slower than most networks, so it uses all cores."""
        if len(files) > 1 and all(source.suffix in _DECODED for source in files):
            yield from map_ahead(reader.arrays, files, usable_cores(), ahead)
            return
        for source in files:
            values = reader.arrays(source)
            if values is not None and source.suffix not in _DECODED:
                values = self._checked(source.name, values, reader.conversion, reader.report)
            yield values

    def _of_file(self, source: Source, values: Values | None, reader: Reader) -> Iterator[AnswerBatch]:
        if values is not None:
            yield self.answer([(source.name, values)], reader.conversion, reader.report)
            return
        tables = reader.tables(source) if self._can_split else [reader.table(source)]
        yield from self.of_parts(tables, reader.conversion, reader.report)

    def _is_sample(self, values: Values) -> bool:
        """Whether the arrays have one row."""
        return _common_length({name: self._fitted(values, name) for name in values.arrays}) == 1

    def _of_samples(self, samples: list[Part], reader: Reader, *, has_names: bool) -> Iterator[AnswerBatch]:
        """Answer the collected files of one row each, if there are any, and clear the list `samples`."""
        if samples:
            batch = self.answer([self._stacked(samples)], reader.conversion, reader.report)
            yield replace(batch, files=[name for name, _ in samples]) if has_names or self.objects else batch
            samples.clear()

    def _side_by_side(self, files: Sequence[Sequence[Source]], readers: Sequence[Reader]) -> AnswerBatch:
        """Answer files that have different inputs."""
        parts = [[(one.name, reader.read(one)) for one in own] for own, reader in zip(files, readers, strict=True)]
        batch = self.answer([self._stacked(own) for own in parts], readers[0].conversion, readers[0].report)
        if not parts or len(parts[0]) == 1:
            return batch
        return replace(batch, files=[name for name, values in parts[0] for _ in range(self._length(values))])

    def _stacked(self, parts: Sequence[Part]) -> Part:
        """The rows of several files as one part."""
        if len(parts) == 1:
            return parts[0]
        first, last = parts[0][0], parts[-1][0]
        try:
            arrays = {
                name: np.concatenate([self._fitted(values, name) for _, values in parts]) for name in parts[0][1].arrays
            }
        except Refused:
            raise
        except (ValueError, KeyError) as error:
            raise Refused(f"the files from {first} to {last} don't have the same inputs and shapes") from error
        return f"{first} to {last}", Values(arrays)

    def _length(self, values: Values) -> int:
        return max((len(np.atleast_1d(self._fitted(values, name))) for name in values.arrays), default=0)

    def _note_batches(self, report: ReadingReport) -> None:
        if not self._rules:  # a certificate shows that batches don't change the answers
            report.notice("the rows ran in several batches: pass an array if the model must see all of them at once")

    def _usage(self) -> str:
        return f"{describe(self.inputs.values())} (--input NAME=FILE)"


def _place(parts: Sequence[Part], name: str, row: int, column: int) -> str:
    """Describe where a value of the input `name` comes from, for an error message."""
    file, values = next(part for part in parts if name in part[1].arrays)
    if values.table is None:
        return f"{file}, row {row + 1}, value {column + 1} of {name}"
    return values.table.where(row, values.columns[name][column])


def _gap(parts: Sequence[Part], feed: Mapping[str, np.ndarray], row: int) -> str | None:
    """The place of a row's first value that is missing or infinite."""
    for file, values in parts:
        if place := replace(values, arrays={name: feed[name] for name in values.arrays}).gap(row, file):
            return place
    return None


def _common_length(arrays: Mapping[str, np.ndarray]) -> int:
    """The number of rows that all arrays have; 0 if they differ."""
    counts = {array.shape[:1] for array in arrays.values()}
    return sum(counts.pop()) if len(counts) == 1 else 0


def _as_array(output: Any) -> np.ndarray:
    """A tensor, with texts in numpy's own type. A sequence, such as that of ZipMap, becomes an array of objects."""
    if not isinstance(output, np.ndarray):
        items = output if isinstance(output, list) else [output]
        return np.fromiter(items, object, len(items))
    if output.dtype != object:
        return output
    return np.array(output.tolist(), str).reshape(output.shape)  # `astype` takes far longer
