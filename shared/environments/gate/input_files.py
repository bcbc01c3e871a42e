"""Reads a user's input files in the types and shapes that the model expects."""

from __future__ import annotations

import math
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from admit import Refused

from polyshare.data import layout
from polyshare.data.files import sources
from polyshare.data.inputs import Reader, Values, takes_images
from polyshare.data.report import Report, listed

DTYPES = {
    "tensor(float)": "float32", "tensor(double)": "float64", "tensor(float16)": "float16", "tensor(int64)": "int64",
    "tensor(int32)": "int32", "tensor(int16)": "int16", "tensor(int8)": "int8", "tensor(uint64)": "uint64",
    "tensor(uint32)": "uint32", "tensor(uint16)": "uint16", "tensor(uint8)": "uint8", "tensor(bool)": "bool",
    "tensor(string)": "string",
}  # fmt: skip


class Part(NamedTuple):
    """The values in one file."""

    name: str
    rows: int
    values: Values


@dataclass
class Feed:
    """Arrays by input, and the files that they are from."""

    arrays: dict[str, np.ndarray] = field(default_factory=dict)
    files: list[list[Part]] = field(default_factory=list)  # for each --input

    def origins(self) -> dict[str, Any]:
        """The file and the line of each row, as far as they tell the rows apart."""
        files = self.files[0] if self.files else []
        found: dict[str, Any] = {}
        if len(files) > 1:
            found["file"] = [name for name, rows, _ in files for _ in range(rows)]
        if lines := [values.table.lines for _, _, values in files if values.table is not None]:
            found["line"] = np.concatenate(lines)
        return found

    def gap(self, row: int) -> str | None:
        """The place of a row's first value that is missing or infinite."""
        for files in self.files:
            at = row
            for name, rows, values in files:
                if 0 <= at < rows and (place := values.gap(at, name)):
                    return place
                at -= rows
        return None


def read(options: dict[str, Any], inputs: list[Any], report: Report) -> Feed:
    """Read the input files that the options of run.py list. Raises Refused or Unreadable."""
    wanted = {one.name: one for one in inputs}
    ranges = options["rules"].get("ranges", {})
    described = [
        {"name": one.name, "dtype": DTYPES.get(one.type, ""), "shape": one.shape, "range": ranges.get(one.name)}
        for one in inputs
    ]
    whole = Reader.of({**options["rules"], "inputs": described}, report, options["parameters"])
    feed = Feed()
    for file in options["inputs"]:
        name = file["name"]
        if name and name not in wanted:
            raise Refused(f"the model has no input {name!r}: {describe(inputs)}")
        reader = replace(whole, inputs=[one for one in described if name in ("", one["name"])])
        parts = [_read_part(source, reader, wanted) for source in _sources(Path(file["path"]), file["file"], reader)]
        for key in parts[0].values.arrays:
            if key in feed.arrays:
                raise Refused(f"input {key!r} is given twice")
            with sources.naming(file["file"]):
                feed.arrays[key] = _joined(parts, key)
        feed.files.append(parts)
    missing = [name for name in wanted if name not in feed.arrays]
    if missing:
        raise Refused(f"nothing is given for input {', '.join(missing)}: {describe(inputs)}")
    return feed


def describe(inputs: list[Any]) -> str:
    """A sentence that lists the model's inputs."""
    shown = (f"{i.name} {DTYPES.get(i.type, i.type)}[{', '.join(str(s or '?') for s in i.shape)}]" for i in inputs)
    return f"it takes {'; '.join(shown)} (--input NAME=FILE)"


def _sources(path: Path, name: str, reader: Reader) -> list[sources.Source]:
    """A file, or the files with data in a folder or an archive."""
    everything = sources.find(path, name)
    found = layout.chosen(everything, reader.options)
    if len(found) > 1 and not reader.options.files:
        images = [one for one in found if one.suffix in layout.IMAGES and takes_images(reader.inputs)]
        tables = {one for files in layout.tables(found, Report()).values() for one in files}
        found = images or [one for one in found if one in tables or one.suffix == ".npy"]
    if not found:
        raise Refused(f"{name} has no files that the model takes")
    if unused := sorted(one.name for one in set(everything) - set(found)):
        reader.report.add("unused", listed(unused))
    return found


def _read_part(source: sources.Source, reader: Reader, inputs: dict[str, Any]) -> Part:
    values = reader.read(source)
    arrays = {key: _shaped(array, inputs[key]) for key, array in values.arrays.items()}
    rows = max((len(np.atleast_1d(array)) for array in arrays.values()), default=0)
    return Part(source.name, rows, replace(values, arrays=arrays))


def _joined(parts: list[Part], name: str) -> np.ndarray:
    """The rows of an input from all files."""
    arrays = [part.values.arrays[name] for part in parts]
    return np.concatenate(arrays) if len(arrays) > 1 else arrays[0]


def _shaped(array: np.ndarray, one: Any) -> np.ndarray:
    """Convert an array to an input's type, and to its rank if the sizes are unambiguous."""
    dtype = DTYPES.get(one.type)
    if dtype is None:
        raise Refused(f"input {one.name!r} is a {one.type}: only tensors are supported")
    if array.dtype.kind not in ("OUS" if dtype == "string" else "fiub"):
        raise Refused(f"input {one.name!r} takes {dtype}, not {array.dtype}")
    array = array.astype(object) if dtype == "string" else _cast(array, dtype, one.name)
    inner = [size for size in one.shape[1:] if isinstance(size, int)]
    if array.ndim == len(one.shape) or len(inner) < len(one.shape) - 1:
        return array
    row = math.prod(inner)
    if array.ndim and (array.size == row or array.size == len(array) * row):
        return array.reshape(-1, *inner)
    raise Refused(f"input {one.name!r} takes rows of {inner}; an array of {list(array.shape)} was given")


def _cast(array: np.ndarray, dtype: str, name: str) -> np.ndarray:
    with np.errstate(all="ignore"):
        cast = array.astype(dtype, order="C")
    if np.dtype(dtype).kind in "iub" and not np.array_equal(cast.astype(array.dtype), array):
        raise Refused(f"input {name!r} takes {dtype}, but some of its numbers are not")
    return cast
