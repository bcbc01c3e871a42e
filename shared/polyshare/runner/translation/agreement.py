"""Decides whether an ONNX file agrees with the original, or *native*, model (docs/reference/certificate.md).

The *gate*, a program in a sandbox, measures how their answers differ. This module defines those measures, the
tolerances and the verdict. The compared rows are grouped by their *origin*, such as "test" for real rows and "random"
for generated ones. A *jump* is a discontinuity of the model, where a rounding error can change the answer.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Literal

import msgspec

from polyshare.core.domain import decoding
from polyshare.errors import Invalid

# `agrees_on_generated_inputs`: nothing is known of the values that the model is used on.
# `approximates`: a model in float16 or int8, whose loss is measured.
# `untested`: a detector that found no object in a real image.
Verdict = Literal["agrees", "agrees_except", "agrees_on_generated_inputs", "approximates", "untested", "disagrees"]

JUDGED = (
    "test",
    "file",
    "resized",
    "random",
    "edge",
    "branch",
    "again",
    "nan",
    "unknown",
    "searched",
)  # origins that count for the verdict
_USUAL = ("test", "random")  # origins whose rows are like those in real use
MIN_ROWS = 64  # compared rows needed for a certificate
MAX_ROWS = 1_000_000  # that a sandbox may report: the time of lower_bound grows with them
CONFIDENCE = 0.95


class Tolerance(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An answer is within the tolerance if |onnx − native| ≤ absolute × scale + relative × |native|, where scale is the
    size of the native model's ordinary answers to this output."""

    absolute: float
    relative: float

    def __post_init__(self) -> None:
        if not (0 <= self.absolute < math.inf and 0 <= self.relative < math.inf):
            raise ValueError("a tolerance is a finite number, zero or above")


# By the lowest precision in the computation of the output. A translation can tighten them, never loosen them.
TOLERANCES: Mapping[str, Tolerance] = {
    "float16": Tolerance(absolute=5e-3, relative=5e-3),
    "float32": Tolerance(absolute=2e-5, relative=1e-4),
    "float64": Tolerance(absolute=1e-9, relative=1e-8),
}
# A sound's quiet frequencies carry the rounding errors of its loud ones, and most networks take their logarithms.
SPECTRUM_TOLERANCES: Mapping[str, Tolerance] = {**TOLERANCES, "float32": Tolerance(absolute=2e-3, relative=1e-4)}
REPEATED = "when they are repeated: it depends on chance, the time or earlier calls"
REGROUPED = "in a larger batch: it depends on the number of rows, or on other rows"
_ONE_SIZE = 'State its only size in a --signature such as {"image": [{"size": [480, 640]}, {"divide": 255}]}'
_WITH_OBJECTS = "Translate again with --example FOLDER, whose images contain objects"
MOST_TIED = 0.1  # share of test and random rows whose label differs because the native scores are tied
MAX_AFFECTED = 0.001  # share of inputs where a discontinuous model may land on the other side of a jump


