"""The function evaluate: scores of models on datasets."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from msgspec import Meta, Struct

from polyshare.core.api.common import Address, Id, Name, Organisation, Ref, Request, Shown, Size, Time
from polyshare.core.api.govern import Column, EvaluationGrant, ReadingParameters
from polyshare.core.api.scorer import Scorer
from polyshare.core.domain.notebook_tables import table
from polyshare.core.domain.scores import METRICS, find_class, split_metric

EvaluationPart = Literal["evaluation", "model", "source", "dataset", "program"]


class Evaluate(Request, kw_only=True, omit_defaults=True):
    """Score a model's ONNX translation on a dataset, or on its folder `test` if it has one."""

    model: Ref
    """A model, or one of its translations."""
    dataset: Ref
    by: Column | None = None
    """Also score the rows of each value of this column."""
    parameters: ReadingParameters = {}
    """How to read the dataset, such as `target`, the column of the labels."""
    against: Ref | None = None
    """Another model or translation. Both are also scored on the rows that neither was trained on."""
    scorer: Scorer | None = None
    """Your own scoring program, instead of the built-in metrics."""
    for_alias: Name | None = None
    """Take `scorer` and `parameters` from the requirement that this alias of the model has on the dataset."""
    organisation: Organisation | None = None
    """Required for publishers of several organisations."""
    allow_revoked: bool = False
    seconds: Annotated[int, Meta(ge=1, le=604_800)] | None = None
    """Time limit."""
    memory: Annotated[int, Meta(ge=64 * 1024**2, le=2**50)] | None = None
    """Memory limit, in bytes."""


class Score(Struct, omit_defaults=True):
    """A metric, its 95% confidence interval, and the value of a trivial model. A rounded score has only its value."""

    value: float
    low: float | None = None
    high: float | None = None
    baseline: float | None = None
    previous: float | None = None
    """If the rows have a time: the score of repeating the label of the row before."""


class Group(Struct):
    """The scores of a part: of the rows with one value in the column `by`, of one class, or of one target."""

    name: str
    rows: Size
    scores: dict[str, Score]


class Scoring(Struct, kw_only=True):
    """The file evaluation.json, which is the result of an evaluation's job."""

    schema: Literal["polyshare/evaluation/1"]
    task: Literal["classification", "regression"]
    target: str
    """The columns of the labels; empty for folders of classes, and for arrays."""
    rows: Size
    inherited: dict[str, str] = {}
    """The parameters of the model's training that changed the scored rows, their labels or the positive class."""
    scores: dict[str, Score]
    counts: dict[str, Any] = {}
    """`classes` and `confusion`, with a row for each true class; or `edges` and `residuals`, a histogram."""
    positive: str | None = None
    """If there are two classes: the one that `recall`, `precision` and `average_precision` refer to."""
    classes: list[Group] = []
    """The recall and the precision of each class."""
    targets: list[Group] = []
    """The scores of each target, if there are several. Then `scores` has their means."""
    by: str | None = None
    groups: list[Group] = []
    unscored_files: Size = 0
    """The number of files that could have labelled rows, and were left out. The warnings name them."""
    notices: list[str] = []
    warnings: list[str] = []


class Against(Struct, kw_only=True):
    """The scores of an evaluated model and of another one, on the rows that neither was trained on."""

    model: str | None
    """Null if the caller can't read it."""
    rows: Size
    scores: dict[str, tuple[float, float]]
    """By metric: of the evaluated model, and of the other one. Empty for fewer than 30 rows."""


