"""Chooses the positive one of two classes: the one that a model is meant to find, such as a fault.

The rule uses only the labels. A built-in trainer records its result, since other rows can have another rarer class.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from polyshare.toolkit.data.cells import words

NO_AND_YES = (("0", "1"), ("false", "true"), ("no", "yes"), ("n", "y"), ("negative", "positive"), ("neg", "pos"))
_INLIERS = ("normal", "inlier", "ok", "healthy")
_OUTLIERS = ("anomaly", "abnormal", "outlier", "fault", "failure", "defect")
_ENDING = re.compile(r"(?:ure|ive|ous|ed|ie|y)?s?$")  # the forms of a word mean the same: fail, failed, failures


def positive_class(rows: Mapping[str, int]) -> str:
    """The positive one of two labels: by their meaning, else the rarer, else the first. `rows` counts their rows."""
    return by_meaning(*rows) or min(sorted(rows), key=rows.__getitem__)


def by_meaning(one: str, other: str) -> str | None:
    """The label that means yes or an outlier, if the two labels say so."""
    for negative, positive in ((one, other), (other, one)):
        if (words.fold(negative), words.fold(positive)) in NO_AND_YES:
            return positive
    return by_name(one, other)


def by_name(one: str, other: str) -> str | None:
    """The label of the outliers, if a label is a word such as anomaly or normal."""
    if _oddness(one) == _oddness(other):
        return None
    return max(one, other, key=_oddness)


def names_inliers(label: str) -> bool:
    return words.fold(label) in _INLIERS


def _oddness(label: str) -> int:
    """1 for a word for outliers, -1 for a word for inliers, and 0 for any other label."""
    names_outliers = _stem(label) in map(_stem, _OUTLIERS)
    return names_outliers - names_inliers(label)


def _stem(word: str) -> str:
    return _ENDING.sub("", words.fold(word))
