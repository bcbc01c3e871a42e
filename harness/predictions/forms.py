"""The same rows in the containers, spellings and files that people use."""

import collections
import dataclasses
import datetime
import io
import json
import sqlite3
from contextlib import closing
from typing import Any, NamedTuple
from zoneinfo import ZoneInfo

import numpy as np
import pandas as pd
import pyarrow as pa
from PIL import Image

from harness.predictions import models
from harness.samples.parcels import saved, zipped


class Forms(NamedTuple):
    """Each of these must be answered, except the `traps`: they may also be refused with the words beside them."""

    objects: dict[str, Any]
    labelled: dict[str, Any]  # objects whose rows have the labels
    files: dict[str, bytes | str]
    tensors: list[dict[str, np.ndarray]]  # of the Open Inference Protocol
    traps: dict[str, tuple[Any, str]]
    to_evaluate: Any = None  # makes the files of a dataset from the labels y


def of_table(rows, labels, chance):
    names = chance.sample(list(rows[0]), len(rows[0]))
    respelled = [{name: chance.choice(_spellings(name, row[name])) for name in names} for row in rows]
    in_json = json.loads(json.dumps(respelled, default=str))
    frame = pd.DataFrame(rows, labels, names)
    csv = frame.to_csv(index=False)
    after_pandas = pd.read_csv(io.StringIO(csv)).set_axis(labels)
    columns = {name: [row[name] for row in in_json] for name in names}
    cells = [[row[name] for name in rows[0]] for row in in_json]
    with_lists = [row | {"earlier": [in_json[0]], f"key {at}": {1}} for at, row in enumerate(in_json)]
    as_json = {"date_format": "iso", "double_precision": 15}
    objects = {
        "dicts": respelled,
        "dicts of numpy's values": [{name: np.array([cell])[0] for name, cell in row.items()} for row in in_json],
        "dicts without their gaps": [
            {k: v for k, v in row.items() if v is not None or at == 0} for at, row in enumerate(in_json)
        ],
        "dicts in any order": [dict(chance.sample(list(row.items()), len(row))) for row in in_json],
        "dicts with other fields": with_lists,
        "capitals": [{name.upper(): cell for name, cell in row.items()} for row in in_json],
        "generator": (row for row in in_json),
        "named tuples": list(frame.itertuples()),
        "data classes": [dataclasses.make_dataclass("Row", names)(**row) for row in in_json],
        "rows of SQLite": _from_sqlite(names, in_json),
        "columns": columns,
        "columns of numpy": {name: np.array(cells, object) for name, cells in columns.items()},
        "lists": cells,
        "array": np.array(cells, object),
        "record array": after_pandas.to_records(index=False),
        "Arrow": pa.table(frame.reset_index(drop=True)),
        "batches of Arrow": pa.table(after_pandas).to_reader(),
    }
    labelled = {
        "frame": frame,
        "frame in UTC": frame.assign(at=frame["at"].dt.tz_convert("UTC")),
        "frame from read_csv": after_pandas,
        "frame with nullable types": after_pandas.convert_dtypes(),
        "frame with a sparse column": frame.astype({"mass": float}).astype({"mass": "Sparse[float]"}),
        "frame of categories": after_pandas.astype("category"),
        "dict of series": dict(frame.items()),
        "list of series": [row for _, row in frame.iterrows()],
        **{f"to_dict {form}": frame.to_dict(form) for form in ("dict", "index", "split", "tight")},
    }
    if len(rows) == 1:
        objects |= {"dict": respelled[0], "dict with a list": with_lists[0], "flat list": cells[0]}
        labelled["series"] = frame.iloc[0]
    wrapped = {
        "dataframe_records": in_json,
        "dataframe_split": json.loads(frame.to_json(orient="split", **as_json)),
        "instances": cells,
        "inputs": columns,
    }
    files = {
        "a.csv": csv,
        "again.csv": after_pandas.to_csv(index=False),
        "a.tsv": frame.to_csv(index=False, sep="\t"),
        "german.csv": frame.to_csv(index=False, sep=";", decimal=","),
        "a.parquet": frame.to_parquet(index=False),
        "a.jsonl": "\n".join(map(json.dumps, in_json)),
        **{f"{form}.json": frame.to_json(orient=form, **as_json) for form in ("records", "columns", "index", "table")},
        **{f"{name}.json": json.dumps({name: inner}) for name, inner in wrapped.items()},
    }
    in_tensors = {name: np.array(columns[name], float if name in ("mass", "count") else object) for name in names}
    in_tensors |= {name: frame[name].to_numpy(object) for name in models.Table.CATEGORIES}
    traps = {
        "times as milliseconds": (json.loads(frame.assign(at=1_700_000_000_000).to_json(orient="records")), "date"),
        "series in two orders": (dict(frame.items()) | {"mass": frame["mass"][::-1]}, "different indexes"),
    }
    return Forms(
        objects, labelled, files, [in_tensors], traps, lambda y: {"a.csv": frame.assign(y=y).to_csv(index=False)}
    )


