"""Answers a CSV file or a picture as a device does: with standalone.onnx, a stock runtime, and no code of polyshare."""

import csv
import io
import json
import subprocess
from datetime import datetime

import numpy as np
import onnxruntime
from PIL import Image, ImageOps

from harness.machines import packages

_GAPS = {"", "NA", "NaN", "null"}
_TRUTHS = {"false": 0, "true": 1}
_OTHER_DATES = ("%Y/%m/%d", "%d.%m.%Y")
_OWN_TEST = """
import json, numpy as np, onnxruntime
described = json.load(open("standalone.json"))
assert onnxruntime.__version__.startswith(described["oldest_onnxruntime"] + "."), described["oldest_onnxruntime"]
test, kinds = described["test"], {one["name"]: one["kind"] for one in described["inputs"]}
feed = {name: np.array(cells, float if kinds[name] == "number" else object) for name, cells in test["inputs"].items()}
if "frame" in kinds.values():
    feed = {"frame": np.resize(feed["frame"], test["shape"]).astype(described["inputs"][0]["dtype"])}
found = onnxruntime.InferenceSession("standalone.onnx").run(list(test["outputs"]), feed)
for array, expected in zip(found, test["outputs"].values()):
    if array.dtype.kind == "f":
        assert np.abs(array.ravel() - expected).max() <= test["tolerance"] * np.abs(expected).max()
    else:
        assert array.ravel().tolist() == expected
"""


def run(file, columns, threads=0):
    """The outputs for lists of cells by column. The file's metadata say which of them are numbers."""
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = threads
    session = onnxruntime.InferenceSession(file, options)
    described = json.loads(session.get_modelmeta().custom_metadata_map["polyshare"])
    feed = {
        column["name"]: np.array(
            [_typed(cell, column["kind"]) for cell in columns[column["name"]]],
            float if column["kind"] == "number" else object,
        )
        for column in described["inputs"]
    }
    return {output.name: array for output, array in zip(session.get_outputs(), session.run(None, feed), strict=True)}


def empty_rows(file, columns):
    """For each row, whether it has no value in any column that the file takes."""
    described = json.loads(file.with_suffix(".json").read_bytes())
    return np.all([[cell in _GAPS for cell in columns[one["name"]]] for one in described["inputs"]], axis=0)


def answer_picture(session, file):
    """The outputs for an image file, which the device decodes as the file's description says."""
    (described,) = json.loads(session.get_modelmeta().custom_metadata_map["polyshare"])["inputs"]
    image = Image.open(file)
    if described["upright"]:
        image = ImageOps.exif_transpose(image)
    if described["upright"] and image.has_transparency_data:
        image = Image.alpha_composite(Image.new("RGBA", image.size, "white"), image.convert("RGBA"))
    frame = np.atleast_3d(np.asarray(image.convert("RGB") if described["channels"] == 3 else image))
    arrays = session.run(None, {"frame": frame})
    return {output.name: array[0] for output, array in zip(session.get_outputs(), arrays, strict=True)}


def check_in_oldest_runtime(folder):
    """Run the test of standalone.json in the oldest ONNX Runtime that the file names. Raises CalledProcessError."""
    subprocess.run([packages.python("oldest-runtime"), "-I", "-c", _OWN_TEST], cwd=folder, check=True, timeout=120)


def columns_of(text):
    header, *rows = csv.reader(io.StringIO(text))
    return dict(zip(header, zip(*rows, strict=True), strict=True))


def difference(found, expected):
    """Describe how the file's outputs differ from the predictor's; empty if they don't."""
    if found["refused"].any():
        return f"standalone.onnx flags the rows {np.flatnonzero(found['refused'])[:9]}"
    for name, array in expected.items():
        if name not in found:  # the place of a window
            continue
        is_close = array.dtype.kind == "f" and np.allclose(found[name], array, 1e-5, 1e-5 * np.abs(array).max())
        if not is_close and found[name].tolist() != array.tolist():
            return f"standalone.onnx gives the {name} {found[name][:5]} instead of {array[:5]}"
    return ""


def _typed(cell, kind):
    if not isinstance(cell, str):
        return cell
    if kind == "number":
        return np.nan if cell in _GAPS else float(_TRUTHS.get(cell, cell))
    for form in _OTHER_DATES if kind.startswith("date") else ():
        try:
            return datetime.strptime(cell, form).date().isoformat()
        except ValueError:
            continue
    return cell
