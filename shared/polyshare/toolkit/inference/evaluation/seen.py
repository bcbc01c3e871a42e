"""Counts the scored rows that the model's training has seen, by comparing them with its datasets."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import numpy as np

from polyshare.toolkit.data import layout, repeats
from polyshare.toolkit.data.cells import numbers, words
from polyshare.toolkit.data.files import parts, sources
from polyshare.toolkit.data.files.header import Expected
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable
from polyshare.toolkit.data.rules import ReadingRules
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.training import keys
from polyshare.toolkit.inference.evaluation import dataset
from polyshare.toolkit.inference.evaluation.request import ScoringRequest
from polyshare.toolkit.inference.evaluation.rows import LabelledRows

MIN_UNSEEN = 30  # rows; fewer can get a good score by chance
_SECONDS = 24 * 3600  # in a day
_BITS = 12  # of a fraction's mantissa that are compared: between three and four decimal digits
_NONE = np.zeros(0, int)
_MIXER = np.uint64(0x9E3779B97F4A7C15)  # odd, with evenly spread bits


def find(
    rows: LabelledRows, data: Path, datasets: Sequence[Path], inputs: Sequence[str], request: ScoringRequest
) -> tuple[int, np.ndarray]:
    """The number of seen rows, and the positions of those that are known to be new.

    A few equal rows don't count as seen if chance explains them, but they are not known to be new either.
    `data` is the folder of the `rows`, and `inputs` are the columns that the model takes by name.
    """
    reading = request.rules.get("reading") or {}
    trained = [source for folder in datasets for source in _training_files(folder, reading)]
    by_name = {source.name: source for source in dataset.files_in(data)}
    scored = [by_name[name] for name in rows.files]
    if not rows.target:
        return _in_same_files(scored, trained, rows)

    columns = [*inputs, *(labels.name for labels in rows.labels)] if inputs else []
    own, known = _fingerprints_of_both(scored, trained, columns, request, rows.inherited)
    everything = np.concatenate(own)
    if len(everything) == len(rows.labels[0].is_present):
        everything = everything[rows.labels[0].is_present]
    if all(len(one) and any(np.array_equal(one, other) for other in known) for one in own):
        return len(rows), _NONE  # even a table with few different rows is no coincidence as a whole
    learnt = np.concatenate([everything[:0], *known])
    count = min(len(rows), repeats.among(everything, learnt))
    if len(everything) != len(rows):
        return count, _NONE if count else np.arange(len(rows))
    if count:
        return count, np.flatnonzero(~np.isin(everything, learnt))
    certainly_new = np.flatnonzero(~repeats.occur_once_in_both(everything, learnt))
    return 0, certainly_new if len(certainly_new) >= MIN_UNSEEN else np.arange(len(rows))


def count_files(
    files: Sequence[Source], datasets: Sequence[Path], inputs: Sequence[str], request: ScoringRequest
) -> int:
    """The number of a model's input files that its training has seen.

    A table lacks the labels that the training had, so it counts if its `inputs` have the values of the training's rows.
    """
    reading = request.rules.get("reading") or {}
    trained = [source for folder in datasets for source in _training_files(folder, reading)]
    if not trained:
        return 0
    digests = set(map(_digest, trained))
    others = [source for source in files if _digest(source) not in digests]
    count = len(files) - len(others)
    if tables := list(filter(_is_table, others)):
        own, known = _fingerprints_of_both(tables, trained, inputs, request, {})
        learnt = np.concatenate([own[0][:0], *known])
        count += sum(repeats.among(rows, learnt) > 0 for rows in own)
    return count


def _fingerprints_of_both(
    scored: Sequence[Source],
    trained: Sequence[Source],
    columns: Sequence[str],
    request: ScoringRequest,
    inherited: Mapping[str, str],
) -> tuple[list[np.ndarray], list[np.ndarray]]:
    """Two lists with an array of row hashes for each table: one for the scored tables, and one for the training's."""
    reading = request.rules.get("reading") or {}
    orders = [one["order"] for one in request.rules.get("encoding") or [] if one.get("order")]
    order = {"dates": orders[0]} if orders else {}
    as_scored = Options.of({**order, **inherited, **request.reading})
    as_trained = Options.of({**order, **reading.get("parameters", {})}) if reading else as_scored
    codes = (*(as_trained.missing or ()), *(as_scored.missing or ()))  # on both sides, they equal an empty cell
    as_trained = replace(as_trained, missing=codes, charset=reading.get("parameters", {}).get("charset"))
    known = [_trained_fingerprints(one, as_trained, as_scored.charset, columns) for one in trained if _is_table(one)]
    own = [_fingerprints(one, replace(as_scored, missing=codes), columns) for one in scored]
    return own, known


