"""Scores an outlier detector.

A detector gives one fixed answer for an outlier and another for a normal row, whatever the dataset calls them. So this
module must find out which labels mean outliers.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from polyshare.toolkit.data import positive
from polyshare.toolkit.data.cells import words
from polyshare.toolkit.data.report import ReadingReport, as_typed, listed
from polyshare.toolkit.data.scores import ClassScores
from polyshare.toolkit.inference.evaluation import classes, comparison
from polyshare.toolkit.inference.evaluation.comparison import LabelComparison
from polyshare.toolkit.inference.evaluation.failure import Failure
from polyshare.toolkit.inference.evaluation.labels import Labels
from polyshare.toolkit.inference.evaluation.output import OutputBatch, ScoredOutput

_CLEARLY_RARE = 1 / 3  # labels of unknown meaning are outliers if they have at most this share of the rows
_NO = [no for no, _ in positive.NO_AND_YES]


class Convention(NamedTuple):
    """A detector's two answers, and the factor that makes its score grow for outliers."""

    outlier: int
    inlier: int
    sign: int

    def has(self, answers: np.ndarray) -> bool:
        return bool(np.isin(answers, (self.outlier, self.inlier)).all())


SCIKIT_LEARN = Convention(outlier=-1, inlier=1, sign=-1)
AUTOENCODER = Convention(outlier=1, inlier=0, sign=1)


def is_detector(output: ScoredOutput, first: OutputBatch, known: Sequence[Any]) -> bool:
    """Whether a model has no classes, and answers a row with -1 or 1 and a single score."""
    if known or not output.is_label or first.scores is None or first.scores.shape[1] != 1:
        return False
    is_single_number = first.answers.dtype.kind == "i" and first.answers.size == len(first.answers)
    return is_single_number and SCIKIT_LEARN.has(first.answers)


class Detections:
    """Collects a detector's answers. `stated` are the labels of the outliers, if a parameter names them.

    Raises Failure if the labels don't show which of them are outliers.
    """

    def __init__(self, labels: Labels, stated: Sequence[str], report: ReadingReport, convention: Convention) -> None:
        self._convention = convention
        self._batches: list[OutputBatch] = []
        codes = classes.spelling_codes(labels)
        names = labels.names(codes)
        rows = dict(zip(names.values(), np.bincount(codes).tolist(), strict=True))
        outliers = _stated(stated, rows, labels.origin) if stated else _inferred(rows, labels.origin)
        self._true = np.isin(codes, [code for code, name in names.items() if name in outliers]).astype(int)
        inliers = [name for name in rows if name not in outliers]
        self._classes = [listed(inliers) or "(normal)", listed(outliers) or "(outlier)"]
        report.notice(
            f"the model detects outliers: its answer {convention.outlier} means "
            f"{listed(map(repr, outliers)) or 'an outlier'}, and {convention.inlier} "
            f"means {listed(map(repr, inliers)) or 'a normal row'} (--param positive=LABEL)"
        )

    def add(self, batch: OutputBatch) -> None:
        if batch.scores is None or not self._convention.has(batch.answers):
            raise Failure("task", "the model answers its first rows as an outlier detector does, but not all rows")
        self._batches.append(batch)

    def compare(self) -> LabelComparison:
        is_flagged = np.concatenate([batch.answers.ravel() for batch in self._batches]) == self._convention.outlier
        scores = np.concatenate([batch.scores for batch in self._batches if batch.scores is not None])
        ranked = ClassScores.of(np.arange(2), self._convention.sign * scores.astype(np.float64))
        answers = comparison.of_classes(self._true, is_flagged.astype(int), ranked, positive=1)
        return LabelComparison(answers, self._classes, {at: self._classes[at] for at in np.unique(self._true).tolist()})


def _stated(stated: Sequence[str], rows: Mapping[str, int], origin: str) -> list[str]:
    names = list(rows)
    positions = words.positions(stated, names)
    if positions.min() < 0 and len(names) > 1:  # with one label, all rows can be normal
        raise classes.unknown_positive(stated[int(positions.argmin())], names, origin)
    return [name for at, name in enumerate(names) if at in positions]


def _inferred(rows: Mapping[str, int], origin: str) -> list[str]:
    """The labels that mean outliers. Raises Failure unless the labels' meaning and frequency leave no doubt."""
    first, *others = rows
    if not others and (words.fold(first) in _NO or positive.names_inliers(first)):
        return []
    if len(others) == 1 and (found := _of_two(rows)) is not None:
        return [found]
    by_frequency = sorted(rows, key=rows.__getitem__, reverse=True)
    counts = listed(f"{name!r} ({rows[name]:,})" for name in by_frequency)
    raise Failure(
        "labels",
        f"the model detects outliers, and {origin} doesn't show which of its labels are outliers: it has {counts}. "
        f"Name them, as in {_examples(by_frequency)}",
    )


def _of_two(rows: Mapping[str, int]) -> str | None:
    if named := positive.by_name(*rows):
        return named
    minus_one = next((name for name in rows if words.fold(name) == str(SCIKIT_LEARN.outlier)), None)
    conventional = positive.by_meaning(*rows) or minus_one
    found = conventional or positive.positive_class(rows)
    largest_share = 1 / 2 if conventional else _CLEARLY_RARE
    return found if rows[found] <= largest_share * sum(rows.values()) else None


def _examples(by_frequency: Sequence[str]) -> str:
    if len(by_frequency) <= 2:
        return " or ".join(f"--param positive={as_typed(name)}" for name in reversed(by_frequency))
    rarer = list(by_frequency[1:])
    has_commas = any("," in name for name in rarer)
    return f"--param positive={as_typed(json.dumps(rarer) if has_commas else ','.join(rarer))}"
