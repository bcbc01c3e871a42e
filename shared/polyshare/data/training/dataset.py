"""A dataset as the rows and labels of a training, with the report of how it was read."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa

from polyshare.data import layout
from polyshare.data.encoding import Encoding
from polyshare.data.files import sources
from polyshare.data.options import Options
from polyshare.data.report import Report, Unreadable, counted, listed
from polyshare.data.training import inference, samples, target
from polyshare.data.training.inference import joined
from polyshare.data.training.tables import Tables

SPLITS = ("train", "validation", "test")


@dataclass(frozen=True)
class Rows:
    """`x` is float64 (rows, features), or for images uint8 (rows, 3, size, size)."""

    x: np.ndarray
    y: np.ndarray


@dataclass(frozen=True)
class Encoded:
    """The rows of each split, and the part of signature.json that says how to read further rows."""

    train: Rows
    validation: Rows | None
    test: Rows | None
    rules: dict[str, Any]


class Dataset:
    """The data in the folders train, validation and test of `channels`. Raises Unreadable.

    `parameters` are those of `Options`; `images` says whether the trainer takes images.
    """

    def __init__(self, channels: Path, parameters: Mapping[str, str], *, images: bool = False) -> None:
        self._parameters = dict(parameters)
        self.report = report = Report()
        options = Options.of(parameters)
        folders = [split for split in SPLITS if (channels / split).is_dir()]
        everything = [one for split in folders for one in sources.find(channels / split, split.removeprefix("train"))]
        chosen = layout.chosen(everything, options)
        single = samples.find(chosen, options, images=images)
        self.has_images = any(files[0].suffix in layout.IMAGES for files in single.values())
        taken = {one for files in single.values() for one in files}
        rest = [one for one in chosen if one not in taken and not self.has_images]
        if single or any(one.suffix == ".npz" for one in rest):
            rest = [one for one in rest if one.suffix in (".csv", ".npz")]
        splits = layout.tables(rest, report, stated=bool(options.files))
        self._x: dict[str, list[np.ndarray]] = {split: [] for split in SPLITS}
        self._y: dict[str, list[np.ndarray]] = {split: [] for split in SPLITS}
        self._files: dict[str, list[str]] = {split: [] for split in SPLITS}
        for split in SPLITS:
            arrays = [one for one in splits.get(split, []) if one.suffix == ".npz"]
            splits[split] = [one for one in splits.get(split, []) if one.suffix != ".npz"]
            for source, x, y in samples.read([*arrays, *single.get(split, [])], options, report):
                self._x[split].append(x)
                self._y[split].append(y)
                self._files[split].append(source.name)
        self._tables = Tables(splits, everything, options, report) if splits["train"] else None
        if self._tables is not None:
            for split, tables in self._tables.tables.items():
                self._y[split] += self._tables.labels[split]
                self._files[split] += [table.file for table in tables]
        if not self._y["train"]:
            raise Unreadable(
                f"there are no training data among {listed(one.name for one in chosen) or 'the inputs'}. The trainers "
                f"read {layout.FORMATS}; and folders <class>/<file> of .npy, .csv or, with uv:torch, JPEG and PNG. "
                "Name a table of another suffix with --param files=NAME, or use your own trainer (--source)"
            )
        self._origin = "the folder of each file" if single else "y"
        self._labels = joined([labels for split in SPLITS for labels in self._y[split]])
        if any(self._x.values()):  # folders can be named by numbers
            with suppress(ValueError):
                self._labels = self._labels.astype(np.float64)
        self._ends = np.cumsum([sum(map(len, self._y[split])) for split in SPLITS])
        self.has_classes = self.has_images or target.has_classes(self._labels[: self._ends[0]])
        self._report_files([one.name for one in everything])

    def encode(self, *, classifies: bool, fill: bool, like: Encoding | None = None) -> Encoded:
        """Make the rows, once. `fill` replaces missing numbers by the column's median; `like` is an encoding to use."""
        rules = self._encode_tables(fill=fill, like=like)
        pa.default_memory_pool().release_unused()
        shapes = sorted({x.shape[1:] for parts in self._x.values() for x in parts})
        if len(shapes) > 1:
            raise Unreadable(
                f"the files have different numbers of features: {listed(shape[0] for shape in shapes)}. If they are "
                "tables and not one sample each, use --param target=COLUMN"
            )
        if not rules:
            self.report.add(
                "features", " × ".join(map(str, shapes[0])) + (" pixels" if self.has_images else " numbers")
            )
        labels = np.split(target.typed(self._labels, classifies=classifies), self._ends[:-1])
        rows = {split: Rows(joined(self._x.pop(split)), y) for split, y in zip(SPLITS, labels, strict=True) if len(y)}
        classes = np.unique(rows["train"].y) if classifies else None
        task = "regression" if classes is None else f"classification with {len(classes):,} classes"
        self.report.add("rows", ", ".join(f"{len(one.y):,} {split}" for split, one in rows.items()))
        self.report.add("target", f"{self._origin}; {task}")
        if classes is not None and len(classes) < 2:
            raise Unreadable(
                f"all rows have the same label in {self._origin}: a classifier needs two or more (--param target=…)"
            )
        if classes is not None and classes.dtype.kind == "i" and len(classes) > 10:
            self.report.notice("each whole number is a class. For a quantity, choose a regressor (--param estimator=…)")
        for split in [split for split in rows if split != "train"]:
            self._compare(split, rows[split], rows["train"], classes)
        return Encoded(rows["train"], rows.get("validation"), rows.get("test"), rules)

    def _encode_tables(self, *, fill: bool, like: Encoding | None) -> dict[str, Any]:
        tables, self._tables = self._tables, None  # the cells take more memory than X
        if tables is None:
            return {}
        used, rows = tables.encode(fill=fill, like=like)
        for split, x in rows.items():
            self._x[split].append(x)
        self._origin = f"{tables.target.name!r}, {tables.reason}"
        self.report.add("features", inference.describe(used))
        reading = {
            "columns": tables.columns,
            "header": tables.has_header,
            "parameters": self._parameters,
            "decimal": tables.decimal,
        }
        return {"encoding": used, "target": tables.target.name, "reading": reading}

    def _report_files(self, names: list[str]) -> None:
        shown = (f"{split}: {listed(files, 4)}" for split, files in self._files.items() if files)
        self.report.add("files", "; ".join(shown))
        explained = [text for topic, text in self.report.lines if topic == "unused"]
        used = {name for files in self._files.values() for name in files}
        unused = [name for name in names if name not in used and not any(t.startswith(f"{name} ") for t in explained)]
        if unused:
            self.report.add("unused", listed(unused))

    def _compare(self, split: str, rows: Rows, training: Rows, classes: np.ndarray | None) -> None:
        """Find what makes the score on these rows misleading."""
        if classes is not None and len(unknown := rows.y[~np.isin(rows.y, classes)]):
            problem = (
                f"{counted(len(unknown), f'{split} row')} of {len(rows.y):,} with a label that no training row has"
            )
            if len(unknown) > max(1, len(rows.y) / 10):
                raise Unreadable(
                    f"{listed(self._files[split], 3)}: {problem}, such as {unknown[0].item()!r}; the classes are "
                    f"{listed(map(repr, classes.tolist()))}. Correct the labels, or train without this file"
                )
            self.report.warn(f"{problem}: counted as wrong")
        if same := int(np.isin(_fingerprints(rows.x), _fingerprints(training.x)).sum()):
            self.report.warn(
                f"{same:,} of {counted(len(rows.y), f'{split} row')} are also training rows: the score may be too high"
            )


def _fingerprints(x: np.ndarray) -> np.ndarray:
    return np.fromiter((hash(row.tobytes()) for row in x), np.int64, len(x))
