"""Reads the retraining rules of aliases, and their rounds. The journal stores both as JSON.

A *rule* retrains an alias's model whenever a dataset gets a new version. A *round* is one such retraining: it trains a
model, evaluates it, and may *promote* it by moving the alias to it.
"""

from __future__ import annotations

from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare.core.api import Outcome
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Caller
from polyshare.registry.catalogue.assets import BriefAsset
from polyshare.registry.catalogue.tables import assets, retraining

RULE = "rule"  # the `topic` of a rule's row; the `topic` of a round's row is the id of its dataset
RULES = sa.select(retraining).where(retraining.c.topic == RULE, retraining.c.state.is_not(None))


class Rule(msgspec.Struct, frozen=True, kw_only=True):
    organisation: str
    name: str
    alias: str
    asset: str  # a version of the name; a round is stored in this version's journal until the round has a model
    at: float
    dataset: str  # org/name
    after: int  # the dataset's newest version when the rule was made
    like: str  # the id of the model whose training it repeats
    creator: Caller
    charset: str | None = None  # of the new data
    renewed: float = 0.0  # when an admin last set the same rule again
    known_revocations: list[str] = []  # the ids of the dataset's versions that were revoked when it was last set


class RoundComparison(msgspec.Struct, frozen=True):
    """The evaluations for one requirement of the alias: of the round's model, and of the version to be replaced."""

    metrics: list[str]
    evaluation: str
    previous: str | None
    # An evaluation of both on the rows that neither has seen, if one has seen rows of the dataset.
    on_common_rows: str | None = None


class Round(msgspec.Struct, frozen=True, kw_only=True):
    """The state of a round. It has no scores and no messages of jobs, because some of its readers may not see those."""

    dataset: str  # an id, as are the other assets
    version: int  # of the dataset
    rule: float  # the `at` of its rule
    started: float
    is_private: bool  # whether its model is private until it is promoted
    model: str | None = None
    comparisons: list[RoundComparison] = []
    outcome: Outcome = "running"
    reason: str | None = None
    failed_job: str | None = None
    # The translation whose callers the new model would break, and the new model's translation.
    breaks: tuple[str, str] | None = None


def read_rule(row: sa.Row[Any]) -> Rule:
    return decoding.convert(row.state, Rule)


def rules_of(connection: sa.Connection, organisation: str, name: str | None) -> dict[str, Rule]:
    """The rules of a name, by alias."""
    query = RULES.filter_by(organisation=organisation, name=name).order_by(retraining.c.alias)
    return {row.alias: read_rule(row) for row in connection.execute(query)}


def of_alias(organisation: str, name: str | None, alias: str) -> sa.Select[Any]:
    """A query for the states of an alias's rule and rounds, the last changed one first."""
    query = sa.select(retraining.c.state).filter_by(organisation=organisation, name=name, alias=alias)
    return query.order_by(retraining.c.at.desc())


def rounds_of(connection: sa.Connection, rule: Rule, most: int) -> list[Round]:
    """Return the newest rounds of an alias, even from earlier rules, newest first. Only the first can be running."""
    query = of_alias(rule.organisation, rule.name, rule.alias).where(retraining.c.topic != RULE).limit(most)
    return [decoding.convert(state, Round) for state in connection.scalars(query)]


def last_round(connection: sa.Connection, rule: Rule) -> Round | None:
    return next(iter(rounds_of(connection, rule, 1)), None)


def handled_version(rule: Rule, last: Round | None) -> int:
    """The number of the dataset's newest version that needs no further round."""
    return last.version if last and last.rule == rule.at else rule.after


def dataset_versions(rule: Rule) -> sa.Select[Any]:
    """A query for the ids of the versions of a rule's dataset."""
    organisation, _, name = rule.dataset.partition("/")
    return sa.select(assets.c.id).filter_by(organisation=organisation, name=name)


def round_of(connection: sa.Connection, model: BriefAsset) -> Round | None:
    """The round that trained a model, if there is one."""
    if model.retrained_for is None:
        return None
    query = of_alias(model.organisation, model.name, model.retrained_for).filter_by(asset=model.id)
    state = connection.scalar(query.where(retraining.c.state["model"].as_string() == model.id))
    return None if state is None else decoding.convert(state, Round)
