"""Converts a caller's object for the predictor. Handles containers with names, such as frames, series and dicts."""

from __future__ import annotations

import io
import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa

from polyshare.toolkit.data.files import documents, records
from polyshare.toolkit.data.files.sources import naming
from polyshare.toolkit.data.report import Refused, Topic, listed
from polyshare.toolkit.inference.files import Given
from polyshare.toolkit.inference.intake import arrays, objects, unnamed
from polyshare.toolkit.inference.intake.call import PredictionCall, Taken, Tensors
from polyshare.toolkit.inference.tensors import Tensor

_WRAPPERS = ("dataframe_records", "dataframe_split", "instances", "inputs")  # of MLflow and TensorFlow Serving


def take(call: PredictionCall, data: object) -> Taken:
    """Convert any supported object to files, a table, rows or tensors. Raises Refused."""
    if type(data) is list:  # the most frequent types come first
        return _of_items(call, data)
    if type(data) is dict:
        return _of_fields(call, data)
    if isinstance(data, os.PathLike):
        return Taken(Given.at(Path(data)))
    if isinstance(data, io.IOBase):
        raise Refused("the input is an open file: pass its Path, or the bytes of an image or a sound")
    if objects.is_pandas(data):
        return _of_frame(call, data)
    if objects.is_pandas(data, "Series"):
        return _of_series(call, data)
    if objects.is_arrow_table(data):
        return _of_arrow(call, data)
    if (fields := objects.fields(data)) is not None:
        return _of_fields(call, fields)
    if (array := objects.array(data)) is not None and array.ndim:
        return unnamed.of_array(call, array)
    if isinstance(data, tuple) and unnamed.is_pair(call, data):
        return _of_items(call, [data])
    items = list(data) if isinstance(data, Iterator) else objects.items(data)
    return _of_items(call, [data] if items is None else items)


def _of_frame(call: PredictionCall, frame: Any) -> Taken:
    call.check_count(len(frame))
    if any(wanted.name in frame.columns and (wanted.width or 1) > 1 for wanted in call.model.inputs):
        return _of_fields(call, dict(frame.items()))
    labels = frame.index
    window = call.conversion.window
    has_unnamed_times = labels.name is None and labels.dtype.kind == "M"
    if has_unnamed_times and window and len(window.time) == 1:
        frame = frame.rename_axis(window.time[0])
    levels = [name for name in frame.index.names if isinstance(name, str) and name not in frame.columns]
    in_index = list(filter(call.model.is_column, levels))
    cells = frame.reset_index(in_index) if in_index else frame
    with naming(call.file):
        table = records.of_frame(call.file, cells, call.report)
    has_header = list(cells.columns) != list(range(cells.shape[1]))
    return Taken(replace(table, has_header=has_header), labels)


def _of_arrow(call: PredictionCall, data: object) -> Taken:
    with naming(call.file):
        found = pa.table(data)
        call.check_count(len(found))
        return Taken(records.of_arrow(call.file, found, call.report))


def _of_series(call: PredictionCall, series: Any) -> Taken:
    """Convert a pandas series. It is one row if its index has the model's names, or the model takes several columns."""
    has_names = any(isinstance(label, str) and call.model.is_column(label) for label in series.index)
    takes_several = call.model.takes == "rows" and len(call.model.columns) > 1
    has_rows = len(series) > 0 and isinstance(objects.plain(series.iloc[0]), list | dict)
    if call.conversion.window and not (has_rows or has_names):  # its index can be the time
        return _of_frame(call, series.to_frame(call.model.columns[0] if series.name is None else series.name))
    if has_names or (takes_several and not has_rows):
        fields = objects.fields(series)
        row = objects.items(series) if fields is None else fields
        return Taken(_of_items(call, [row]).value, None if series.name is None else [series.name])
    if call.model.takes == "rows" and isinstance(series.name, str) and not call.model.is_column(series.name):
        raise Refused(
            f"the series is named {series.name[:80]!r}, but the model takes {call.model.columns[0]!r}: rename it"
        )
    return Taken(_of_items(call, objects.items(series) or []).value, series.index)


