"""Finds the trainings and translations whose work files, logs and reports can contain copies of an asset.

This is the rule of `access.is_work_reader`, from the side of the input: after its erasure, nobody can read these files.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import sqlalchemy as sa

from polyshare.core.domain.assets import Kind
from polyshare.core.domain.saved import RESUMED
from polyshare.registry.catalogue.files import REPORT, WORK
from polyshare.registry.catalogue.jobs import UNFINISHED
from polyshare.registry.catalogue.stages import WORK_ERASED, lacks_stage
from polyshare.registry.catalogue.tables import assets, files, jobs, log_pieces, parents

_child, _link = assets.alias("child"), parents.alias("link")
_CHILDREN = (
    sa.select(_child.c.id)
    .join(_link, _link.c.asset == _child.c.id)
    .where(_child.c.kind.in_((Kind.MODEL, Kind.TRANSLATION)), _child.c.record.is_not(None))
)
_READERS = _CHILDREN.where(_link.c.role != "model")  # a model's own translations are erased with it
_GOT_WORK = sa.or_(
    _link.c.role == RESUMED,
    _child.c.request["examples"].as_boolean(),
    _child.c.erased.is_not(None),  # its request is no longer known
)
_HEIRS = _CHILDREN.where(_link.c.role.in_(("model", RESUMED)), _GOT_WORK)
_FIRST_READER = _READERS.where(_link.c.parent == assets.c.id).limit(1)  # for EXISTS, PostgreSQL reads all links
_HAS_REPORT = (assets.c.kind == Kind.MODEL) & sa.or_(
    sa.exists().where(files.c.asset == assets.c.id, files.c.part == REPORT),
    sa.exists().where(log_pieces.c.asset == assets.c.id),
    jobs.c.log_tail != "",
)

# For an erased asset: its erasure has not yet deleted all such work files.
AWAITS_WORK = lacks_stage(assets.c.id, WORK_ERASED) & _FIRST_READER.scalar_subquery().is_not(None)


class Consumer(NamedTuple):
    """A training or a translation that may have copied an asset into its work files."""

    id: str
    has_work: bool
    has_report: bool  # or a log; False for a translation, whose report can't quote the data
    is_unfinished: bool
    last_report: float  # of its job; 0 if there was none

    @property
    def has_copies(self) -> bool:
        return self.has_work or self.has_report


def consumer_ids(sources: Sequence[str]) -> sa.Select[str]:
    """A query for the assets whose jobs read these sources, or got work files from such a job, through any chain."""
    found = _READERS.where(_link.c.parent.in_(sources)).cte(recursive=True)
    found = found.union(_HEIRS.where(_link.c.parent == found.c.id))
    return sa.select(found.c.id)


def consumers_of(connection: sa.Connection, sources: Sequence[str]) -> list[Consumer]:
    """The assets of `consumer_ids` that are not erased themselves, the oldest first."""
    has_work = sa.exists().where(files.c.asset == assets.c.id, files.c.part == WORK)
    query = sa.select(
        assets.c.id, has_work, _HAS_REPORT, jobs.c.state.in_(UNFINISHED), sa.func.coalesce(jobs.c.last_report, 0.0)
    )
    query = query.join(jobs, jobs.c.asset == assets.c.id).order_by(assets.c.id)
    query = query.where(assets.c.id.in_(consumer_ids(sources)), assets.c.erased.is_(None))
    return [Consumer(*row) for row in connection.execute(query)]
