"""Loads a dataset as the rows and labels of a built-in trainer, and reports how it was read."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa

from polyshare.toolkit.data import encoding, layout, repeats
from polyshare.toolkit.data.cells.prose import SparseWeights
from polyshare.toolkit.data.encoding import Encoding
from polyshare.toolkit.data.files import sources
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.options import TRAINING, Options, check_missing
from polyshare.toolkit.data.public_reading import public_reading
from polyshare.toolkit.data.report import ReadingReport, Topic, Unreadable, counted, listed
from polyshare.toolkit.data.rules import ReadingRules
from polyshare.toolkit.data.training import codes, inference, pitfalls, samples, series, splitting, target
from polyshare.toolkit.data.training.folds import Split
from polyshare.toolkit.data.training.inference import joined
from polyshare.toolkit.data.training.rows import Encoded, Rows, fingerprints, with_words
from polyshare.toolkit.data.training.tables import Features, Tables

SPLITS = ("train", "validation", "test")
_MANY_CLASSES = 10  # more whole numbers than this may be a quantity
_MAX_UNKNOWN_LABELS = 0.1  # the share of validation or test rows whose label no training row has


@dataclass
class _Parts:
    """The files of one split, and the pieces of its X and y in the same order."""

    files: list[str] = field(default_factory=list)
    x: list[np.ndarray] = field(default_factory=list)
    y: list[np.ndarray] = field(default_factory=list)

    @property
    def rows(self) -> int:
        return sum(map(len, self.y))


class Dataset:
    """The data in the folders train, validation and test of `channels`. Raises Unreadable.

    `parameters` are those of `Options`; `images` says whether the trainer takes images. `base` is the
    `reading` of a model whose training is continued.

    Reading has two steps. The constructor reads the files and their labels, so that the trainer can choose its model by
    `has_classes`. `encode` then makes the features, checks the splits against each other, and chooses the validation.
    """

    def __init__(
        self, channels: Path, parameters: Mapping[str, str], *, images: bool = False, base: ReadingRules | None = None
    ) -> None:
        self._parameters = {name: text for name, text in parameters.items() if name not in TRAINING}
        self.report = ReadingReport()
        self._parts = {split: _Parts() for split in SPLITS}
        self._options = options = Options.of(parameters)
        check_missing(parameters)
        everything = _files_in(channels)
        chosen = layout.chosen(everything, options)

        sample_files = samples.find(chosen, options, images=images)
        self.has_images = any(files[0].suffix in layout.IMAGES for files in sample_files.values())
        other_files = [] if self.has_images else _beside_samples(chosen, sample_files)
        splits = layout.find_tables(other_files, self.report, stated=bool(options.files))
        layout.check_training(sample_files.get("train", []), options, are_samples=True)
        layout.check_training(splits.get("train", []), options)
        array_files, table_files = _arrays_and_tables(splits)
        for split in SPLITS:
            self._add_arrays(split, [*array_files[split], *sample_files.get(split, [])], options)
        self._tables: Tables | None = None
        if table_files["train"]:
            self._tables = Tables(table_files, everything, options, self.report, base or {})
            self._add_labels(self._tables)
        if not self._parts["train"].y:
            raise _no_training_data(chosen)

        self._label_origin = "the folder of each file" if sample_files else "y"
        self._labels = self._all_labels()
        self.has_classes = self._has_classes(self._labels[: self._parts["train"].rows])
        self._report_files([one.name for one in everything])

    def encode(self, *, classifies: bool, fill: bool, like: Encoding | None = None, sparse: bool = False) -> Encoded:
        """Make the rows; call it only once. `fill` replaces missing numbers by the column's median.

        `like` is the encoding of a base model, which is used instead of an inferred one. With `sparse`, an X with words
        is a matrix of SciPy.
        """
        tables, self._tables = self._tables, None  # the cells take more memory than X
        features = tables.encode(fill=fill, like=like, sparse=sparse) if tables else Features([], {}, {})
        rules = self._add_tables(tables, features) if tables else {}
        shape = self._row_shape()
        if not rules:
            unit = "pixels" if self.has_images else "numbers"
            self.report.add(Topic.FEATURES, f"{' × '.join(map(str, shape))} {unit}")
        rows = self._take_rows(classifies=classifies)
        self.report.add(Topic.ROWS, ", ".join(f"{len(one.y):,} {split}" for split, one in rows.items()))
        self._check_splits(rows, features.words, classifies=classifies)
        split = self._examine(tables, features.encoding, rows["train"], classifies=classifies)
        ordered = self._series(tables, features.encoding, rows, split)
        if ordered.recorded:
            rules["series"] = ordered.recorded
        if tables:
            named = [*self._options.drop, *encoding.columns_of(features.encoding)]
            rules["reading"] = public_reading(rules, named)
        del tables
        pa.default_memory_pool().release_unused()
        for name, words in features.words.items():
            rows[name] = with_words(rows[name], words, len(features.encoding), sparse=sparse)
        splits = rows["train"], rows.get("validation"), rows.get("test")
        return Encoded(*splits, rules, classifies, split, self.report, ordered.previous)

    def check_model(self, name: str, *, classifies: bool) -> None:
        """Raises Unreadable if a model that only classifies, or only regresses, contradicts the target or the task."""
        if classifies and not self.has_classes:
            raise Unreadable(
                f"{name} is a classifier, but the target is a quantity. Choose a regressor such as ridge or "
                "random_forest, or use --param task=classification if each number is a class"
            )
        if not classifies and self._options.task == "classification":
            raise Unreadable(f"{name} is a regressor, but the parameter task says classification")

    def _has_classes(self, labels: np.ndarray) -> bool:
        if self._options.task:
            return self._options.task == "classification"
        if self._tables and self._tables.target.unit:
            return False
        if self.has_images or target.has_classes(labels):
            return True
        return self._tables is None and target.are_class_numbers(labels)

    def _add_arrays(self, split: str, files: Sequence[Source], options: Options) -> None:
        parts = self._parts[split]
        for source, x, y in samples.read(files, options, self.report):
            parts.files.append(source.name)
            parts.x.append(x)
            parts.y.append(y)

    def _add_labels(self, tables: Tables) -> None:
        """Add the files and labels of the tables. Their X follows in `_add_tables`."""
        for split, found in tables.tables.items():
            self._parts[split].files += [table.file for table in found]
            self._parts[split].y += tables.labels[split]

    def _all_labels(self) -> np.ndarray:
        """The labels of all splits in one array, so that they get the same type."""
        labels = joined([y for parts in self._parts.values() for y in parts.y])
        if any(parts.x for parts in self._parts.values()):  # the folders of samples can be named by numbers
            with suppress(ValueError):
                return labels.astype(np.float64)
        return labels

    def _report_files(self, names: list[str]) -> None:
        shown = (f"{split}: {listed(parts.files, 4)}" for split, parts in self._parts.items() if parts.files)
        self.report.add(Topic.FILES, "; ".join(shown))
        explained = self.report.texts(Topic.UNUSED)
        used = {name for parts in self._parts.values() for name in parts.files}
        unused = [name for name in names if name not in used and not any(t.startswith(f"{name} ") for t in explained)]
        if unused:
            self.report.add(Topic.UNUSED, listed(unused))

    def _add_tables(self, tables: Tables, features: Features) -> dict[str, Any]:
        """Add the X of the tables, and return the rules for reading further rows."""
        if features.words and any(parts.x for parts in self._parts.values()):
            raise Unreadable("tables with free text can't be mixed with arrays: choose with --param files=PATTERN")
        for split, x in features.x.items():
            self._parts[split].x.append(x)
        self._label_origin = f"{tables.target.name!r}, {tables.reason}"
        self.report.add(Topic.FEATURES, inference.describe(features.encoding))
        reading = {
            "columns": tables.columns,
            "header": tables.has_header,
            "parameters": self._parameters,
            **tables.spellings,
            "layout": layout.REVISION,
        }
        return {"encoding": features.encoding, "target": tables.target.name, "reading": reading}

    def _row_shape(self) -> tuple[int, ...]:
        """The shape of one row of X, which must be the same in all files."""
        shapes: list[tuple[int, ...]] = sorted({x.shape[1:] for parts in self._parts.values() for x in parts.x})
        if len(shapes) > 1:
            raise Unreadable(
                f"the files have different numbers of features: {listed(shape[0] for shape in shapes)}. If they are "
                "tables and not one sample each, use --param target=COLUMN"
            )
        return shapes[0]

    def _take_rows(self, *, classifies: bool) -> dict[str, Rows]:
        """Join the pieces of each split that has rows."""
        labels = target.typed(self._labels, classifies=classifies)
        rows, start = {}, 0
        for split, parts in self._parts.items():
            if parts.rows:
                rows[split] = Rows(joined(parts.x), labels[start : start + parts.rows])
                start += parts.rows
                parts.x.clear()  # so that X is not in memory twice
        return rows

    def _check_splits(self, rows: dict[str, Rows], words: dict[str, SparseWeights], *, classifies: bool) -> None:
        classes = np.unique(rows["train"].y) if classifies else None
        self._check_task(classes)
        for split in SPLITS[1:]:
            if split not in rows:
                continue
            if classes is not None:
                self._check_labels(split, rows[split], classes)
            own, trained = (fingerprints(rows[name].x, words.get(name)) for name in (split, "train"))
            if same := repeats.among(own, trained):
                self.report.optimistic.add(split)
                self.report.warn_publicly(
                    f"{same:,} of {counted(len(own), f'{split} row')} are also training rows: the score may be too high"
                )

    def _examine(self, tables: Tables | None, used: Encoding, training: Rows, *, classifies: bool) -> Split:
        """Choose the validation, and warn of what would make its score misleading."""
        x, y = training.x, training.y
        if tables is None or sum(map(len, tables.tables["train"])) != len(y):
            return splitting.without_table(self._options, len(y))
        split = tables.chooser.choose(used, x, y, classifies=classifies)
        numbers = pitfalls.number_columns(used, x)
        if y.dtype.kind != "U":
            numbers[tables.target.name] = y
        with_units = [feature["column"] for feature in used if feature.get("unit")]
        if tables.target.unit and tables.target.name in numbers:
            with_units.append(tables.target.name)
        codes.check(tables.tables["train"], numbers, with_units, tables.options, self.report)
        time = split.time.column if split.time else None
        pitfalls.check_giveaways(used, x, y, self.report, classifies=classifies, time=time)
        return split

    def _series(
        self, tables: Tables | None, used: Encoding, rows: dict[str, Rows], split: Split
    ) -> series.TrainingSeries:
        """Order the rows in time.

        A split that has arrays beside its tables is skipped, because arrays have no times.
        """
        if tables is None or split.time is None:
            return series.of_positions(split)
        timed = {name: found for name, found in tables.tables.items() if sum(map(len, found)) == len(rows[name].y)}
        return series.of_tables(timed, tables.target.name, rows["train"].y, split, used, tables.options, self.report)

    def _check_task(self, classes: np.ndarray | None) -> None:
        """Report the target and the task, and refuse a classification with one class."""
        if classes is None:
            self.report.add(Topic.TARGET, f"{self._label_origin}; regression")
            return
        self.report.add(Topic.TARGET, f"{self._label_origin}; classification with {len(classes):,} classes")
        if len(classes) < 2:
            raise Unreadable(
                f"all rows have the same label in {self._label_origin}: "
                "a classifier needs two or more (--param target=…)"
            )
        if classes.dtype.kind == "i" and len(classes) > _MANY_CLASSES:
            self.report.notice("each whole number is a class. For a quantity, use --param task=regression")

    def _check_labels(self, split: str, rows: Rows, classes: np.ndarray) -> None:
        """Warn of a few labels that no training row has, and refuse many."""
        unknown = rows.y[~np.isin(rows.y, classes)]
        if not len(unknown):
            return
        problem = f"{counted(len(unknown), f'{split} row')} of {len(rows.y):,} with a label that no training row has"
        if len(unknown) > 1 and len(unknown) / len(rows.y) > _MAX_UNKNOWN_LABELS:
            raise Unreadable(
                f"{listed(self._parts[split].files, 3)}: {problem}, such as {unknown[0].item()!r}; the classes are "
                f"{listed(map(repr, classes.tolist()))}. Correct the labels, or train without this file"
            )
        self.report.warn_publicly(f"{problem}: counted as wrong")


def _files_in(channels: Path) -> list[Source]:
    """The files of all channels. Their names start with the channel's name, except in the channel train."""
    found = []
    for split in SPLITS:
        if (channels / split).is_dir():
            prefix = "" if split == "train" else split
            found += sources.find_sources(channels / split, prefix)
    return found


