"""evaluate: scores models on datasets, and ranks them."""

from typing import Annotated

from polyshare.core import api
from polyshare.core.domain.scores import METRIC_NAMES
from polyshare.registry.operations.evaluations import views
from polyshare.registry.operations.evaluations.leaderboard import leaderboard as rank
from polyshare.registry.operations.reading.evaluation import evaluation
from polyshare.registry.operations.registration.evaluations import evaluate as register_evaluation
from polyshare.registry.web.function import ApiFunction
from polyshare.registry.web.query import Query, documented
from polyshare.registry.web.route import Answer, Call, Route

_SORTS = f"{METRIC_NAMES}, or a program's named score; default: accuracy, r2, or the first named score"


class LeaderboardQuery(Query, frozen=True):
    sort: Annotated[str, documented(f"the metric to rank by: {_SORTS}")] = ""


def post(call: Call[api.Evaluate]) -> Answer:
    """Evaluate a model on a dataset. A repeated request returns the same evaluation."""
    found, is_new = register_evaluation(call.ports, call.caller, call.body)
    return Answer(201 if is_new else 200, evaluation(call.ports, call.caller, found))


def get(call: Call) -> Answer:
    """An evaluation's state and scores."""
    return Answer(200, evaluation(call.ports, call.caller, call.path["id"]))


def evaluations(call: Call) -> Answer:
    """The evaluations of a model, or on a dataset; newest first."""
    return Answer(200, views.evaluations(call.ports, call.caller, call.path["ref"]))


def leaderboard(call: Call[None, LeaderboardQuery]) -> Answer:
    """The models that the caller can read, ranked by their scores on a dataset."""
    return Answer(200, rank(call.ports, call.caller, call.path["ref"], call.query.sort))


function = ApiFunction(
    "evaluate",
    [
        Route("POST", "/", post, {200: api.Evaluation, 201: api.Evaluation}, body=api.Evaluate),
        Route("GET", "/{id}", get, {200: api.Evaluation}, auth="anyone"),
        Route("GET", "/{ref}/evaluations", evaluations, {200: api.Evaluations}, auth="anyone"),
        Route("GET", "/{ref}/leaderboard", leaderboard, {200: api.Leaderboard}, auth="anyone", query=LeaderboardQuery),
    ],
)
evaluate = function.serve
