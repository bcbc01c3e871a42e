"""A model's outputs as a CSV file, with one line for each row of its input."""

from __future__ import annotations

import csv
import math
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import numpy as np
from admit import Refused

MAX_COLUMNS = 16_384  # as in spreadsheets


def write(path: Path, outputs: dict[str, np.ndarray], origins: dict[str, Any], classes: Sequence[Any]) -> None:
    """`origins` are the first columns: the line or file of each row. Raises Refused if the outputs are no table."""
    counts = {array.shape[:1] for array in outputs.values()}
    width = sum(math.prod(array.shape[1:]) for array in outputs.values())
    if len(counts) > 1 or () in counts or width > MAX_COLUMNS:
        shapes = ", ".join(f"{name} {list(array.shape)}" for name, array in outputs.items())
        raise Refused(f"the outputs don't fit in a table ({shapes}): use --output FILE.npz")
    columns = [(name, np.asarray(values)) for name, values in origins.items() if (len(values),) in counts]
    for name, array in sorted(outputs.items(), key=lambda item: item[0] != "label"):
        columns += _columns(name, array, classes)
    with path.open("w", newline="", encoding="utf-8") as file:
        writer = csv.writer(file)
        writer.writerow(_text(name) for name, _ in columns)
        writer.writerows(zip(*(_cells(one) for _, one in columns), strict=True))


def _columns(name: str, output: np.ndarray, classes: Sequence[Any]) -> list[tuple[str, np.ndarray]]:
    """The columns of an output with their headers. Several columns are named by class, or else numbered."""
    flat = output.reshape(len(output), math.prod(output.shape[1:])).T
    if len(flat) == 1:
        return [(name, flat[0])]
    ends = classes if len(classes) == len(flat) else range(len(flat))
    return [(f"{name}_{end}", one) for end, one in zip(ends, flat, strict=True)]


def _cells(column: np.ndarray) -> Iterator[str]:
    if column.dtype.kind == "U":
        return map(_text, column)
    return map(str, column)


def _text(text: str) -> str:
    """The text, escaped so that a spreadsheet doesn't take it for a formula."""
    is_formula = re.match(r"\s*[-+=@]", text) and not re.fullmatch(r"[-+][\d.]*", text)
    return f"'{text}" if is_formula else str(text)
