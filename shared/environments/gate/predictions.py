"""A model's outputs as a CSV file, with one line for each row of its input."""

from __future__ import annotations

import csv
import math
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np
from admit import Refused

MAX_COLUMNS = 16_384  # as in spreadsheets


def write(path: Path, outputs: dict[str, np.ndarray], origins: dict[str, Any], classes: Sequence[Any]) -> None:
    """`origins` are the first columns: the line or file of each row. Raises Refused if the outputs are no table."""
    counts = {array.shape[:1] for array in outputs.values()}
    if len(counts) > 1 or () in counts or sum(math.prod(one.shape[1:]) for one in outputs.values()) > MAX_COLUMNS:
        shapes = ", ".join(f"{name} {list(array.shape)}" for name, array in outputs.items())
        raise Refused(f"the outputs don't fit in a table ({shapes}): use --output FILE.npz")
    columns = [(name, np.asarray(values)) for name, values in origins.items() if (len(values),) in counts]
    for name, array in sorted(outputs.items(), key=lambda item: item[0] != "label"):
        flat = array.reshape(len(array), math.prod(array.shape[1:])).T
        ends = classes if len(classes) == len(flat) else range(len(flat))
        columns += [(f"{name}_{end}" if len(flat) > 1 else name, one) for end, one in zip(ends, flat, strict=True)]
    with path.open("w", newline="", encoding="utf-8") as file:
        writer = csv.writer(file)
        writer.writerow(_text(name) for name, _ in columns)
        writer.writerows(zip(*(map(_text if one.dtype.kind == "U" else str, one) for _, one in columns), strict=True))


def _text(text: str) -> str:
    """Text that a spreadsheet doesn't take for a formula."""
    return f"'{text}" if re.match(r"\s*[-+=@]", text) and not re.fullmatch(r"[-+][\d.]*", text) else str(text)
