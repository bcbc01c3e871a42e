"""Finds the datasets that an evaluated model has learnt from. The evaluation's job compares their rows with its own.

It would be cheaper if each training stored fingerprints of its rows. But the model's readers could then test guesses
about its data.
"""

from __future__ import annotations

from dataclasses import dataclass

import sqlalchemy as sa

from polyshare.core.domain.assets import Caller, Kind
from polyshare.core.domain.channels import TEST
from polyshare.registry.catalogue.assets import Asset, find_assets
from polyshare.registry.catalogue.tables import assets, files, parents
from polyshare.registry.operations.access import readable_among
from polyshare.registry.operations.rule import models_of

_HELD_OUT = TEST, "validation"  # the roles of the inputs that a training doesn't learn from
_MOST_COMPARED, _MAX_COMPARED_BYTES = 8, 1024**3  # datasets, and their size together


@dataclass(frozen=True, slots=True)
class TrainingData:
    """The training datasets that the job gets (`compared`), and how the evaluated dataset relates to the training data.

    A relation is a phrase for warnings, such as "a copy of this dataset". It is empty for unrelated datasets.
    """

    compared: list[Asset]
    compared_relation: str
    other_relation: str  # to those that are too large, revoked, erased or hidden from the caller


def training_data(
    connection: sa.Connection, caller: Caller, translation: Asset, dataset: Asset, now: float, *, compares: bool
) -> TrainingData:
    """The datasets of a translation's model and of its base models.

    If `compares` is false, the job gets none of them.
    """
    model = models_of(connection, [translation])[translation.id]
    learnt = sa.select(parents.c.parent).where(parents.c.role.not_in(_HELD_OUT))
    above = learnt.where(parents.c.asset == model.id).cte(recursive=True)
    above = above.union(learnt.where(parents.c.asset == above.c.parent))
    query = sa.select(assets).where(assets.c.id.in_(above.select()), assets.c.kind == Kind.DATASET)
    sources = find_assets(connection, query.order_by(assets.c.created.desc(), assets.c.id))
    shown = readable_among(connection, caller, [source.id for source in sources], now)

    usable = [one for one in sources if compares and one.id in shown and not one.erased and not one.revoked]
    compared = _within_limits(connection, usable)
    others = [one for one in sources if one not in compared]
    other_relation = "" if _has_test_folder(connection, dataset) else _relation(dataset, others, shown)
    return TrainingData(compared, _relation(dataset, compared, shown), other_relation)


def _within_limits(connection: sa.Connection, datasets: list[Asset]) -> list[Asset]:
    found, room = [], _MAX_COMPARED_BYTES
    for one in datasets[:_MOST_COMPARED]:
        size = int(connection.scalar(sa.select(sa.func.sum(files.c.size)).where(files.c.asset == one.id)) or 0)
        if size <= room:
            found.append(one)
            room -= size
    return found


def _has_test_folder(connection: sa.Connection, dataset: Asset) -> bool:
    """Whether a dataset has the folder `test`. Only that folder is then scored, and no training learns from it."""
    in_folder = sa.func.substr(files.c.path, 1, len(TEST) + 1) == f"{TEST}/"
    return bool(connection.scalar(sa.select(sa.exists().where(files.c.asset == dataset.id, in_folder))))


def _relation(dataset: Asset, sources: list[Asset], shown: set[str]) -> str:
    if any(one.id == dataset.id for one in sources):
        return "this dataset"
    # Comparing a hidden source's content would confirm guesses about it.
    if any(one.id in shown and one.content_root == dataset.content_root for one in sources):
        return "a copy of this dataset"
    if dataset.name and any((one.organisation, one.name) == (dataset.organisation, dataset.name) for one in sources):
        return "another version of this dataset"
    return ""
