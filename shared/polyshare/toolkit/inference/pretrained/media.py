"""Reads a user's texts, images and sounds as rows of a model that has a preprocessor (docs/pretrained.md)."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial

import numpy as np

from polyshare.toolkit.data import layout, sounds
from polyshare.toolkit.data.examples import without_answers
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Topic, Unreadable, listed
from polyshare.toolkit.data.table import Table, texts
from polyshare.toolkit.inference.pretrained import synthetic, text_tables
from polyshare.toolkit.inference.pretrained.preprocessing import NoPreprocessor, Preprocessor, Row

SUFFIXES = {
    "image": (*layout.IMAGES, ".webp", ".bmp", ".gif"),
    "sound": sounds.SUFFIXES,
}
_TAKES = {
    "text": "texts in a table or a .txt file",
    "image": "images (JPEG, PNG, WebP, BMP, GIF)",
    "sound": "sounds (WAV, FLAC, MP3, Ogg, AIFF)",
}


@dataclass(frozen=True)
class MediaSample:
    """A text, a pair of texts, an image or a sound. `read` raises Unreadable."""

    kind: str
    file: str
    read: Callable[[], Row]
    texts: Sequence[str] = ()
    table: Table | None = None  # the table that has the texts
    row: int = 0  # the sample's position in `table`
    has_siblings: bool = False  # whether other files have samples too

    @property
    def name(self) -> str:
        return self.file if self.table is None else self.table.where(self.row)


def stream(
    files: Sequence[Source],
    model: Preprocessor,
    report: ReadingReport,
    parameters: Mapping[str, str],
    most: int | None = None,
    *,
    originals: bool = False,
) -> Iterator[MediaSample]:
    """The samples in these files, with at most `most` rows of each table. Raises Unreadable."""
    options, stated = replace(_options(parameters), originals=originals), parameters.get("text")
    chosen, takes = layout.chosen(files, options), model.about["takes"]
    found = _images_and_sounds(chosen, model, report)
    tables = []
    if "text" in takes and not found:
        tables = _tables(chosen, report, stated=len(files) == 1 or bool(options.files))
    if not found and not tables:
        raise Unreadable(f"{_usage(model)}, not {listed(one.name for one in files) or 'an empty folder'}")
    if unused := sorted({one.name for one in files} - {one.file for one in found} - {one.name for one in tables}):
        report.add(Topic.UNUSED, listed(unused))
    yield from found
    for source in tables:
        columns: list[str] = []
        for table in text_tables.read(source, options, report, stated, most):
            columns = columns or text_tables.columns(without_answers(table), stated, model.about["task"], report)
            yield from _texts(table, columns, model, report, has_siblings=len(tables) > 1)


def of_table(
    table: Table, model: Preprocessor, report: ReadingReport, parameters: Mapping[str, str]
) -> Iterator[MediaSample]:
    """The texts in a table. Raises Unreadable."""
    _options(parameters)  # refuses unknown ones
    if "text" not in model.about["takes"]:
        raise Unreadable(f"{_usage(model)}, not texts or a table")
    columns = text_tables.columns(table, parameters.get("text"), model.about["task"], report)
    return _texts(table, columns, model, report, has_siblings=False)


def row_of(sample: MediaSample, model: Preprocessor, inputs: Sequence[dict[str, object]]) -> Row:
    """All inputs for a sample. A model that takes both texts and images gets a generated input of the other kind."""
    try:
        other = synthetic.row(model, 8, np.random.default_rng(0)) if len(model.about["takes"]) > 1 else {}
        return model.complete(other | sample.read(), inputs)
    except NoPreprocessor as error:
        raise Unreadable(str(error)) from error


def _images_and_sounds(files: Sequence[Source], model: Preprocessor, report: ReadingReport) -> list[MediaSample]:
    return [
        MediaSample(kind, one.name, partial(read, one, model, report))
        for kind, read in (("image", _image), ("sound", _sound))
        for one in files
        if kind in model.about["takes"] and one.suffix in SUFFIXES[kind]
    ]


def _tables(files: Sequence[Source], report: ReadingReport, *, stated: bool) -> list[Source]:
    """The files that contain tables, in their original order."""
    others = [one for one in files if not any(one.suffix in known for known in SUFFIXES.values())]
    splits = layout.find_tables(others, report, stated=stated)
    tables = {one for split in splits.values() for one in split}
    return [one for one in others if one in tables]


def _options(parameters: Mapping[str, str]) -> Options:
    return Options.of({name: value for name, value in parameters.items() if name != "text"})


def _usage(model: Preprocessor) -> str:
    return f"the model takes {' or '.join(_TAKES[kind] for kind in model.about['takes'])}"


def _texts(
    table: Table, columns: list[str], model: Preprocessor, report: ReadingReport, *, has_siblings: bool
) -> Iterator[MediaSample]:
    rows = zip(*(texts(table.columns[table.need(name)]).to_pylist() for name in columns), strict=True)
    for at, cells in enumerate(rows):
        read = partial(_text, table.where(at), cells, model, report)
        yield MediaSample("text", table.file, read, cells, table, at, has_siblings)


def _text(name: str, cells: Sequence[str], model: Preprocessor, report: ReadingReport) -> Row:
    row, longest = model.text(cells, truncation=False, max_length=None), model.about["max_length"]
    count = len(row["input_ids"])
    if not count:
        raise Unreadable(f"{name} has no text, and this model needs one")
    if not all(map(str.strip, cells)):
        report.warn(f"{name} has no text")
    if min(count, longest) > model.about["tested_length"]:
        report.warn(f"{name} has {count:,} tokens; the certificate covers {model.about['tested_length']:,}")
    if count > longest:
        report.warn(f"{name} has {count:,} tokens, and is cut to the model's {longest:,}")
        return model.text(cells)
    return row


def _image(source: Source, model: Preprocessor, _report: ReadingReport) -> Row:
    from polyshare.toolkit.data.files import images  # late: only the models of images need Pillow

    image = images.read(source)
    if image.mode == images.DEEP:
        raise Unreadable(
            f"{source.name} has 16 bits, but the model's preprocessor takes 8: convert it as its makers did"
        )
    return model.image(image)


def _sound(source: Source, model: Preprocessor, report: ReadingReport) -> Row:
    rate = model.extractor.sampling_rate
    # Some extractors cut a sound to a number of samples, or to a number of frames of 10 ms.
    window = getattr(model.extractor, "n_samples", 0) / rate or getattr(model.extractor, "max_length", 0) / 100
    sound = sounds.read(source)
    if sound.seconds > sounds.MAX_SECONDS and not window:
        raise sounds.too_long(source, sound)
    if len(sound.samples) < sound.rate / 20:
        raise Unreadable(f"{source.name} is shorter than 0.05 s")
    if 0 < window < sound.seconds:
        report.warn(f"{source.name} lasts {sound.seconds:.0f} s, and is cut to the model's {window:g} s")
    return model.sound(sound.at(rate))
