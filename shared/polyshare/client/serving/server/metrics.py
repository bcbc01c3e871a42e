"""Counts requests and predictions for GET /metrics of `polyshare serve`.

No caller can add a Prometheus series, because routes, problems and labels come from fixed sets.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import accumulate
from typing import Any

from polyshare.client.serving.model import Model
from polyshare.core.telemetry import prometheus
from polyshare.core.telemetry.metrics import SERVER, MetricSample
from polyshare.toolkit.inference import Answers

MOST_LABELS = 1000
_NUMBERED_LABELS = range(-1, MOST_LABELS)  # of a model without classes: clusters, or -1 for an outlier
_OTHER_LABELS = "(other)"
_DURATION = "polyshare.serve.request.duration"
_BOUNDS = (*SERVER[_DURATION].bounds, math.inf)


class ServerMetrics:
    """The counters of one server. Only the event loop's thread may use them."""

    def __init__(self) -> None:
        self._requests: Counter[tuple[str, int]] = Counter()  # by route and status
        self._refusals: Counter[str] = Counter()  # by problem
        self._durations: defaultdict[str, _Histogram] = defaultdict(_Histogram)  # by route
        self._answers: _AnswerCounts | None = None

    def count_request(self, route: str, status: int, seconds: float) -> None:
        self._requests[route, status] += 1
        self._durations[route].add(seconds)

    def count_refusal(self, problem: str) -> None:
        self._refusals[problem] += 1

    def count_answers(self, model: Model, answers: Answers) -> None:
        self._answers_of(model).add(answers)

    def exposition(self, model: Model | None) -> bytes:
        """The answer to a scrape. `model` is the served one, if there is any."""
        samples = [MetricSample("polyshare.serve.ready", model is not None), *self._request_samples()]
        if model is not None:
            identity = {"model": model.version, "contract": model.contract, "translation": model.translation}
            samples.append(MetricSample("polyshare.serve.model", 1, identity))
            samples += self._answers_of(model).samples()
        return prometheus.exposition(SERVER, samples)

    def _answers_of(self, model: Model) -> _AnswerCounts:
        """The counts for this model's version. A new version replaces them, because a server can see thousands."""
        if self._answers is None or self._answers.version != model.version:
            self._answers = _AnswerCounts(model)
        return self._answers

    def _request_samples(self) -> Iterator[MetricSample]:
        for (route, status), count in self._requests.items():
            yield MetricSample("polyshare.serve.requests", count, {"route": route, "status": str(status)})
        for problem, count in self._refusals.items():
            yield MetricSample("polyshare.serve.refusals", count, {"problem": problem})
        for route, histogram in self._durations.items():
            yield from histogram.samples({"route": route})


class _Histogram:
    def __init__(self) -> None:
        self._counts = [0] * len(_BOUNDS)
        self._seconds = 0.0

    def add(self, seconds: float) -> None:
        self._counts[bisect_left(_BOUNDS, seconds)] += 1
        self._seconds += seconds

    def samples(self, labels: dict[str, str]) -> Iterator[MetricSample]:
        for bound, count in zip(_BOUNDS, accumulate(self._counts), strict=True):
            yield MetricSample(_DURATION, count, labels | {"le": str(bound).replace("inf", "+Inf")}, "_bucket")
        yield MetricSample(_DURATION, self._seconds, labels, "_sum")
        yield MetricSample(_DURATION, sum(self._counts), labels, "_count")


class _AnswerCounts:
    """Counts one version's predicted labels, and its input values far outside the range of the training data.

    An unknown label is counted without its name, because it can quote an input.
    """

    def __init__(self, model: Model) -> None:
        classes = model.classes[:MOST_LABELS]
        self.version = model.version
        self._names = {label: str(label) for label in classes or _NUMBERED_LABELS}
        self._labels = Counter({str(label): 0 for label in classes})  # Prometheus sees no increase of a new series
        self._far_values: Counter[str] = Counter()  # by column

    def add(self, answers: Answers) -> None:
        for label, count in Counter(_labels_in(answers)).items():
            self._labels[self._names.get(label, _OTHER_LABELS)] += count
        for column, count in answers.far_values.items():
            self._far_values[column] += count

    def samples(self) -> Iterator[MetricSample]:
        for label, count in self._labels.items():
            yield MetricSample("polyshare.serve.labels", count, {"model": self.version, "label": label})
        for column, count in self._far_values.items():
            yield MetricSample("polyshare.serve.far_values", count, {"model": self.version, "column": column})


def _labels_in(answers: Answers) -> list[Any]:
    """The label of each row, or of each box."""
    if answers.has_objects:
        return [label for image in answers.outputs.get("labels", ()) for label in image.tolist()]
    labels = answers.outputs.get("label")
    return [] if labels is None else list(labels.ravel().tolist())
