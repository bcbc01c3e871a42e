"""Reads new rows by the rules of a training, without a model."""

import numpy as np
import pandas as pd

from polyshare.toolkit.data.files import records
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.inputs import Reader
from polyshare.toolkit.data.object_rows import ObjectRows
from polyshare.toolkit.data.report import ReadingReport


def inputs(rules, data, report=None, **parameters):
    """X of a file as (name, content), of a frame, or of a list of rows."""
    report = report or ReadingReport()
    wanted = {"name": "X", "dtype": "float64", "shape": [None, len(rules["encoding"])]}
    reader = Reader.of({**rules, "inputs": [wanted]}, report, parameters)
    if isinstance(data, tuple):
        parts = reader.tables(Source.in_memory(*data))
    elif isinstance(data, list):
        parts = [ObjectRows.of("rows", data)]
    elif isinstance(data, pd.DataFrame):
        parts = [records.of_frame("rows", data, report)]
    else:
        parts = [records.of_arrow("rows", data.to_arrow(), report)]
    return np.concatenate([reader.conversion.whole(part, report).arrays["X"] for part in parts])