def _beside_samples(files: Sequence[Source], sample_files: layout.Splits) -> list[Source]:
    """The files that are not samples. Beside samples or arrays, only CSV and .npz files count as data."""
    taken = {one for found in sample_files.values() for one in found}
    rest = [one for one in files if one not in taken]
    if sample_files or any(one.suffix == ".npz" for one in rest):
        return [one for one in rest if one.suffix in (".csv", ".npz")]
    return rest


def _arrays_and_tables(splits: layout.Splits) -> tuple[layout.Splits, layout.Splits]:
    """Separate the .npz files from the tables. Both results have every split."""
    arrays: layout.Splits = {}
    tables: layout.Splits = {}
    for split in dict.fromkeys([*splits, *SPLITS]):  # the tables are read, and reported, in the order of `splits`
        files = splits.get(split, [])
        arrays[split] = [one for one in files if one.suffix == ".npz"]
        tables[split] = [one for one in files if one.suffix != ".npz"]
    return arrays, tables


def _no_training_data(files: Sequence[Source]) -> Unreadable:
    return Unreadable(
        f"there are no training data among {listed(one.name for one in files) or 'the inputs'}. The trainers "
        f"read {layout.FORMATS}; and folders <class>/<file> of .npy, .csv or, with uv:torch, JPEG and PNG. "
        "Name a table of another suffix with --param files=NAME, or use your own trainer (--source)"
    )
