"""Converts a caller's containers without names for the predictor: arrays, lists of cells, images and sounds.

Their values are matched with the model's columns by position.
"""

from __future__ import annotations

import io
import os
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa

from polyshare.toolkit.data.files import records
from polyshare.toolkit.data.files.sources import Source, naming
from polyshare.toolkit.data.object_rows import CELLS, ObjectRows
from polyshare.toolkit.data.report import Refused
from polyshare.toolkit.inference.files import Given, require
from polyshare.toolkit.inference.intake import arrays, objects
from polyshare.toolkit.inference.intake.call import PredictionCall, Taken
from polyshare.toolkit.inference.tensors import describe

_SAMPLES = {
    "texts": "texts",
    "images": "images of Pillow, the bytes of files, or pixels as uint8 [height, width, channels]",
    "sounds": "a sound file or its bytes, which state the sampling rate",
}


def of_items(call: PredictionCall, items: list[Any]) -> Taken:
    """Convert a list of images or sounds, of the numbers of a tensor, or of cells."""
    model, first = call.model, items[0]
    has_pixels = bool(model.samples) and isinstance(first, np.ndarray) and arrays.is_picture(first)
    if has_pixels or objects.is_media(first) or call.is_sample_file(first):
        return _of_samples(call, items)
    is_nested = arrays.depth(items) > 1
    is_media_in_lists = is_nested and bool(model.samples) and "text" not in model.samples
    if is_media_in_lists or not model.takes_cells:
        return of_array(call, arrays.of(items, call.only_input(), call.file))
    if is_nested and call.conversion.window and arrays.depth(first) > 1:  # whole windows
        return of_array(call, arrays.of(items, call.only_input(), call.file))
    if is_nested or len(model.columns) == 1 or model.samples:
        call.check_count(len(items))
    return _of_cells(call, objects.plain(items))


def _of_samples(call: PredictionCall, samples: Sequence[object]) -> Taken:
    if not call.model.takes_media:
        raise Refused(f"the model takes {call.model.takes}, not images or bytes")
    call.check_count(len(samples))
    return Taken(_files(call, samples, ".png" if "image" in call.model.sample_kinds else ".wav"))


def of_array(call: PredictionCall, array: np.ndarray) -> Taken:
    """An array without a name."""
    if not len(array):
        raise call.no_rows()
    has_items = array.dtype == object or call.model.takes_cells or call.is_sample_file(array[0])
    if array.dtype.kind not in "fiub" and has_items:
        return of_items(call, objects.items(array) or [])
    if call.model.samples:
        return _past_preprocessor(call, array)
    if call.model.takes != "rows":
        return Taken(call.tensors({call.only_input().name: array}))
    if array.ndim == 1:
        array = array[:, np.newaxis] if len(call.model.columns) == 1 else array[np.newaxis]
    if array.ndim > 2 or call.conversion.takes_as_x(array.shape[1]):
        return Taken(call.tensors({call.only_input().name: array}))
    call.check_count(len(array))
    names = call.model.columns if array.shape[1] == len(call.model.columns) == 1 else range(array.shape[1])
    with naming(call.file):
        columns = pa.table([pa.array(cells, from_pandas=True) for cells in array.T], list(map(str, names)))
        table = records.of_arrow(call.file, columns, call.report)
    return Taken(replace(table, has_header=not isinstance(names, range)))


def _past_preprocessor(call: PredictionCall, array: np.ndarray) -> Taken:
    """Convert an array for a model that has a preprocessor.

    For a model of images, uint8 values are pixels. Other numbers bypass the preprocessor, but only if the array has
    exactly the form of the preprocessor's output.
    """
    if "image" in call.model.samples and array.dtype == np.uint8:
        return _of_samples(call, arrays.pictures(array))
    wanted = call.model.inputs[0]
    if len(call.model.inputs) > 1 or not arrays.has_form_of(array, wanted):
        raise Refused(
            f"the model takes {call.model.takes}, and its preprocessor can't read an array of {array.dtype} "
            f"{list(array.shape)}. Pass {_SAMPLES[call.model.takes]}, or a dict of preprocessed arrays: "
            f"{describe(call.model.inputs)}"
        )
    call.report.notice(
        f"the array is taken as the input {wanted.name}, so it must be preprocessed already. "
        f"Otherwise, pass {_SAMPLES[call.model.takes]}"
    )
    return Taken(call.tensors({wanted.name: array}))


