"""Reads files as the inputs of a model, by the rules that are stored with it."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any

import numpy as np

from polyshare.toolkit.data import encoding, examples, layout, sounds, text_inputs
from polyshare.toolkit.data.conversion import Conversion, Input, Values, only, width
from polyshare.toolkit.data.decisions import Decisions
from polyshare.toolkit.data.files import charsets, formats, parts, records
from polyshare.toolkit.data.files.header import Expected
from polyshare.toolkit.data.files.sources import Source, naming
from polyshare.toolkit.data.image_plan import ImagePlan, Step, takes_images
from polyshare.toolkit.data.options import LAYOUT, Options, check_missing
from polyshare.toolkit.data.report import ReadingReport, Unreadable, listed
from polyshare.toolkit.data.rules import Rules, SoundRules
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.windows import WindowRule


class RulesWithInputs(Rules):
    """A model's rules with its inputs, as in signature.json."""

    inputs: Sequence[Input]


_OTHER_IMAGES = (".bmp", ".gif", ".heic", ".pgm", ".ppm", ".tif", ".tiff", ".webp")


@dataclass(frozen=True)
class Reader:
    """Loads files as the inputs of one model. All methods raise Unreadable."""

    inputs: Sequence[Input]
    encoding: encoding.Encoding
    columns: Sequence[str]  # of the training data
    had_header: bool
    target: str | None
    options: Options
    report: ReadingReport
    labelled: bool = False  # whether a further last column is the target
    texts: Mapping[str, Sequence[text_inputs.Rule]] = field(default_factory=dict)  # for each column of an input
    targets: Sequence[str] = ()  # instead of `target`, if the model has several
    needs_values: bool = False  # whether the model refuses a row of only missing values
    image: Sequence[Step] = ()
    window: WindowRule | None = None
    sound: SoundRules | None = None
    refuses_sounds: bool = False  # whether the training has turned sounds into other values, such as spectrograms

    @classmethod
    def of(
        cls, signature: RulesWithInputs, report: ReadingReport, parameters: Mapping[str, str] = {}, *, own: bool = False
    ) -> Reader:
        """The loader for a model's rules, with the user's `parameters`.

        `own` says that the files are the model's training data. Only then do the training's parameters for the layout,
        the character set and the decimal mark apply.
        """
        check_missing(parameters)
        reading = signature.get("reading") or {}
        stored = reading.get("parameters", {})
        kept = {name: value for name, value in stored.items() if own or name not in (*LAYOUT, "charset", "decimal")}
        options = replace(Options.of({**kept, **parameters}), trained=Decisions.of(reading))
        target = None if signature.get("target") is None else str(signature["target"])
        features = signature.get("encoding") or []
        is_numbered = all(map(str.isdecimal, [*encoding.columns_of(features), target or "0"]))
        had_header = reading.get("header", not is_numbered)
        columns, texts = reading.get("columns", []), signature.get("texts") or {}
        reader = cls(signature["inputs"], features, columns, had_header, target, options, report, texts=texts)
        unfilled = [each for each in features if encoding.kind_of(each) == "numbers" and "missing" not in each]
        needs_values = bool(signature.get("refuses_nan") and (unfilled or not features))
        needs_values |= bool(signature.get("needed"))
        targets = signature.get("targets") or ()
        window = WindowRule.of(signature, options)
        needs_values |= not (window.takes_missing if window else options.empty_rows)
        image = signature.get("image") or ()
        checked = signature.get("preprocessing")
        reader = replace(
            reader, sound=signature.get("sound"), refuses_sounds=bool(checked and checked.get("refuses_sounds"))
        )
        return replace(reader, targets=targets, needs_values=needs_values, image=image, window=window)

    @cached_property
    def conversion(self) -> Conversion:
        return Conversion(
            self.inputs,
            self.encoding,
            self.columns,
            self.target,
            self.targets,
            self.texts,
            self.options,
            self.labelled,
            self.window,
        )

    @property
    def takes_sounds(self) -> bool:
        return sounds.can_take(self.inputs) and not self.encoding

    def read(self, source: Source, most: int | None = None) -> Values:
        """The values in a file; of a table at most `most` rows."""
        return self.arrays(source) or self.conversion.whole(self.table(source, most), self.report)

    def arrays(self, source: Source) -> Values | None:
        """The values in a file of arrays, of an image or of a sound; None if the file is a table."""
        if source.suffix in layout.IMAGES:
            return self._image(source)
        if source.suffix in _OTHER_IMAGES:
            raise Unreadable(f"{source.name} is no JPEG or PNG image: convert it to PNG")
        if source.suffix in sounds.SUFFIXES:
            return Values(self._sound(source))
        if source.suffix in layout.ARRAYS:
            return Values(self._named(source, formats.arrays(source)))
        if source.suffix == ".json" and (arrays := self._json(source)) is not None:
            return Values(self._named(source, arrays))
        return None

    def table(self, source: Source, most: int | None = None, *, partial: bool = False) -> Table:
        table = formats.read(source, self.options, self.report, self.expected(), most=most, partial=partial)
        return examples.without_answers(table) if self.labelled else table

    def tables(self, source: Source) -> Iterable[Table]:
        """The table in a file. A long one comes in parts, if its format allows that."""
        return parts.read(source, self.options, self.report, self.expected())

    def expected(self) -> Expected:
        """The hints for finding the header of a table."""
        names = (
            encoding.columns_of(self.encoding) or self.conversion.text_columns() or [one["name"] for one in self.inputs]
        )
        takes_one_text = [one["dtype"] for one in self.inputs] == ["string"] and width(self.inputs[0]) == 1
        if self.encoding:
            return Expected(
                names=names if self.had_header else (),
                categories={one["equals"] for one in self.encoding if "equals" in one},
                bare=not self.had_header,
                below_header=self.options.trained.below_header,
                units=self._units,
                positions=() if self.had_header else names,
                texts=takes_one_text,
                every_row=not self.labelled,
                needs_values=self.needs_values,
            )
        takes_numbers = all(one["dtype"] != "string" for one in self.inputs)
        return Expected(
            names=names,
            bare=not self.labelled,
            categories={text for one in self.inputs for known in one.get("known") or () for text in known},
            below_header=self.options.trained.below_header,
            numbers=takes_numbers,
            texts=takes_one_text,
            every_row=not self.labelled,
            needs_values=self.needs_values,
        )

    @cached_property
    def _units(self) -> dict[str, str]:
        found = encoding.units_of(self.encoding, self.options)
        if self.target and self.options.trained.target_unit:
            found[self.target] = self.options.trained.target_unit
        return found

    def _json(self, source: Source) -> dict[str, np.ndarray] | None:
        """The arrays in a JSON document; None if it is a table."""
        text = charsets.utf8(source.name, source.read(), self.options.charset)
        with naming(source.name):
            if records.has_lines(text):
                return None
            value = records.parse(source.name, bytes(text))
            if isinstance(value, dict):
                return self._json_inputs(value)
            if isinstance(value, list) and value and isinstance(value[0], dict):
                if not all(isinstance(row, dict) and row.keys() == value[0].keys() for row in value):
                    return None
                return self._json_inputs({name: [row[name] for row in value] for name in value[0]})
            array = np.array(value)
            if array.dtype == object:
                array = array.astype(str).astype(np.float64)
            return {"X": array}

    def _json_inputs(self, fields: dict[str, Any]) -> dict[str, np.ndarray] | None:
        """The fields of a JSON object as arrays; None if they are the columns of a table, and not inputs."""
        are_inputs = fields.keys() <= {one["name"] for one in self.inputs}
        if not (are_inputs or len(fields) == len(self.inputs) == 1):
            return None
        arrays = {name: np.array(values) for name, values in fields.items()}
        is_only_column = len(encoding.columns_of(self.encoding)) == 1 and self.inputs[0]["name"] not in fields
        has_text_rules = any(self.texts.values()) and all(array.ndim == 1 for array in arrays.values())
        if (
            is_only_column
            or (has_text_rules and self._are_columns(fields))
            or any(array.dtype == object for array in arrays.values())
        ):
            return None
        return arrays

    def _are_columns(self, fields: Iterable[str]) -> bool:
        """Whether each field has one value of each row, and not the values of one row."""
        return set(fields) <= {
            *self.conversion.text_columns(),
            *(one["name"] for one in self.inputs if width(one) == 1),
        }

    def _named(self, source: Source, arrays: dict[str, np.ndarray]) -> dict[str, np.ndarray]:
        names = [one["name"] for one in self.inputs]
        answers = examples.answer_names(arrays) if len(arrays) > 1 else []
        arrays = {name: array for name, array in arrays.items() if name not in answers}
        if arrays.keys() <= set(names) or arrays.keys() >= set(names):
            return {name: arrays[name] for name in names if name in arrays}
        if len(arrays) > 1 and "X" not in arrays:
            raise Unreadable(f"{source.name} has {listed(arrays)}, where the inputs are {listed(names)}")
        x = arrays.get("X", next(iter(arrays.values())))
        if self.labelled and len(names) > 1 and x.shape[1:] == (len(names),):
            return {name: x[:, [at]] for at, name in enumerate(names)}
        return {only(self.inputs, source.name)["name"]: x}

    def _sound(self, source: Source) -> dict[str, np.ndarray]:
        one = only(self.inputs, source.name)
        if not self.takes_sounds:
            raise Unreadable(f"{source.name} is a sound, but the model takes rows of {one['shape'][1:]}")
        if self.refuses_sounds:
            raise Unreadable(
                f"{source.name} is a sound, but the training has turned its sounds into other values. Pass such values "
                "as an array, or compute them inside the model and train again"
            )
        return {one["name"]: sounds.as_input(source, one, self.sound)}

    @cached_property
    def image_plan(self) -> ImagePlan | None:
        """None unless the model takes images, and their preparation is known."""
        return ImagePlan.of(self.inputs[0], self.image) if takes_images(self.inputs) else None

    def _image(self, source: Source) -> Values:
        from polyshare.toolkit.data import image_steps  # late: only the models of images need Pillow

        one = only(self.inputs, source.name)
        if not takes_images(self.inputs):
            raise Unreadable(f"{source.name} is an image, but the model takes rows of {one['shape'][1:]}")
        if self.image_plan is None:
            raise Unreadable(
                f"{source.name} is an image, but the range of the model's pixels is unknown. Translate it with a "
                f'--signature such as {{"inputs": [{{"name": "{one["name"]}", "range": [0, 1]}}]}}, or state the steps '
                'in "image" (docs/reference/descriptions.md)'
            )
        pixels, frame = image_steps.read(source, self.image_plan)
        is_rounded = "int" in one["dtype"] and pixels.dtype.kind == "f"
        return Values({one["name"]: (np.rint(pixels) if is_rounded else pixels)[np.newaxis]}, frame=frame)


def first_nan(arrays: Iterable[np.ndarray]) -> int | None:
    """The first row in which an array has NaN."""
    first = None
    for array in arrays:
        if array.dtype.kind == "f" and (at := np.isnan(array).tobytes().find(True)) >= 0:
            row = at // math.prod(array.shape[1:])
            first = row if first is None else min(first, row)
    return first
