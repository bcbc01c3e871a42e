"""Builds the rows of a table that compares models, from the models' training logs and evaluations.

The command line and the web page both show this table.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from polyshare.core.api.evaluate import Evaluation
from polyshare.core.domain.metrics import as_field
from polyshare.core.domain.scores import OF_POSITIVE
from polyshare.core.domain.training_log import STEPS

EVALUATED_KINDS = ("model", "imported_model", "translation")


def curve_facts(last_values: Mapping[str, float]) -> dict[str, float | str]:
    """Rows such as `last logged loss`, from the last value of each metric in a log."""
    return {f"last logged {name}": as_field(value) for name, value in last_values.items() if name not in STEPS}


def evaluation_facts(newest_first: Sequence[Evaluation]) -> dict[str, float]:
    """Rows such as `evaluated f1 on acme/march@1 (labels in late)`. Scores share a row only if they are comparable."""
    found: dict[str, float] = {}
    for evaluation in newest_first:
        for metric, score in evaluation.scores.items():
            terms = ", ".join(_terms(evaluation, metric))
            name = f"evaluated {metric} on {evaluation.dataset}"
            found.setdefault(f"{name} ({terms})" if terms else name, score.value)
    return found


def _terms(evaluation: Evaluation, metric: str) -> Iterator[str]:
    """Yields the conditions, apart from the model, that distinguish this score from others on the same dataset."""
    if evaluation.target:
        yield f"labels in {evaluation.target}"
    if evaluation.positive and metric in OF_POSITIVE:
        yield f"positive class {evaluation.positive}"
    yield from (f"{name}={value}" for name, value in sorted(evaluation.reading.items()))
    if evaluation.reduced_to:
        yield evaluation.reduced_to
    if evaluation.rounded:
        yield "rounded"
    if evaluation.trained_on:
        yield f"trained on {evaluation.trained_on}"
    yield from evaluation.recalls
