"""The stages that an asset has reached. Only this module and `registry.format_1` use the table `stages`.

A *stage* is a named event in an asset's history, such as "revoked", with a time and an optional detail. Users see the
stages as an asset's progress, and each new stage wakes the requests that wait for the asset. A rebuild restores only
the stages that a change in the journal adds, and the end of a translation.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from typing import Any

import sqlalchemy as sa

from polyshare.core.domain.assets import Kind
from polyshare.registry.catalogue.statements import in_list
from polyshare.registry.catalogue.tables import assets, parents, stages

REVOKED, REVOKED_ON_LEDGER = "revoked", "revoked on ledger"
ERASURE_COMPLETE = "erasure complete"
# The embedded stack has removed the erased bytes from its disk; this precedes ERASURE_COMPLETE, and its detail names
# the copies that remain.
PURGED = "purged"
SOFT_DELETE_ENDS = "soft delete ends"  # its time is when the store deletes an erased asset's files for good
WORK_ERASED = "work files erased"  # the work files of the trainings that read this erased asset are deleted
PRUNED = "pruned"  # erased only to free its space, which needs no purge
TRANSLATION_REGISTERED, NOT_TRANSLATED = "translation registered", "not translated"
# Stages of a model that contains values of its training rows.
WITHHELD, CONFIRMED = "readers withheld", "row values confirmed"
# The examples of this failed translation showed that earlier translations are wrong, so these were revoked.
REVOKED_EARLIER = "revoked earlier"
LONGEST_NAME = 32

Text = str | sa.ColumnElement[str]
Stage = sa.Row[Any]  # with the columns row, asset, stage, at and detail

_OF_ASSET = sa.select(stages).where(stages.c.asset == sa.bindparam("asset"))
_ALL = _OF_ASSET.order_by(stages.c.row)
_LAST = _OF_ASSET.order_by(stages.c.row.desc()).limit(1)
_LAST_AMONG = _LAST.where(in_list(stages.c.stage, "names"))
_LAST_EXCEPT = _LAST.where(stages.c.stage.not_in(sa.bindparam("names", expanding=True)))


def add_stage(connection: sa.Connection, asset: str, stage: str, now: float, detail: str | None = None) -> None:
    connection.execute(stages.insert(), {"asset": asset, "stage": stage, "at": now, "detail": detail})


def add_stage_once(connection: sa.Connection, asset: str, stage: str, now: float, detail: str | None = None) -> None:
    """Add a stage, unless the asset has it."""
    if not connection.scalar(sa.select(has_stage(asset, stage))):
        add_stage(connection, asset, stage, now, detail)


def add_stage_to_all(connection: sa.Connection, ids: Iterable[str], stage: str, now: float) -> None:
    if rows := [{"asset": asset, "stage": stage, "at": now} for asset in ids]:
        connection.execute(stages.insert(), rows)


def remove_stage(connection: sa.Connection, asset: str, stage: str, **equal: object) -> None:
    """Remove an asset's stages of this name. The keywords `at` and `detail` select only stages with these values."""
    connection.execute(stages.delete().filter_by(asset=asset, stage=stage, **equal))


def remove_all_stages(connection: sa.Connection, asset: str) -> None:
    connection.execute(stages.delete().where(stages.c.asset == asset))


def forget_details(connection: sa.Connection, ids: Collection[str] | sa.Select[Any]) -> None:
    """Delete the texts that can quote an asset's data, such as a failure's reason. A revocation keeps its reason."""
    connection.execute(stages.update().where(stages.c.asset.in_(ids), stages.c.stage != REVOKED).values(detail=None))


def stages_of(connection: sa.Connection, asset: str) -> Sequence[Stage]:
    """Return all stages of an asset, oldest first."""
    return connection.execute(_ALL, {"asset": asset}).all()


def last_among(connection: sa.Connection, asset: str, *names: str) -> Stage | None:
    """An asset's newest stage with one of these names."""
    return connection.execute(_LAST_AMONG, {"asset": asset, "names": names}).first()


def last_stage(connection: sa.Connection, asset: str, *, ignoring: Collection[str] = ()) -> str | None:
    """The name of an asset's newest stage."""
    found = connection.execute(_LAST_EXCEPT, {"asset": asset, "names": list(ignoring)}).first()
    return found.stage if found else None


def has_reached(connection: sa.Connection, asset: str, stage: str, *, since: str) -> bool:
    """Whether an asset has reached a stage after it last reached the stage `since`."""
    last = last_among(connection, asset, stage, since)
    return last is not None and last.stage == stage


def has_stage(asset: Text, stage: str, detail: Text | None = None) -> sa.Exists:
    found = sa.exists().where(stages.c.asset == asset, stages.c.stage == stage)
    return found if detail is None else found.where(stages.c.detail == detail)


def lacks_stage(asset: Text, stage: str) -> sa.ColumnElement[bool]:
    """The opposite of `has_stage`, for a query that selects few assets among many.

    It avoids EXISTS, for which PostgreSQL may read the stages of all assets.
    """
    found = sa.select(stages.c.row).where(stages.c.asset == asset, stages.c.stage == stage)
    return found.limit(1).scalar_subquery().is_(None)


def detail_of(asset: Text, stage: str) -> sa.Select[Any]:
    """A query for the detail of a stage that an asset has at most once."""
    return sa.select(stages.c.detail).where(stages.c.asset == asset, stages.c.stage == stage).limit(1)


def assets_with(stage: str) -> sa.Select[Any]:
    """A query for the ids of the assets that have this stage."""
    return sa.select(stages.c.asset).where(stages.c.stage == stage)


def newest_stages(count: int) -> sa.Select[Any]:
    """A query for the newest stages of all assets, without their details."""
    return sa.select(*stages.c["row", "asset", "stage", "at"]).order_by(stages.c.row.desc()).limit(count)


def was_translated(connection: sa.Connection, model: str) -> bool:
    """Whether a model has a translation, failed or not, or was found not to be translatable."""
    registered = sa.select(assets.c.id).join(parents, parents.c.asset == assets.c.id)
    registered = registered.where(
        parents.c.parent == model, parents.c.role == "model", assets.c.kind == Kind.TRANSLATION
    )
    first = connection.execute(registered.where(assets.c.record.is_not(None)).limit(1)).first()
    return first is not None or has_translation_stage(connection, model)


def has_translation_stage(connection: sa.Connection, model: str) -> bool:
    return last_among(connection, model, TRANSLATION_REGISTERED, NOT_TRANSLATED) is not None