def _of_fields(call: PredictionCall, fields: Mapping[Any, Any]) -> Taken:
    """Convert a mapping, which can be a row, columns, the model's input tensors, or a wrapper around one of these."""
    if type(fields) is dict and objects.are_plain_rows([fields]) and "inputs" not in fields:
        return Taken(call.rows([fields]))
    named = objects.named_by_texts(fields)
    labels = _common_index(named)
    if tensors := _named_tensors(call, named):
        return Taken(tensors, labels)
    has_columns = any(call.model.is_column(name) or call.model.has_nested_columns(name) for name in named)
    if not has_columns and (wrappers := [name for name in _WRAPPERS if named.get(name) is not None]):
        return _of_wrapped(call, named, wrappers)
    if not has_columns and _wraps_array(call, named):
        return take(call, *named.values())
    if _are_typed_columns(named):
        with naming(call.file):
            return _of_arrow(call, pa.table({name: pa.array(cells, from_pandas=True) for name, cells in named.items()}))
    document = objects.plain(named)
    if has_columns and call.model.samples:
        document = _with_repeated_texts(call, document)
    with naming(call.file):
        found = documents.with_columns(document, call.model.is_column) if has_columns else _inner(call, document)
    call.check_count(found.size)
    if labels is None:
        labels = list(fields) if found.labels == list(named) else found.labels  # in the caller's own types
    return Taken(_of_items(call, list(found.rows)).value, labels)


def _of_wrapped(call: PredictionCall, named: dict[str, Any], wrappers: list[str]) -> Taken:
    if len(wrappers) > 1:
        raise Refused(f"{call.file} has rows in each of {listed(wrappers)}: send only one of these fields")
    if isinstance(named.get("params"), Mapping) and named["params"]:
        raise Refused("the field 'params' is not read. Pass each parameter like this: --param dates=dmy")
    if others := [repr(name) for name in named if name not in (*_WRAPPERS, "params", "signature_name")]:
        call.report.add(Topic.LEFT_OUT, f"field {listed(others)} beside {wrappers[0]!r}, which the model doesn't use")
    inner = named[wrappers[0]]
    if isinstance(inner, Mapping):
        if any(name in inner for name in _WRAPPERS):
            raise Refused(f"the field {wrappers[0]!r} has another wrapper, and not rows")
        if inner.keys() == {"data"} or inner.keys() == {"data", "index"}:  # the form `split` without names
            return take(call, inner["data"])
    return take(call, inner)


def _inner(call: PredictionCall, document: documents.Document) -> documents.DocumentRows:
    """The rows of an object that has none of the model's columns itself. Raises ValueError."""
    values = list(document.values())
    if documents.is_split(document):
        return documents.of_split(document)
    if documents.is_list_of(values, dict) and documents.has_cells(values[0], call.model.is_column):
        return documents.of_labelled_rows(document)
    has_one_kind = documents.is_list_of(values, list) or documents.is_list_of(values, dict)
    if has_one_kind or call.model.takes == "rows":  # else a row's list could be answered instead of the row
        return documents.of_any_form(document, call.model.is_column)
    return documents.DocumentRows([document], 1)


def _with_repeated_texts(call: PredictionCall, document: documents.Document) -> documents.Document:
    """Repeat each single text to the length of the list beside it, so that a query is paired with each passage."""
    own = {name: value for name, value in document.items() if call.model.is_column(name)}
    count = next((len(value) for value in own.values() if isinstance(value, list)), None)
    if count is None:
        return document
    return document | {name: [value] * count for name, value in own.items() if isinstance(value, str)}


def _common_index(columns: Mapping[str, Any]) -> Any:
    """The index of those columns that are series of pandas; None if there are none."""
    indexes = {name: cells.index for name, cells in columns.items() if objects.is_pandas(cells, "Series")}
    first = next(iter(indexes), "")
    for name, index in indexes.items():
        if not index.equals(indexes[first]):
            raise Refused(f"the series {first[:80]!r} and {name[:80]!r} have different indexes: pass a frame")
    return indexes.get(first)


