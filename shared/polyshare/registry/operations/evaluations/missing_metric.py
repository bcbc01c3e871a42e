"""Explains why an evaluation lacks a metric, and how to get it."""

from __future__ import annotations

from polyshare.core.api import Evaluation
from polyshare.core.domain.scores import OF_CLASS, OF_RANKING, PARTNER_METRICS, split_metric
from polyshare.core.domain.selection import few


def why_missing(found: Evaluation, metric: str, command: str = "polyshare evaluate") -> str:
    """The reason, from the fields that the caller may see. `command` evaluates the model again."""
    if found.scorer:
        return f"of its scoring program, use a named score: {', '.join(found.scorer.names)}"
    name, label = split_metric(metric)
    others = f"use one of {', '.join(found.scores)}"
    if "accuracy" not in found.scores or name not in (*OF_RANKING, *OF_CLASS):
        return others
    if found.rounded and metric not in PARTNER_METRICS:
        return f"only readers of the dataset get that metric; {others}"
    if not found.classes:  # a partner sees none, and several targets have none
        return f"an older evaluation can lack it, so run: {command}. If the new one lacks it too, {others}"
    if label is not None:
        return f"the classes with scores are {few([repr(one.name) for one in found.classes])}"
    if name in OF_CLASS:
        return f"the labels don't have exactly two classes, so name one, as in {name}:{found.classes[0].name}"
    return f"it needs labels of two or more classes, and a model that gives probabilities or scores; {others}"