def _of_cells(call: PredictionCall, items: list[Any]) -> Taken:
    """Cells without names: several rows, the model's only column, or one row."""
    is_flat = not isinstance(items[0], list)
    _check_cells(call, items[:1] if is_flat else items[0])
    if is_flat and call.model.takes == "rows" and len(call.model.columns) == 1:
        return Taken(call.rows([dict.fromkeys(call.model.columns, cell) for cell in items]))
    if is_flat:
        items = [[text] for text in items] if call.model.samples else [items]
    for number, row in enumerate(items, 1):
        if not isinstance(row, list) or len(row) != len(items[0]):
            raise Refused(f"{call.file}, row {number} doesn't have the same columns as row 1")
    if call.model.samples and arrays.are_numbers(items):
        return _past_preprocessor(call, np.array(items).squeeze(1) if is_flat else np.array(items))
    if call.model.samples:
        if len(items[0]) > 2:
            raise Refused(f"{call.file} has rows of {len(items[0])} cells, but a row is a text or a pair of texts")
        return Taken(call.rows([dict(zip(("text", "text_pair"), row, strict=False)) for row in items]))
    if arrays.are_numbers(items) and call.conversion.takes_as_x(len(items[0])):
        return of_array(call, arrays.of(items, call.only_input(), call.file))
    names = tuple(map(str, range(len(items[0]))))
    return Taken(ObjectRows(call.file, names, [dict(zip(names, row, strict=True)) for row in items], False))


def _check_cells(call: PredictionCall, cells: list[Any]) -> None:
    """Refuse a first row that is empty or has unsupported values. A later error would wrongly blame its width."""
    if not cells:
        raise Refused(f"{call.file}, row 1 has no cells")
    for cell in cells:
        if not isinstance(cell, CELLS):
            raise Refused(
                f"the input has a {type(cell).__name__} in the place of a number, a text or a date. Pass the model's "
                f"{call.model.takes} in a list, an array or a frame, or pass one Path"
            )


def is_pair(call: PredictionCall, data: tuple[object, ...]) -> bool:
    """Whether a tuple is one pair of texts. Raises Refused if it can be two single texts as well."""
    if len(data) != 2 or not all(isinstance(text, str) for text in data) or "text" not in call.model.samples:
        return False
    advice = "pass [(first, second)] for one pair, or [first, second] for two texts"
    if call.model.task == "score":
        raise Refused(f"a tuple of two texts is ambiguous: {advice}")
    if call.model.task == "classification":
        call.report.notice(f"the two texts of the tuple are answered singly: {advice}")
    return call.model.task == "question-answering"


def _files(call: PredictionCall, samples: Sequence[Any], suffix: str) -> Given:
    """Wrap paths, images, pixels and bytes as files with this suffix. The decoders detect the true format."""
    files = []
    for number, sample in enumerate(samples, 1):
        if call.is_sample_file(sample):
            files.append(_file_at(Path(sample), suffix))
            continue
        name = f"sample {number}"
        is_pixels = isinstance(sample, np.ndarray) and sample.dtype == np.uint8
        if not is_pixels and not objects.is_media(sample):
            raise Refused(f"{name} is a {type(sample).__name__}, not an image or the bytes of a file")
        content = bytes(sample) if isinstance(sample, bytes | bytearray) else _png(sample, name)
        files.append(Source.in_memory(name, content, suffix))
    return Given("the samples", files)


def _file_at(path: Path, suffix: str) -> Source:
    """The file at a path in a list. A folder is refused, because each item of a list gets exactly one answer."""
    if os.path.isdir(path):
        raise Refused(f"{path} is a folder: pass it alone, or list its files")
    if not os.path.isfile(path):
        raise Refused(f"there is no file {str(path)[:300]}")
    return Source(path.as_posix(), path, format=suffix)


def _png(image: Any, name: str) -> bytes:
    require(["PIL"])
    from PIL import ExifTags, Image

    file = io.BytesIO()
    with naming(name):
        if isinstance(image, np.ndarray):
            image = Image.fromarray(arrays.channels_last(image, name))
        exif = Image.Exif()  # the model's loader decides whether to turn the image upright
        exif[ExifTags.Base.Orientation] = image.getexif().get(ExifTags.Base.Orientation, 1)
        if image.mode not in ("1", "L", "LA", "P", "RGB", "RGBA", "I;16"):
            image = image.convert("RGB")
        image.save(file, "PNG", compress_level=0, exif=exif)
    return file.getvalue()