class Measures(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Counts and largest differences over some inputs."""

    rows: int
    rows_outside: int  # with an answer outside the tolerance, or a label that differs without a tie
    nonfinite_differs: int  # rows where NaN or infinities differ
    shape_differs: int
    labels_differ: int  # for scores without a label: rows whose largest score belongs to another class
    labels_tied: int  # labels that differ where the native scores are tied within the tolerance
    max_ulp: int  # in the type of the ONNX output; at most 2^53 − 1
    max_absolute: float
    max_relative: float  # over answers above the absolute tolerance

    def __post_init__(self) -> None:
        if not 0 <= self.labels_differ <= self.rows <= MAX_ROWS:
            raise ValueError(f"labels differ in {self.labels_differ} of {self.rows} rows; there are 0 to {MAX_ROWS}")


class Answered(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Rows of one origin, by who answered them."""

    rows: int
    both: int
    native_refused: int
    onnx_failed: int  # the native model answered, but ONNX Runtime failed


class Stability(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Rows that the native model answered twice, and how many of the second answers are outside the tolerance."""

    rows: int
    repeated: int  # in the same batch as before
    regrouped: int  # in a larger batch


class Output(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The measures of one output."""

    name: str
    role: Literal["label", "scores", "values"]
    method: str  # the native method that gives it
    dtype: str
    precision: Literal["float16", "float32", "float64"]
    jumps: list[str]  # discontinuous operators before it; empty for a continuous output
    scale: float
    by_origin: dict[str, Measures]
    cast: Measures | None  # the native model on cast inputs against itself on the registered ones; never judged
    nan_open: list[str] = []  # operators before it whose answer to NaN is undefined: such rows are not judged
    classes: list[str] = []  # of a label, in the order of its scores
    probability: bool = False  # from Sigmoid or Softmax
    has_classes: bool = False  # a label, or scores whose largest stands for one

    @property
    def judged(self) -> tuple[str, ...]:
        """The origins that count for the verdict."""
        return tuple(origin for origin in JUDGED if origin != "nan" or not self.nan_open)

    @property
    def is_label(self) -> bool:
        return self.role == "label" or self.dtype == "string"

    @property
    def has_continuous_scores(self) -> bool:
        return self.role == "scores" and not self.jumps

    @property
    def judged_measures(self) -> dict[str, Measures]:
        """The measures of the origins that count for the verdict."""
        return {origin: m for origin, m in self.by_origin.items() if origin in self.judged}


class Loss(msgspec.Struct, frozen=True):
    """How an output of a reduced model differs from the native one on registered rows."""

    output: str
    rows: int
    labels: int  # one for each row, token or pixel; 0 if the output has no classes
    labels_changed: int
    relative_error: float | None  # |onnx − native| / |native| in the Euclidean norm, over all rows
    cosine: float | None  # the mean over the rows

    @property
    def share(self) -> float:
        return self.labels_changed / self.labels if self.labels else self.relative_error or 0.0

    def __str__(self) -> str:
        if self.labels:
            return f"{self.labels_changed} of {self.labels} labels of {self.output!r} change on {self.rows} real rows"
        return f"the relative error of {self.output!r} on {self.rows} real rows; cosine {self.cosine or 0:.4f}"


class ComparedBoxes(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The boxes of both models together (polyshare.toolkit.programs.box_sets)."""

    same: int
    tied: int
    other: int


class Measured(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The gate's measures over all rounds of inputs."""

    answered: dict[str, Answered]
    native_refusals: list[str]
    onnx_failures: list[str]
    ratios: list[float]  # per round, the largest difference of a judged row as a multiple of the tolerance
    outputs: list[Output]
    stability: Stability = Stability(0, 0, 0)
    differing: list[str] = []  # some inputs without agreement, by their place
    losses: list[Loss] = []
    boxes: dict[str, ComparedBoxes] | None = None  # of a detector, by origin


class Bound(msgspec.Struct, frozen=True):
    """Agreement of classes over independent rows, with a one-sided Clopper–Pearson bound."""

    origin: str
    rows: int
    agreeing: int
    lower_bound: float
    confidence: float = CONFIDENCE
    output: str = ""


def judge(measured: Measured, most_affected: float) -> tuple[Verdict, list[str]]:
    """The verdict, and the reasons for it if the translation does not agree everywhere."""
    if measured.boxes is not None:
        return _judge_boxes(measured, measured.boxes)
    reasons = _unanswered(measured)
    excepted: list[str] = []
    continuous_scores = any(output.has_continuous_scores for output in measured.outputs)
    for output in measured.outputs:
        judged = output.judged_measures
        if tied := _excess_ties(output, judged):
            reasons.append(f"output {output.name!r} differs on {tied} rows where several classes have the same score")
        # Beside continuous scores, a label may differ only where they are tied, and such rows are not outside.
        may_jump = bool(output.jumps) and not (output.is_label and continuous_scores)
        if any(m.shape_differs for m in judged.values()):
            reasons.append(f"output {output.name!r} has another shape than {output.method}() gives natively")
        elif not any(m.rows_outside for m in judged.values()):
            continue
        elif may_jump and _few(judged, most_affected):
            jumps = ", ".join(output.jumps)
            excepted.append(f"output {output.name!r} differs on {_rows_outside(judged)}, where {jumps} jumps")
        else:
            reasons.append(
                f"output {output.name!r} is outside the tolerance on {_rows_outside(judged)}: "
                f"{_difference(output, judged)}"
            )
    if reasons or measured.stability.repeated:
        return "disagrees", [*_instability(measured.stability), *reasons]
    if excepted:
        return "agrees_except", excepted
    return "agrees", []


def judge_loss(measured: Measured, max_loss: float | None) -> tuple[Verdict, list[str]]:
    """The verdict on a reduced model, and its loss or the reasons for a refusal."""
    reasons = _unanswered(measured)
    for output in measured.outputs:
        usual = [m for origin, m in output.by_origin.items() if origin in _USUAL]
        if count := sum(m.nonfinite_differs + m.shape_differs for m in usual):
            reasons.append(f"output {output.name!r} is not finite, or has another shape, on {count} rows")
    if measured.stability.repeated:
        reasons.append(f"the model answers rows differently {REPEATED}")
    if reasons or not measured.losses:
        return "disagrees", reasons
    worst = max(measured.losses, key=lambda one: one.share)
    if max_loss is not None and worst.share > max_loss:
        return "disagrees", [f"the loss is {worst.share:.3g}, over --max-loss {max_loss:g} ({worst})"]
    return "approximates", [f"the loss is {worst.share:.3g} ({worst})"]


def _judge_boxes(measured: Measured, boxes: Mapping[str, ComparedBoxes]) -> tuple[Verdict, list[str]]:
    reasons = _unanswered(measured, least=1)
    by_origin = measured.outputs[0].by_origin
    wrong = {origin: one for origin, one in by_origin.items() if one.rows_outside}
    if wrong and "test" in by_origin.keys() - wrong.keys():
        reasons.append(f"the boxes differ on {_rows_outside(wrong)} of other sizes than the registered. {_ONE_SIZE}")
    elif wrong:
        reasons.append(f"the boxes differ on {_rows_outside(by_origin)}")
    if reasons:
        return "disagrees", reasons
    real = [boxes[origin] for origin in ("test", "resized") if origin in boxes]
    if not real or not all(one.same for one in real):
        tied = ", apart from boxes with equal scores" if any(one.tied for one in real) else ""
        return "untested", [f"no object was found in real images{tied}, so no box was compared. {_WITH_OBJECTS}"]
    if different := sum(one.tied + one.other for one in boxes.values()):
        total = different + sum(one.same for one in boxes.values())
        return "agrees_except", [f"{different} of {total} boxes differ, where scores are nearly equal"]
    return "agrees", []


def _unanswered(measured: Measured, least: int = MIN_ROWS) -> list[str]:
    reasons: list[str] = []
    compared = 0
    for origin, one in measured.answered.items():
        if origin in JUDGED:
            compared += one.both
            if one.onnx_failed:
                reasons.append(f"ONNX Runtime failed on {one.onnx_failed} of {one.rows} {origin} rows")
            if one.native_refused and origin in ("test", "file", "random", "edge", "again"):
                reasons.append(f"the native model refused {one.native_refused} of {one.rows} {origin} rows")
    if compared < least:
        reasons.append(f"only {compared} rows were answered by both: at least {least} are needed")
    return reasons


def _excess_ties(output: Output, judged: Mapping[str, Measures]) -> int:
    """The number of usual rows whose label differs because of a tie, if that is more than allowed; otherwise 0."""
    usual = [m for origin, m in judged.items() if origin in _USUAL]
    tied = sum(m.labels_tied for m in usual)
    if output.is_label and tied > MOST_TIED * sum(m.rows for m in usual):
        return tied
    return 0


def _rows_outside(judged: Mapping[str, Measures]) -> str:
    """Returns a text such as `3 of 2000 rows`, for the rows outside the tolerance."""
    return f"{sum(m.rows_outside for m in judged.values())} of {sum(m.rows for m in judged.values())} rows"


def _difference(output: Output, judged: Mapping[str, Measures]) -> str:
    """Describe the worst way in which an output differs."""
    if nonfinite := sum(m.nonfinite_differs for m in judged.values()):
        return f"on {nonfinite}, only one of the two answers is a finite number"
    if output.is_label:
        return "labels differ"
    return f"differences reach {max(m.max_absolute for m in judged.values()):.3g}"


def _instability(stability: Stability) -> list[str]:
    """The likely cause of a disagreement, if the native model doesn't even agree with itself."""
    if stability.repeated:
        return [f"the model answers {stability.repeated} of {stability.rows} rows differently {REPEATED}"]
    if stability.regrouped:
        return [f"the model answers {stability.regrouped} of {stability.rows} rows differently {REGROUPED}"]
    return []


def _few(judged: Mapping[str, Measures], most_affected: float) -> bool:
    """Whether few rows are outside. Searched rows don't count: a search seeks jumps, so their share means nothing.

    A row of a rare branch is not close to a jump, so it must agree.
    """
    if "branch" in judged and judged["branch"].rows_outside:
        return False
    counted = [m for origin, m in judged.items() if origin != "searched"]
    return sum(m.rows_outside for m in counted) <= most_affected * sum(m.rows for m in counted)


def bounds(measured: Measured) -> list[Bound]:
    """For outputs with classes: the agreement on test rows and on random rows, with confidence bounds."""
    found = []
    for output in measured.outputs:
        for origin in _USUAL:
            one = output.by_origin.get(origin)
            if output.has_classes and one is not None and one.rows:
                agreeing = one.rows - one.labels_differ
                found.append(Bound(origin, one.rows, agreeing, lower_bound(agreeing, one.rows), output=output.name))
    return found


def lower_bound(agreeing: int, rows: int) -> float:
    """One-sided Clopper–Pearson lower bound of a share at CONFIDENCE (C. Clopper, E. Pearson 1934), to nine digits."""
    if agreeing == 0:
        return 0.0

    def at_least(share: float) -> float:  # P(X ≥ agreeing) for X ~ Binomial(rows, share)
        logs = [
            math.lgamma(rows + 1)
            - math.lgamma(k + 1)
            - math.lgamma(rows - k + 1)
            + k * math.log(share)
            + (rows - k) * math.log1p(-share)
            for k in range(agreeing, rows + 1)
        ]
        top = max(logs)
        return math.exp(top) * math.fsum(math.exp(one - top) for one in logs)

    low, high = 0.0, 1.0
    for _ in range(60):
        middle = (low + high) / 2
        if at_least(middle) < 1 - CONFIDENCE:
            low = middle
        else:
            high = middle
    return math.floor(low * 1e9) / 1e9


def pretrained_tolerances(noise: float) -> dict[str, Tolerance]:
    """Returns the wider tolerances for a pretrained network, whose many layers amplify rounding errors.

    `noise` measures the native model's own sensitivity to rounding, so the conversion can't influence it.
    """
    return {**TOLERANCES, "float32": Tolerance(absolute=min(max(5e-4, round(1000 * noise, 4)), 5e-3), relative=1e-4)}


def tightened(requested: Mapping[str, object], defaults: Mapping[str, Tolerance] = TOLERANCES) -> dict[str, Tolerance]:
    """The default tolerances, replaced by the requested ones. Raises Invalid if one of these is looser."""
    try:
        wanted = decoding.convert(requested, dict[str, Tolerance])
    except (msgspec.ValidationError, ValueError) as error:
        raise Invalid(f"tolerances can't be read: {error}") from error
    for precision, one in wanted.items():
        default = defaults.get(precision)
        if default is None:
            raise Invalid(f"there is no tolerance for {precision[:50]!r}; there are {', '.join(TOLERANCES)}")
        if one.absolute > default.absolute or one.relative > default.relative:
            raise Invalid(
                f"the requested tolerance for {precision} is looser than the default "
                f"(absolute {default.absolute:g}, relative {default.relative:g}): it can only be tightened"
            )
    return {**defaults, **wanted}
