"""Adds the names of CatBoost's categories to a model's description, after its training.

CatBoost's own file has only their hashes, and a translation to ONNX needs the names.
"""

from __future__ import annotations

import json
import os
from collections import Counter
from pathlib import Path

from polyshare.toolkit.observer.check.outcome import CheckOutcome
from polyshare.toolkit.observer.notes import SavedModel

ALL_NAMES = "polyshare-categories.json"  # in the working folder, which only the readers of the data get
_COMMON_ROWS = 10
_MAX_RARE = 10  # categories of a column that may have fewer than _COMMON_ROWS rows
_MAX_RARE_SHARE = 0.1  # of the column's rows that may be in such categories


def add(outcome: CheckOutcome, model: SavedModel) -> None:
    """List the categories of each column in the description, unless they are so rare that they may identify rows.

    The complete description then goes to the file ALL_NAMES, so that the owner can choose to publish it.
    """
    (sample,) = model.received.training
    names = sample.names or map(str, range(sample.width))
    columns = outcome.signature.setdefault("columns", [{"name": name, "dtype": "float64"} for name in names])
    if len(columns) != sample.width:
        return
    counts = model.received.categories
    for at in counts:
        columns[at] |= {"dtype": "string", "categories": sorted(counts[at])}
    withheld = [at for at in counts if _may_identify_rows(counts[at])]
    complete = Path(os.environ["SM_MODULE_DIR"], ALL_NAMES)
    if withheld and not complete.exists():  # the default model is described first
        complete.write_text(json.dumps(outcome.signature, ensure_ascii=False), "utf-8")
    for at in withheld:
        columns[at]["categories"] = []


def _may_identify_rows(counts: Counter[str]) -> bool:
    rare = [rows for rows in counts.values() if rows < _COMMON_ROWS]
    return len(rare) > _MAX_RARE or sum(rare) > _MAX_RARE_SHARE * counts.total()