def _spellings(column, cell):
    if cell is None:
        return [None, float("nan")]
    if column == "at":
        zones = (models.ZONE, datetime.UTC, ZoneInfo("Asia/Kolkata"))
        moments = [cell.replace(tzinfo=None), *map(cell.astimezone, zones)]
        return [*moments, *map(pd.Timestamp, moments), *(moment.isoformat() for moment in moments)]
    if column == "code":
        return [cell, float(cell), str(float(cell))]
    if column == "paid":
        return [cell, cell.upper(), cell == "true", int(cell == "true")]
    if column == "drug":
        return [cell, f" {cell.upper()} "]
    return [cell]


def _from_sqlite(names, rows):
    with closing(sqlite3.connect(":memory:")) as database:
        database.row_factory = sqlite3.Row
        query = "select " + ", ".join(f":{name} as {name}" for name in names)
        return [database.execute(query, row).fetchone() for row in rows]


def of_windows(rows, labels, _chance):
    array = np.array(rows)
    flat = array.reshape(len(rows), -1)
    objects = {
        "array": array,
        "float32 in Fortran's order": np.asfortranarray(array, np.float32),
        "masked array": np.ma.array(array),
        "arrays": rows,
        "lists": array.tolist(),
        "tuples": tuple(tuple(map(tuple, row)) for row in rows),
        "flat rows": flat,
        "a further axis": array[..., np.newaxis],
        "named": {"x": array},
        "named rows": [{"x": row} for row in rows],
        "instances": {"instances": array.tolist()},
    }
    series = pd.Series(rows, labels, name="x")
    labelled = {
        "flat frame": pd.DataFrame(flat, labels),
        "series of arrays": series,
        "frame of arrays": series.to_frame(),
    }
    files = {
        "a.npy": _npy(array),
        "a.json": json.dumps(array.tolist()),
        "inputs.json": json.dumps({"inputs": {"x": array.tolist()}}),
        "a.csv": pd.DataFrame(flat).to_csv(index=False, header=False),
    }
    traps = {"swapped axes": (array.transpose(0, 2, 1), "it takes x")}
    if len(rows) == 1:
        objects |= {"no batch axis": rows[0], "flat row": flat[0], "frame of one window": pd.DataFrame(rows[0])}
        traps |= {
            "one window, swapped": (rows[0].T, "takes rows of"),
            "frame, swapped": (pd.DataFrame(rows[0].T), "takes"),
        }
    return Forms(objects, labelled, files, [{"x": array}], traps, lambda y: {"a.npz": _npy(array, y=y)})