class Evaluation(Shown, kw_only=True):
    """An evaluation, as far as the caller may see it."""

    _shown = "model dataset state rows scores warnings error revoked id"

    id: Id
    state: str
    """queued, running, publishing, evaluated or failed."""
    finished: bool
    """Whether it has ended, and its result is on the ledger."""
    address: Address | None
    created: Time
    requested_by: Name
    model: str | None
    """org/name@version, or a UUID. Null if the caller can't read the model."""
    translation: Id | None
    reduced_to: str | None = None
    """float16 or int8, if the translation is a smaller one."""
    dataset: str
    revoked: list[EvaluationPart] = []
    """`source` is an asset that the model or its translation was made from."""
    erased: list[EvaluationPart] = []
    rounded: bool = False
    """The caller can't read the dataset, and gets only rounded scores, or an error from a fixed list."""
    scores: dict[str, Score] = {}
    """By metric. A scoring program's have a label such as `map@3fa9c1d2e4b5`, with the beginning of its hash."""
    scorer: Scorer | None = None
    """The program that computed the scores, unless they are the built-in metrics."""
    positive: str | None = None
    """If there are two classes: the one that `recall`, `precision` and `average_precision` refer to."""
    classes: list[Group] = []
    """The recall and the precision of each class."""
    error: str | None = None
    warnings: list[str] = []
    trained_on: str | None = None
    """If the model was trained on scored rows: `this dataset`, `a copy of this dataset`, `another version of this
    dataset` or `rows of this dataset`. The scores of a program are then void."""
    target: str | None = None
    rows: Size | None = None
    parameters: dict[str, str] = {}
    inherited: dict[str, str] = {}
    """The parameters of the model's training that changed the scored rows, their labels or the positive class."""
    by: str | None = None
    against: Against | None = None
    details: Scoring | None = None
    """The confusion matrix or the residuals, the groups and the targets. Lists don't contain them.

    Its `scores` has only the metrics that every group has too.
    """

    @property
    def reading(self) -> dict[str, str]:
        """The stated and the inherited parameters that decide which rows and labels are scored, without `target`."""
        used = {name: value for name, value in self.inherited.items() if name != "positive"} | self.parameters
        return {name: value for name, value in used.items() if name not in ("target", "time", "group")}

    @property
    def recalls(self) -> list[str]:
        """Labels such as `dataset revoked`, for each part that is revoked or erased."""
        return [*(f"{part} revoked" for part in self.revoked), *(f"{part} erased" for part in self.erased)]

    def score(self, metric: str) -> Score | None:
        """The score of a metric such as `f1`, or of one class, such as `recall:fault`. None if there is none.

        A program's score is found by its label, and by its name unless a built-in metric has that name.
        """
        if self.scorer and metric not in METRICS:
            return self.scores.get(metric) or self.scores.get(self.scorer.label(metric))
        name, label = split_metric(metric)
        if label is None:
            return self.scores.get(name)
        place = find_class(label, [one.name for one in self.classes])
        return None if place is None else self.classes[place].scores.get(name)

    def to_row(self) -> dict[str, Any]:
        row = super().to_row()
        del row["scores"]
        return row | {name: score.value for name, score in self.scores.items()}


class Evaluations(Struct):
    """The evaluations of a model, or on a dataset; newest first."""

    evaluations: list[Evaluation]
    grant: EvaluationGrant | None = None
    """The grant by which a caller who can't read the dataset evaluates on it."""
    truncated: bool = False
    """There are older evaluations."""

    def _repr_html_(self) -> str:
        return table([one.to_row() for one in self.evaluations])


class Ranked(Struct):
    """A place in a ranking."""

    rank: int | None
    """Equal scores share a rank. A model has none if it is recalled, or was trained on scored rows."""
    evaluation: Evaluation
    """Its `scores` also has the ranking's metric, even if that is the metric of one class."""
    overlaps: list[int] = []
    """The better ranks whose confidence intervals overlap with this one: those differences can be chance."""
    scores: dict[str, Score] = {}
    """The scores that can be compared with those of the other places."""


class Ranking(Struct):
    """Models that were scored on the same labels of the same rows, the best first."""

    metric: str
    places: list[Ranked]
    lower_is_better: bool = False

    @property
    def columns(self) -> dict[str, Score]:
        """Each metric that any place has, with the score of the first such place. The ranking's metric comes first."""
        found = {self.metric: self.places[0].evaluation.scores[self.metric]}
        for place in self.places:
            for metric, score in place.scores.items():
                found.setdefault(metric, score)
        return found


class Leaderboard(Struct):
    """A dataset has several rankings if its evaluations used other labels, other rows or other scoring programs."""

    dataset: str
    rankings: list[Ranking]
    hidden: Size = 0
    """The number of further evaluations that the caller sees, but whose models they can't read."""
    truncated: bool = False
    """Only the newest evaluations are ranked."""

    def _repr_html_(self) -> str:
        return "".join(
            table([{"rank": place.rank, **place.evaluation.to_row()} for place in ranking.places])
            for ranking in self.rankings
        )
