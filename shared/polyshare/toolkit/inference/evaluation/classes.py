"""Matches the labels of the data to the classes of a model."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import numpy as np

from polyshare.toolkit.data.cells import words
from polyshare.toolkit.data.positive import NO_AND_YES, positive_class
from polyshare.toolkit.data.report import ReadingReport, counted, listed
from polyshare.toolkit.inference.evaluation.failure import Failure
from polyshare.toolkit.inference.evaluation.labels import Labels

FOLDERS = "the list of folders"  # `Labels.origin` if the labels are the names of folders
_NONE = -1  # the position of a label that matches no class
_TRUTHS = {word: truth for pair in NO_AND_YES for truth, word in enumerate(pair)}


@dataclass(frozen=True)
class Classes:
    """The classes of a model, in the order of its scores.

    `are_positions` is true if the model has no real names for its classes, but only numbers them.
    """

    names: list[str]
    are_positions: bool = False

    @classmethod
    def named(cls, classes: Sequence[object]) -> Classes:
        names = list(map(str, classes))
        placeholders = [f"LABEL_{at}" for at in range(len(names))]  # of transformers
        return cls(names, are_positions=names == placeholders)

    @classmethod
    def numbered(cls, count: int) -> Classes:
        return cls([str(at) for at in range(count)], are_positions=True)

    def positions(self, texts: Sequence[str], values: np.ndarray) -> np.ndarray:
        """The position of the class that each label names, by its text or by its number in `values`.

        The position is -1 if no class matches, or if several do.
        """
        numbers = list(map(number, self.names))
        counts = Counter(numbers)
        by_number = {one: at for at, one in enumerate(numbers) if counts[one] == 1 and not math.isnan(one)}
        spelled = words.positions(texts, [words.trimmed(name) for name in self.names])
        spelled = np.where(spelled == _NONE, self._by_first_term(texts), spelled)
        numbered = [by_number.get(value, _NONE) for value in values.tolist()]
        return np.where(spelled == _NONE, numbered, spelled)

    def position(self, text: str) -> int:
        return int(self.positions([text], np.array([number(text)]))[0])

    def _by_first_term(self, texts: Sequence[str]) -> list[int]:
        """Match each text with the part of a class's name before the first comma. Underscores count as spaces.

        ImageNet has classes such as "tabby, tabby cat", and folders have names such as golden_retriever.
        """
        terms = [_without_underscores(name.partition(", ")[0]) for name in self.names]
        counts = Counter(terms)
        by_term = {term: at for at, term in enumerate(terms) if counts[term] == 1}
        return [by_term.get(_without_underscores(text), _NONE) for text in texts]


def match(labels: Labels, classes: Classes, report: ReadingReport, *, are_all: bool = True) -> np.ndarray:
    """The position of each row's class. Labels that match no class get positions after the classes. Raises Failure.

    `are_all` is true if `classes` has all classes of the model, and false if it has only those seen in the answers.
    """
    texts, values, codes = labels.distinct()
    positions = classes.positions(texts, values)
    if (positions == _NONE).any() and (paired := _paired(labels, classes, positions, are_all=are_all)) is not None:
        positions = paired
        pairs = (f"{text!r} is {classes.names[at]!r}" for at, text in sorted(zip(positions, texts, strict=True)))
        report.notice(f"the labels are not the model's classes, so they are matched as follows: {listed(pairs)}")
    unknown = np.flatnonzero(positions == _NONE)
    known = f"the model's {'classes' if are_all else 'answers'} ({listed(map(repr, classes.names))})"
    shown = listed(repr(texts[at]) for at in unknown)
    if len(unknown) == len(texts):
        raise Failure(
            "labels",
            f"no label in {labels.origin} ({shown}) is among {known}. Write the labels as the model does, or name "
            "another column with --param target=COLUMN",
        )
    if len(unknown):
        rows = counted(int(np.isin(codes, unknown).sum()), "row")
        report.warn(f"{rows} of {len(labels):,} with a label ({shown}) that is not among {known}: counted as wrong")
        spellings = [_spelling(texts[at], values[at]) for at in unknown]
        positions[unknown] = len(classes.names) + np.unique(spellings, return_inverse=True)[1]
    return np.asarray(positions[codes])


def positive(true: np.ndarray, names: Mapping[int, str], stated: Sequence[str], origin: str) -> int | None:
    """The position of the positive class; None unless the labels have exactly two classes. Raises Failure.

    `true` has the class of each row, and `names` has the label of each class that occurs. `stated` is the value of the
    parameter `positive`.
    """
    if stated and (len(stated) > 1 or len(names) != 2):
        raise Failure(
            "labels",
            f"the parameter positive names one of two classes, and {origin} has {listed(map(repr, names.values()))}. "
            "Without it, each class still gets its recall and precision",
        )
    if len(names) != 2:
        return None
    positions, labels = list(names), list(names.values())
    if stated:
        (place,) = words.positions(stated, labels)
        if place == _NONE:
            raise unknown_positive(stated[0], labels, origin)
        return int(positions[place])
    chosen = positive_class({names[at]: int(np.sum(true == at)) for at in positions})
    return positions[labels.index(chosen)]


def unknown_positive(stated: str, labels: Sequence[str], origin: str) -> Failure:
    return Failure(
        "labels", f"{origin} has no label {stated!r} for the parameter positive, only {listed(map(repr, labels))}"
    )


def spelling_codes(labels: Labels) -> np.ndarray:
    """A number for each row, which is the same for all spellings of a label."""
    texts, values, codes = labels.distinct()
    spellings = [_spelling(text, value) for text, value in zip(texts, values, strict=True)]
    return np.asarray(np.unique(spellings, return_inverse=True)[1][codes])


def number(text: str) -> float:
    """The number that the name of a class spells, or NaN."""
    try:
        return math.nan if "_" in text else float(text)
    except ValueError:
        return math.nan


def _paired(labels: Labels, classes: Classes, direct: np.ndarray, *, are_all: bool) -> np.ndarray | None:
    """Match the distinct labels with classes by a convention, such as counting from 1. None if none applies.

    `direct` has the matches by spelling.
    """
    texts, values, _ = labels.distinct()
    count, different = len(classes.names), sorted(set(values.tolist()))
    if classes.are_positions and different == list(range(1, count + 1)):
        return (values - 1).astype(int)
    if classes.are_positions and count == 2 and different == [-1, 1]:
        return (values > 0).astype(int)
    if (direct != _NONE).any():
        return None
    if (by_truth := _by_truth(texts, values, classes)) is not None:
        return by_truth
    if are_all and _are_indices(values, classes):
        return values.astype(int)
    if classes.are_positions and labels.origin == FOLDERS and len(texts) == count and np.isnan(values).all():
        order = {text: at for at, text in enumerate(sorted(texts))}  # as torchvision and Keras number the folders
        return np.array([order[text] for text in texts])
    return None


def _by_truth(texts: Sequence[str], values: np.ndarray, classes: Classes) -> np.ndarray | None:
    """The classes of labels such as yes and no, if the model has other words for the same, such as 1 and 0."""
    meanings = [_TRUTHS.get(words.fold(name)) for name in classes.names]
    if classes.are_positions:
        meanings = list(range(len(classes.names)))
    truths = [_TRUTHS.get(_spelling(text, value)) for text, value in zip(texts, values, strict=True)]
    if meanings not in ([0, 1], [1, 0]) or None in truths:
        return None
    return np.array([meanings.index(truth) for truth in truths])


def _are_indices(values: np.ndarray, classes: Classes) -> bool:
    """Whether the labels must be positions of the model's classes, counted from 0.

    If the classes have names, the first and the last position must both occur. Otherwise, the numbers may mean
    something else.
    """
    if not all(math.isnan(number(name)) for name in classes.names):
        return False
    are_whole = np.all(values == np.floor(values))
    if classes.are_positions:
        return bool(are_whole and values.min() >= 0 and values.max() < len(classes.names))
    return bool(are_whole and values.min() == 0 and values.max() == len(classes.names) - 1)


def _without_underscores(text: str) -> str:
    return words.fold(text.replace("_", " "))


def _spelling(text: str, value: float) -> str:
    """The normal form of a label, which is the same for all its spellings."""
    return words.fold(text if math.isnan(value) else str(value))
