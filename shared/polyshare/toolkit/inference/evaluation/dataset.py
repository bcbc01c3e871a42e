"""Finds the files of a dataset that an evaluation scores."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from polyshare.toolkit.data import layout
from polyshare.toolkit.data.files import sources
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Topic, Unreadable, listed
from polyshare.toolkit.data.training import samples as training_samples
from polyshare.toolkit.inference.evaluation import samples
from polyshare.toolkit.inference.evaluation.failure import Failure
from polyshare.toolkit.inference.evaluation.request import ScoringRequest
from polyshare.toolkit.inference.evaluation.rows import SPLITS, LabelledRows
from polyshare.toolkit.inference.evaluation.tables import EvaluationTables
from polyshare.toolkit.inference.predictor import Predictor
from polyshare.toolkit.inference.pretrained.media import SUFFIXES

_MEDIA = (*SUFFIXES["image"], *SUFFIXES["sound"])


def read(folder: Path, predictor: Predictor, request: ScoringRequest, report: ReadingReport) -> LabelledRows:
    """The labelled rows in a folder. Raises Failure or Unreadable."""
    everything = files_in(folder)
    rows = _rows(layout.chosen(everything, Options.of(request.reading)), predictor, request, report)
    used = set(rows.files)
    if unused := [one.name for one in everything if one.name not in used]:
        report.add(Topic.FILES, listed(rows.files))
        report.add(Topic.UNUSED, listed(unused))
    return rows


def files_in(folder: Path) -> list[Source]:
    return sources.find_sources(folder / "test" if (folder / "test").is_dir() else folder)


def _rows(
    files: Sequence[Source], predictor: Predictor, request: ScoringRequest, report: ReadingReport
) -> LabelledRows:
    options = Options.of(request.reading)
    if in_folders := _in_class_folders(files, predictor, request):
        _refuse_columns(request, "files in the folders of their classes")
        layout.check_training(in_folders.get("train", []), options, are_samples=True)
        return samples.of_folders(_first_split(in_folders), predictor, request, report)
    splits = layout.find_tables(files, report, stated="files" in request.parameters)
    if not splits:
        raise _no_data(files, predictor)
    layout.check_training(splits.get("train", []), options)
    scored = _first_split(splits)
    arrays = [one for one in scored if one.suffix == ".npz"]
    if not arrays:
        tables = {split: [one for one in found if one.suffix != ".npz"] for split, found in splits.items()}
        return EvaluationTables(predictor, request, report).read(
            {split: found for split, found in tables.items() if found}, files
        )
    _refuse_columns(request, "arrays")
    if beside := [one.name for one in scored if one.suffix == ".csv"]:
        report.omit(f"only the arrays are scored, and not {listed(beside)}")
    return samples.of_arrays(arrays, predictor, request, report)


def _in_class_folders(files: Sequence[Source], predictor: Predictor, request: ScoringRequest) -> layout.Splits:
    """The files that are one sample each, by split. The result is empty if the data are tables or arrays."""
    suffixes = SUFFIXES.get(predictor.takes.removesuffix("s"), ())
    if predictor.takes == "images" and not request.rules.get("processing"):
        suffixes = layout.IMAGES
    if predictor.takes == "texts" and _has_a_text_in_each_file(files):
        suffixes = (".txt",)
    media = layout.samples(files, suffixes)
    classes = {one.folders[-1] for found in media.values() for one in found}
    has_tables = any(layout.rank_table(one) < layout.DOUBTFUL_RANK or one.suffix in layout.ARRAYS for one in files)
    if len(classes) > 1 or (classes and not has_tables):
        return media
    try:
        return training_samples.find(files, Options.of(request.reading), images=False)
    except Unreadable as error:
        raise Failure("inputs", f"the data are images, but the model takes {predictor.takes}") from error


def _has_a_text_in_each_file(files: Sequence[Source]) -> bool:
    """Whether the data are folders of .txt files, as the IMDb reviews are, and not tables with that suffix."""
    if any(layout.rank_table(one) < layout.DOUBTFUL_RANK for one in files):
        return False
    texts = [one for found in layout.samples(files, (".txt",)).values() for one in found]
    return 1 < len({one.folders[-1] for one in texts}) < len(texts)


def _first_split(splits: layout.Splits) -> list[Source]:
    return next(splits[split] for split in SPLITS if split in splits)


def _refuse_columns(request: ScoringRequest, kind: str) -> None:
    if request.by is not None:
        raise Failure("data", f"the data are {kind}, so they have no column {request.by!r}: evaluate without --by")
    if "target" in request.parameters:
        raise Failure("labels", f"the data are {kind}, so they have no columns: remove the parameter target")


def _no_data(files: Sequence[Source], predictor: Predictor) -> Failure:
    names = listed(one.name for one in files) or "the files"
    if any(one.suffix in (*_MEDIA, ".npy") for one in files):
        return Failure(
            "labels",
            f"there are no labelled {predictor.takes} among {names}: put each sample in the folder of its class, "
            "or save arrays as an .npz file with X and y",
        )
    return Failure("data", f"there are no data among {names}. An evaluation reads {layout.FORMATS}; and class folders")