def _training_files(folder: Path, reading: ReadingRules) -> list[Source]:
    """The files of a dataset without those that a training holds out."""
    try:
        files = [one for one in sources.find_sources(folder) if one.folders[:1] != ("test",)]
    except Unreadable:  # a damaged archive, which the user's own code may have ignored
        return []
    files = [replace(one, name=one.name.removeprefix("train/")) for one in files]
    options = Options.of(reading.get("parameters", {}))
    with suppress(Unreadable):  # the parameter can concern another dataset of this model
        files = layout.named(files, options)
    revision = reading.get("layout", 1)
    tables = layout.find_tables(files, ReadingReport(), stated=bool(options.files), revision=revision)
    others = [one for one in files if not _is_table(one)]
    samples = [one for one, split in layout.splits_of(others, revision).items() if split in (None, "train")]
    return list(dict.fromkeys([*tables.get("train", []), *samples]))


def _is_table(source: Source) -> bool:
    return layout.rank_table(source) < len(layout.TABLES)


def _in_same_files(scored: Sequence[Source], trained: Sequence[Source], rows: LabelledRows) -> tuple[int, np.ndarray]:
    """As `find`, for images, sounds, texts and arrays, which are compared as whole files.

    For arrays, the number of seen rows is estimated from the share of seen files.
    """
    known = set(map(_digest, trained))
    seen = {source.name for source in scored if _digest(source) in known}
    if rows.samples:
        new = np.flatnonzero([name not in seen for name in rows.samples])
        return len(rows) - len(new), new
    count = round(len(rows) * len(seen) / len(scored))
    return count, _NONE if count else np.arange(len(rows))


def _digest(source: Source) -> bytes:
    digest = hashlib.sha256()
    with suppress(Unreadable):
        for chunk in source.chunks():
            digest.update(chunk)
    return digest.digest()


def _trained_fingerprints(source: Source, options: Options, charset: str | None, columns: Sequence[str]) -> np.ndarray:
    """The row hashes of a training file. If the file gives no rows, try again with the evaluation's `charset`.

    Not every training records its character set.
    """
    found = _fingerprints(source, options, columns)
    return found if len(found) or not charset else _fingerprints(source, replace(options, charset=charset), columns)


def _fingerprints(source: Source, options: Options, columns: Sequence[str]) -> np.ndarray:
    """A hash of each row, which is the same in every file format. The hashes end where the file can't be read."""
    found = [np.zeros(0, np.uint64)]
    with suppress(Unreadable):
        for part in parts.read(source, options, ReadingReport(), Expected(names=columns)):
            combined = np.zeros(len(part), np.uint64)
            for name in _compared_columns(part, columns):
                combined = (combined ^ combined >> np.uint64(32) ^ _cells(part, name, options)) * _MIXER
            found.append(combined)
    return np.concatenate(found)


def _compared_columns(table: Table, wanted: Sequence[str]) -> Iterator[str]:
    """The columns to hash: the `wanted` ones, or all named columns if a wanted one is absent.

    Comparing only the wanted columns finds a seen row even if its row number has changed.
    """
    if wanted and all(map(table.find, wanted)):
        return map(table.need, wanted)
    return (name for name in table.columns if name not in table.unnamed)


def _cells(table: Table, name: str, options: Options) -> np.ndarray:
    """A number for each cell of a column, whatever its spelling."""
    if keys.has_dates([table], name, options):
        with suppress(Unreadable):
            return _bits(np.round(keys.times_of([table], name, options) * _SECONDS))
    column = numbers.read(table, name, options)
    found = _bits(column.values)
    texts, codes = words.read(table.columns[name].take(column.others))
    found[column.others] = np.array([hash(words.fold(text)) for text in texts], np.int64).view(np.uint64)[codes]
    return found


def _bits(values: np.ndarray) -> np.ndarray:
    """The bits of each number, with fractions rounded, because programs drop digits when they save a table."""
    mantissas, exponents = np.frexp(values)
    shortened = np.ldexp(np.round(np.ldexp(mantissas, _BITS)), exponents - _BITS)
    rounded = np.where(values == np.floor(values), values, shortened)
    return np.where(np.isnan(values), np.nan, rounded + 0.0).view(np.uint64)  # one NaN, and no -0.0
