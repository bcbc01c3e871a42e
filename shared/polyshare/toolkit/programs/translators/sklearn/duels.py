"""Counts the votes of classifiers that decide between each pair of classes."""

from __future__ import annotations

import itertools

import numpy as np

from polyshare.toolkit.programs.translators.sklearn.builder import Builder


def pairs(classes: int) -> list[tuple[int, int]]:
    """All pairs of classes, in the order of scikit-learn's duels."""
    return list(itertools.combinations(range(classes), 2))


def votes(build: Builder, first_wins: str, classes: int) -> str:
    """The number of duels that each class has won. `first_wins` has a boolean for each pair."""
    first, second = _sides(classes)
    return build.affine(build.cast(first_wins, build.dtype), first - second, second.sum(axis=0))


def ranked_votes(build: Builder, first_wins: str, leads: str, classes: int) -> str:
    """The votes plus a fraction that orders classes with equal votes. `leads` are those of each pair's first class."""
    first, second = _sides(classes)
    margins = build.node("MatMul", leads, build.number(first - second))
    bound = build.node("Add", build.node("Abs", margins), build.number(1))
    below_a_third = build.node("Div", margins, build.node("Mul", bound, build.number(3)))
    return build.node("Add", votes(build, first_wins, classes), below_a_third)


def _sides(classes: int) -> tuple[np.ndarray, np.ndarray]:
    """Two matrices [pairs, classes] that mark the first and the second class of each pair."""
    first, second = np.array(pairs(classes)).T
    return np.eye(classes)[first], np.eye(classes)[second]