def _named_tensors(call: PredictionCall, named: Mapping[str, Any]) -> Tensors | None:
    """The arrays of a dict that names the model's inputs; None if it has columns of a table instead."""
    given = [wanted for wanted in call.model.inputs if wanted.name in named]
    for wanted in given:
        axes_of_cells = 1 if call.model.is_column(wanted.name) else 0
        if arrays.depth(named[wanted.name]) > axes_of_cells:
            return call.tensors({each.name: arrays.of(named[each.name], each, call.file) for each in given})
    return None


def _wraps_array(call: PredictionCall, named: Mapping[str, Any]) -> bool:
    """Whether the only field has rows without names, or the flat numbers of a tensor."""
    if len(named) != 1:
        return False
    axes = arrays.depth(next(iter(named.values())))
    first, *others = call.model.inputs
    takes_vector = call.model.takes == "tensors" and not others and first.width is not None
    return axes > 1 or (axes == 1 and takes_vector)


def _are_typed_columns(named: Mapping[str, Any]) -> bool:
    """Whether Arrow can take the columns as they are, which is far faster than cell by cell."""
    are_typed = (
        type(cells) is np.ndarray and cells.ndim == 1 and cells.dtype.kind in "fiuU" for cells in named.values()
    )
    return all(are_typed) and len(set(map(len, named.values()))) == 1


def _of_items(call: PredictionCall, items: list[Any]) -> Taken:
    """Convert a list of rows with names, of images or sounds, or of cells without names."""
    if not items:
        raise call.no_rows()
    if objects.are_plain_rows(items):
        return Taken(call.rows(items))
    if all(_is_column_of_frame(call, item) for item in items):
        return _of_fields(call, objects.by_name((series.name, series) for series in items))
    if objects.fields(items[0]) is not None:
        return _of_named_rows(call, items)
    return unnamed.of_items(call, items)


def _is_column_of_frame(call: PredictionCall, item: Any) -> bool:
    return objects.is_pandas(item, "Series") and isinstance(item.name, str) and call.model.is_column(item.name)


def _of_named_rows(call: PredictionCall, items: list[Any]) -> Taken:
    call.check_count(len(items))
    rows = []
    for number, item in enumerate(items, 1):
        if (fields := objects.fields(item)) is None:
            raise Refused(f"{call.file}, row {number} is not a JSON object with a field for each column")
        rows.append(objects.named_by_texts(fields))
    are_series = all(objects.is_pandas(item, "Series") and item.name is not None for item in items)
    labels = [item.name for item in items] if are_series else None
    given = [wanted for wanted in call.model.inputs if wanted.name in rows[0]]
    if any(arrays.depth(rows[0][wanted.name]) for wanted in given):
        return Taken(_tensors_of_rows(call, rows, given), labels)
    numbered = enumerate(map(objects.plain, rows), 1)
    found = call.rows([records.flattened(call.file, number, row, call.model.is_column) for number, row in numbered])
    if call.model.takes == "rows":
        with naming(call.file):
            documents.check_no_wrappers(rows, call.model.is_column)
    if call.model.samples and not any(map(call.model.is_column, found.names)):
        for name in found.names:
            found.column(name)  # refuses lists, which may have the texts
    return Taken(found, labels)


def _tensors_of_rows(call: PredictionCall, rows: Sequence[Mapping[str, Any]], given: Sequence[Tensor]) -> Tensors:
    for number, row in enumerate(rows, 1):
        if lacking := [wanted.name for wanted in given if wanted.name not in row]:
            raise Refused(f"{call.file}, row {number} has nothing for input {listed(lacking)}")
    return call.tensors(
        {wanted.name: arrays.of([row[wanted.name] for row in rows], wanted, call.file) for wanted in given}
    )
