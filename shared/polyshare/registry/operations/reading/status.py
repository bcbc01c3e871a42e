"""Answers requests for the status of an asset, and for the queue of jobs.

A status includes the asset's *stages*: the timestamped entries of its history, such as "queued" and "anchored".
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.api import Queue, QueuedJob, Stage, Status
from polyshare.core.domain.assets import INBOX_OWNER, Action, Caller, Kind, Role, State
from polyshare.core.domain.log_tail import is_waiting_line, reason_to_wait, with_cause
from polyshare.core.domain.training_log import progress_in, read_metrics
from polyshare.errors import Forbidden
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.jobs import STARTED, JobState
from polyshare.registry.catalogue.skipped import why_skipped
from polyshare.registry.catalogue.stages import CONFIRMED, ERASURE_COMPLETE, WITHHELD, has_stage, last_stage, stages_of
from polyshare.registry.catalogue.statements import one_of
from polyshare.registry.catalogue.tables import assets, files, jobs, writes
from polyshare.registry.catalogue.writes import WriteState
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import READS_INPUTS, find, is_report_reader
from polyshare.registry.operations.evaluations.pins import chosen_translation
from polyshare.registry.operations.rule import READABLE, caller_values, translates
from polyshare.registry.operations.usable import HAS_REVOKED_SOURCE

_NEWEST = 4000  # characters of a log in which the newest metrics are looked for
_MOST_JOBS = 1000
_KEPT_LOGS = 128
_LONGEST_REASON = 1000  # characters

_MINE: sa.BindParameter[str] = sa.bindparam("asset")
_IS_QUEUED = jobs.c.state == JobState.QUEUED
_IS_INGEST = jobs.c.action == Action.INGEST
_GPUS = sa.func.coalesce(assets.c.request["limits", "gpus"].as_float(), 0)
_GPU_TYPE = sa.func.coalesce(assets.c.request["gpu_type"].as_string(), "")


def _places(*kinds: sa.ColumnElement[Any]) -> sa.Subquery:
    """A query for the position of each queued job among the jobs that have the same values of `kinds`.

    Organisations take turns: first the first job of each, then the second of each. A running job has used its turn.
    """
    own_order = _IS_QUEUED, jobs.c.created, jobs.c.id
    turn = sa.func.row_number().over(partition_by=(assets.c.organisation, *kinds), order_by=own_order)
    line = sa.func.dense_rank().over(order_by=kinds)
    started = (
        sa.select(jobs.c.id, jobs.c.state, jobs.c.created, turn.label("turn"), line.label("line"))
        .join(assets, assets.c.id == jobs.c.asset)
        .where(one_of(jobs.c.state, STARTED))
        .cte()
    )
    place = sa.func.row_number().over(partition_by=started.c.line, order_by=started.c["turn", "created", "id"])
    return sa.select(started.c.id, place.label("place")).where(started.c.state == JobState.QUEUED).subquery()


_PLACES_ON_ONE_MACHINE = _places(_IS_INGEST)
# A cluster has a queue for each of these kinds of job: see runner.jobs.argo.queues.
_PLACES_ON_A_CLUSTER = _places(_IS_INGEST, jobs.c.action == Action.TRAIN, _GPUS > 0, _GPU_TYPE)
_FAILURE = sa.select(assets.c.reason).where(assets.c.id == sa.bindparam("translation"), assets.c.state == State.FAILED)
_NEWEST_UPLOAD = (
    sa.select(assets.c.state, assets.c.reason)
    .where(*(assets.c[name] == sa.bindparam(name) for name in ("organisation", "name", "owner")))
    .order_by(assets.c.created.desc())
    .limit(1)
)
_FACTS = (
    sa.select(
        jobs.c.id.label("job"),
        jobs.c.state.label("job_state"),
        jobs.c.attempt,
        jobs.c.log_tail,
        HAS_REVOKED_SOURCE.label("has_revoked_source"),
        READS_INPUTS.label("reads_inputs"),
        _FAILURE.correlate(None).scalar_subquery().label("translation_failure"),
        sa.exists().where(writes.c.asset == _MINE, writes.c.state == WriteState.REJECTED).label("is_rejected"),
        sa.exists().where(files.c.asset == _MINE, files.c.part == "report").label("has_report"),
    )
    .outerjoin_from(assets, jobs, jobs.c.asset == assets.c.id)
    .where(assets.c.id == _MINE)
    .limit(1)
)


def status(ports: Ports, caller: Caller, reference: str) -> Status:
    """The status of an asset, without the parts that the caller may not read. Raises NotFound."""
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        asset = find(connection, caller, reference, now)
        rows = stages_of(connection, asset.id)
        chosen = chosen_translation(connection, caller, asset, now, stages=rows)
        values = {"asset": asset.id, "translation": chosen.translation, **caller_values(caller, now)}
        facts = connection.execute(_FACTS, values).one()
        erasure_complete = asset.erased is not None and _is_erasure_complete(connection, asset)
        inbox_failure = _inbox_failure(connection, caller, asset)
        skipped = why_skipped(connection, [asset]).get(asset.id)
        log = facts.log_tail if facts.job is not None and asset.erased is None else ""
        has_output = bool(log) or facts.has_report
        reads_log = not has_output or is_report_reader(connection, caller, asset, now, reads_inputs=facts.reads_inputs)
        position = None
        if facts.job_state == JobState.QUEUED:
            places = _places_of(ports)
            position = connection.scalar(sa.select(places.c.place).where(places.c.id == facts.job))
    translation_failure = facts.translation_failure
    if chosen.translation is None:
        translation_failure = next((row.detail for row in rows if row.stage == "not translated"), None)
    newest = _newest_metrics(log[-_NEWEST:], reads_log=reads_log)
    is_reason_to_wait = facts.job_state == JobState.QUEUED and is_waiting_line(log)
    if not reads_log and not is_reason_to_wait:
        log = ""
    return Status(
        id=asset.id,
        kind=asset.kind.label,
        organisation=asset.organisation,
        name=asset.name,
        version=asset.version,
        state=asset.state,
        address=asset.address,
        anchored=asset.anchored is not None,
        result_anchored=asset.result_anchored is not None,
        finished=facts.is_rejected or asset.is_finished,
        reason=asset.reason and with_cause(asset.reason, log),
        report=facts.has_report and reads_log,
        position=position,
        attempt=facts.attempt or None,
        revoked=asset.revoked is not None,
        erased=asset.erased is not None,
        cancelled=asset.ended_by_cancellation,
        erasure_complete=erasure_complete,
        sources_revoked=facts.has_revoked_source,
        visibility=None if asset.kind == Kind.EVALUATION else asset.visibility,
        stages=[Stage(row.stage, row.at, row.detail) for row in rows],
        log_tail=log,
        metrics={name: value for name, value in newest.items() if math.isfinite(value)},
        non_finite_metrics={name: str(value) for name, value in newest.items() if not math.isfinite(value)},
        translation=chosen.translation,
        translation_pinned=chosen.is_pinned,
        translation_failure=translation_failure if asset.erased is None else None,
        inbox_failure=inbox_failure,
        withheld=_why_withheld(rows),
        skipped=skipped,
        cursor=rows[-1].row if rows else 0,
    )


def queue(ports: Ports, caller: Caller) -> Queue:
    """The jobs that run and that wait, for admins of any organisation. Raises Forbidden."""
    if Role.ADMIN not in caller.organisations.values():
        raise Forbidden("only admins can see the queue: polyshare status shows the place of your own job")
    places = _places_of(ports)
    found = (
        sa.select(
            assets.c.id,
            assets.c.organisation,
            assets.c.name,
            jobs.c.action,
            jobs.c.state,
            jobs.c.created,
            sa.func.substr(jobs.c.log_tail, 1, _LONGEST_REASON).label("log"),
            places.c.place,
            READABLE.label("shown"),
        )
        .join(assets, assets.c.id == jobs.c.asset)
        .join(places, places.c.id == jobs.c.id, isouter=True)
        .where(jobs.c.state.in_(STARTED))
        .order_by(places.c.place.nulls_first(), jobs.c.created)
        .limit(_MOST_JOBS + 1)
    )
    jobs_shown = []
    with ports.catalogue.reading() as connection:
        rows = connection.execute(found, caller_values(caller, ports.clock.now())).all()
        for row in rows[:_MOST_JOBS]:
            job = QueuedJob(row.organisation, row.action, row.state, row.created, row.place)
            job = replace(job, waits_for=_reason_to_wait(connection, row))
            jobs_shown.append(replace(job, asset=row.id, name=row.name) if row.shown else job)
    return Queue(jobs_shown, truncated=len(rows) > _MOST_JOBS)


def _places_of(ports: Ports) -> sa.Subquery:
    return _PLACES_ON_A_CLUSTER if ports.settings.runner == "argo" else _PLACES_ON_ONE_MACHINE


def _reason_to_wait(connection: sa.Connection, job: sa.Row[Any]) -> str | None:
    """Why a job waits, or None. The exact reason can name the job's image, so only the asset's readers get it."""
    if not is_waiting_line(job.log):
        return None
    is_queued = job.state == JobState.QUEUED
    if not is_queued and last_stage(connection, job.id) != "waiting":
        return None
    if job.shown:
        return reason_to_wait(job.log)
    return "for its turn" if is_queued else "for a node or its image"


@lru_cache(_KEPT_LOGS)
def _newest_metrics(log: str, *, reads_log: bool) -> Mapping[str, float]:
    """The last metrics in a log; only the progress unless the caller `reads_log`.

    The result is cached, because clients poll more often than a log changes.
    """
    steps = list(read_metrics(log))
    if not reads_log:
        steps = list(filter(None, map(progress_in, steps)))
    return steps[-1] if steps else {}


def _why_withheld(stages: Sequence[sa.Row[Any]]) -> str | None:
    """Why the registry has taken readers from a model that contains values of its data's rows: see `withholding`.

    None if it has not, or if the owner has since confirmed with `--reveal` that these values may be revealed.
    """
    decisions = [row for row in stages if row.stage in (WITHHELD, CONFIRMED)]
    return decisions[-1].detail if decisions and decisions[-1].stage == WITHHELD else None


def _inbox_failure(connection: sa.Connection, caller: Caller, asset: Asset) -> str | None:
    """For a dataset from the inbox bucket: why the newest upload to its name failed, or None.

    Such uploads make no API call that could return an error. So the status of each version shows the failure to the
    organisation's members. Erasing a version also deletes the reasons of failed uploads, because they quote file names.
    """
    is_from_inbox = asset.owner == INBOX_OWNER + asset.organisation and asset.version is not None
    if not is_from_inbox or not caller.role(asset.organisation):
        return None
    newest = connection.execute(
        _NEWEST_UPLOAD, {"organisation": asset.organisation, "name": asset.name, "owner": asset.owner}
    ).one()
    if newest.state != State.FAILED:
        return None
    return str(newest.reason or "its reason was erased with an earlier version")


def _is_erasure_complete(connection: sa.Connection, asset: Asset) -> bool:
    complete = has_stage(assets.c.id, ERASURE_COMPLETE)
    forms = assets.c.id == asset.id, translates([asset.id])
    return not any(connection.scalar(sa.select(assets.c.id).where(form, ~complete).limit(1)) for form in forms)
