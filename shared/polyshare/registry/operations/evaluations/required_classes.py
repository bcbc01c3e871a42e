"""Checks the classes that a requirement names. With a misspelt one, no version could ever meet it."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

import sqlalchemy as sa

from polyshare.core.domain.assets import Caller
from polyshare.core.domain.scores import find_class, split_metric
from polyshare.core.domain.selection import few
from polyshare.errors import Invalid
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.operations.evaluations.views import usable_on
from polyshare.toolkit.inference import items_of


def scored_classes(
    connection: sa.Connection, caller: Caller, model: Asset, dataset: Asset, parameters: Mapping[str, str], now: float
) -> list[str]:
    """The dataset's labels, from the evaluations of all versions of a model that could meet the requirement."""
    versions = f"{model.organisation}/{model.name}@"
    labels: list[str] = []
    for evaluation in usable_on(connection, caller, dataset.id, now):
        is_read_alike = evaluation.parameters == parameters and not evaluation.inherited
        if is_read_alike and (evaluation.model or "").startswith(versions):
            labels += [scored.name for scored in evaluation.classes]
    return list(dict.fromkeys(labels))


def check_classes(
    metrics: Collection[str],
    parameters: Mapping[str, str],
    model: Asset,
    of_model: Sequence[str],
    dataset: Asset,
    of_dataset: Sequence[str],
) -> None:
    """Raises Invalid if a metric or the parameter `positive` names an unknown class.

    The dataset's labels (`of_dataset`) decide. While they are unknown, the model's classes (`of_model`) decide.
    """
    named = [label for _, label in map(split_metric, sorted(metrics)) if label is not None]
    if of_dataset:  # an evaluation has accepted the parameter `positive` already
        if unknown := _first_unknown(named, of_dataset):
            raise Invalid(f"{dataset.reference} has no class {unknown!r} with scores, only {_listed(of_dataset)}")
    elif of_model:
        named += items_of(parameters.get("positive", ""))
        if unknown := _first_unknown(named, of_model):
            raise Invalid(
                f"{model.reference} has no class {unknown!r}, only {_listed(of_model)}. If {dataset.reference} has "
                "this label, first evaluate the model on it, with the requirement's parameters"
            )


def _first_unknown(labels: Sequence[str], classes: Sequence[str]) -> str | None:
    return next((label for label in labels if find_class(label, classes) is None), None)


def _listed(classes: Sequence[str]) -> str:
    return few([repr(name[:80]) for name in sorted(classes)], 20)