def of_texts(rows, labels, _chance):
    with_ids = [{"id": f"a{at}", "text": text} for at, text in enumerate(rows)]
    frame = pd.DataFrame(with_ids, labels)
    objects = {
        "list": rows,
        "deque": collections.deque(rows),
        "array": np.array(rows),
        "Arrow": pa.array(rows),
        "rows of one text": [[text] for text in rows],
        "dicts": with_ids,
        "only column": {"comment": rows},
        "columns": {"text": rows, "model": "m"},
        "inputs": {"inputs": rows},
    }
    labelled = {"frame": frame, "series": frame["text"], "renamed series": frame["text"].rename("comment")}
    files = {
        "a.csv": frame.to_csv(index=False),
        "a.txt": "\n".join(rows),
        "a.json": json.dumps(rows),
        "a.jsonl": "\n".join(map(json.dumps, with_ids)),
    }
    traps = {
        "unusual name": ([{"id": "a17", "body": text} for text in rows], "'id', 'body'"),
        "list beside a text": ({"input": rows, "model": "m"}, "'input' is a list"),
        "tuple": (tuple(rows), "ambiguous"),
        "file's name": ("reviews.csv", "a text or a file"),
    }
    if len(rows) == 1:
        objects |= {"text": rows[0], "dict": with_ids[0] | {"replies": [{"text": "dull"}]}}
        labelled["row of a frame"] = frame.iloc[0]
    tensors = [{"text": np.array(rows, object)}]
    return Forms(objects, labelled, files, tensors, traps, lambda y: {"a.csv": frame.assign(y=y).to_csv(index=False)})


def of_pairs(rows, labels, _chance):
    frame = pd.DataFrame(rows, labels, ["query", "passage"]).iloc[:, ::-1]
    objects = {
        "tuples": rows,
        "array": np.array(rows),
        "dicts": frame.to_dict("records"),
        "columns": frame.to_dict("list"),
    }
    labelled = {"frame": frame, "frame without names": pd.DataFrame(rows, labels), "series": pd.Series(rows, labels)}
    files = {"a.csv": frame.to_csv(index=False), "a.json": json.dumps(rows), "a.parquet": frame.to_parquet(index=False)}
    labelled["two series"] = frame["query"], frame["passage"]
    traps = {"unusual names": (frame.rename(columns={"passage": "hit"}), "'query'")}
    if len(rows) == 1:
        query, passage = rows[0]
        traps |= {
            "bare tuple": (rows[0], "ambiguous"),
            "documents": ({"query": query, "documents": [{"text": passage}]}, "'documents.text'"),
        }
        objects |= {name: {"query": query, name: [passage]} for name in ("passage", "texts", "documents")}
    tensors = [{"text": np.array(rows, object)}, {name: cells.to_numpy(object) for name, cells in frame.items()}]
    return Forms(objects, labelled, files, tensors, traps, lambda y: {"a.csv": frame.assign(y=y).to_csv(index=False)})


def of_pictures(rows, labels, _chance):
    images, array = list(map(Image.fromarray, rows)), np.array(rows)
    pngs = [saved(image, "PNG") for image in images]
    prepared = array.transpose(0, 3, 1, 2) / 127.5 - 1
    objects = {
        "images": images,
        "bytes": pngs,
        "arrays": rows,
        "array": array,
        "channels first": array.transpose(0, 3, 1, 2),
        "preprocessed": {"pixel_values": prepared},
    }
    files = {"a.zip": zipped({f"{at:02}.png": png for at, png in enumerate(pngs)}), "a.npy": _npy(array)}
    traps = {"floats": (array / 255, "preprocessor"), "lists": (array.tolist(), "preprocessor")}
    if len(rows) == 1:
        objects |= {"image": images[0], "pixels": rows[0]}
        files["a.png"] = pngs[0]
        traps["floats, channels first"] = (rows[0].transpose(2, 0, 1) / 255, "preprocessor")
    tensors = [{"image": np.array(pngs, object)}, {"pixel_values": prepared}]
    return Forms(
        objects, {"series": pd.Series(pngs, labels)}, files, tensors, traps, lambda y: {"a.npz": _npy(array, y=y)}
    )


def _npy(array, **others):
    file = io.BytesIO()
    np.savez(file, X=array, **others) if others else np.save(file, array)
    return file.getvalue()


BY_MODEL = {
    models.Table: of_table,
    models.Window: of_windows,
    models.Text: of_texts,
    models.Pair: of_pairs,
    models.Picture: of_pictures,
}
