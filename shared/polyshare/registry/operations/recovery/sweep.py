"""Sweep: finishes work that a crash or a lost event interrupted. A timer runs it; it is idempotent."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Iterable, Iterator

import sqlalchemy as sa

from polyshare.core import events
from polyshare.core.domain.assets import State
from polyshare.core.domain.job import RunnerState, RunState
from polyshare.core.domain.log_tail import is_waiting_line
from polyshare.core.domain.saved import STOPPING
from polyshare.errors import PolyshareError
from polyshare.registry.catalogue import outbox, tables
from polyshare.registry.catalogue.assets import read_asset
from polyshare.registry.catalogue.jobs import STARTED, UNFINISHED, JobRow, JobState, read_job
from polyshare.registry.catalogue.retraining import RULES, read_rule
from polyshare.registry.catalogue.stages import ERASURE_COMPLETE, has_stage, lacks_stage, last_stage
from polyshare.registry.catalogue.tables import (
    assets,
    idempotency,
    inbox_drops,
    jobs,
    parents,
    sign_ins,
    tokens,
    uploads,
    writes,
)
from polyshare.registry.catalogue.writes import UNWRITTEN, WriteState
from polyshare.registry.context import Ports
from polyshare.registry.operations import monitoring
from polyshare.registry.operations.earlier.moves import UNRECORDED, record_earlier_moves
from polyshare.registry.operations.governance.erasure import finish_erasing
from polyshare.registry.operations.governance.recall import LEFT_BEHIND, erase_translation
from polyshare.registry.operations.governance.tokens import update_inbox_keys
from polyshare.registry.operations.governance.work_copies import AWAITS_WORK
from polyshare.registry.operations.inbox import drops, pauses, privacy, status
from polyshare.registry.operations.jobs.attempts import QUEUE_SECONDS, has_attempts_left, start
from polyshare.registry.operations.jobs.cancel import abandon
from polyshare.registry.operations.jobs.results import fail, finish
from polyshare.registry.operations.jobs.stopping import (
    is_overdue,
    show_reason_to_wait,
    show_volume_problem,
    stop_reason,
)
from polyshare.registry.operations.registration.register import acknowledge
from polyshare.registry.operations.retraining.rounds import advance
from polyshare.registry.operations.webhooks.queue import wake_webhooks
from polyshare.registry.ports import Bucket

_LOST_SECONDS = 5.0  # after which an unfinished step, which normally takes milliseconds, counts as lost
_SILENT_SECONDS = 60.0  # without a report after which a job may be restarted
_DEAD_LETTER_SECONDS = 60.0  # delay before a dead letter is sent again
_PAGE = 1000  # rows read at a time
_RETENTION_SECONDS = 30 * 86_400.0  # for idempotency keys
_log = logging.getLogger("polyshare")


def sweep(ports: Ports) -> None:
    """Run all duties; a failed one does not stop the others. Unexpected errors are raised at the end, together."""
    duties: tuple[Callable[[Ports], None], ...] = (
        _deliver,
        _acknowledge_frozen,
        _finish_jobs,
        _start_waiting,
        _recover_jobs,
        _retrain,
        _record_aliases,
        _anchor_pending,
        _report_drops,
        _update_inbox_keys,
        _look_in_inbox,  # after the previous two: it begins the next pause, during which they do less
        _finish_erasures,
        _drop_expired_uploads,
        _forget,
        wake_webhooks,
    )
    unexpected: list[Exception] = []
    completed = 0
    for duty in duties:
        if ports.ending():
            break
        began, name, outcome = time.perf_counter(), duty.__name__.strip("_"), "done"
        try:
            duty(ports)
            completed += 1
        except PolyshareError as error:
            outcome = "failed"
            _log.warning("sweep: %s: %s", name, error.message)
        except Exception as error:
            outcome = "failed"
            unexpected.append(error)
        ports.telemetry.measure("polyshare.sweep.duty", time.perf_counter() - began, duty=name, outcome=outcome)
    if completed == len(duties):
        monitoring.note_sweep(ports)
    _export_state(ports)
    if unexpected:
        raise ExceptionGroup("some duties failed", unexpected)


def _export_state(ports: Ports) -> None:
    """Send OpenTelemetry's collector the metrics that Prometheus would scrape."""
    if ports.telemetry.instruments:
        for sample in monitoring.read_state(ports):
            ports.telemetry.measure(sample.name, sample.value, **sample.labels)


def send_again(ports: Ports, event: events.Event) -> None:
    """Queue a broker's dead letter to be sent again, unless its subscriber refused it permanently."""
    if event.refused in events.PERMANENT_FAILURES:
        _log.warning("sweep: %s of %s was refused permanently (%d)", event.type, event.subject, event.refused)
        return
    with ports.catalogue.transaction() as connection:
        outbox.put_back(connection, event, due=ports.clock.now() + _DEAD_LETTER_SECONDS)


def _deliver(ports: Ports) -> None:
    while outbox.deliver(ports):
        pass


def _acknowledge_frozen(ports: Ports) -> None:
    frozen = _rows(ports, sa.select(assets).where(assets.c.state == State.REGISTERING), assets.c.id)
    _each(ports, frozen, lambda row: acknowledge(ports, read_asset(row)))


def _finish_jobs(ports: Ports) -> None:
    accepted = sa.select(jobs.c.id).where(jobs.c.completion.is_not(None), jobs.c.state.in_(UNFINISHED))
    _each(ports, _rows(ports, accepted, jobs.c.id), lambda row: finish(ports, row.id))


def _start_waiting(ports: Ports) -> None:
    """Start the jobs whose inputs are anchored, and fail those whose inputs never will be."""
    rejected = writes.c.state == WriteState.REJECTED, writes.c.action.in_(("register", "result"))
    of_input = parents.c.asset == jobs.c.asset, writes.c.asset == parents.c.parent
    registered = assets.c.id == jobs.c.asset, assets.c.state == State.QUEUED
    is_orphan = sa.exists().where(*of_input, *rejected, *registered).label("is_orphan")
    waiting = _rows(ports, sa.select(jobs.c.id, is_orphan).where(jobs.c.state == JobState.WAITING), jobs.c.id)
    reason = "the ledger rejected an input of this job: register the input again"
    _each(ports, waiting, lambda row: fail(ports, row.id, reason) if row.is_orphan else start(ports, row.id))


def _recover_jobs(ports: Ports) -> None:
    """Restart jobs that the runner lost, or fail them after the last attempt."""
    now = ports.clock.now()
    must_stop = has_stage(jobs.c.asset, STOPPING)
    started = sa.select(jobs).where(
        jobs.c.state.in_(STARTED),
        jobs.c.completion.is_(None),
        sa.or_(jobs.c.last_report < now - _LOST_SECONDS, must_stop),
    )

    def recover(row: sa.Row[tuple[object, ...]]) -> None:
        job, state = read_job(row), ports.runner().state(row.id)
        volume_problem = _rescue(ports, job, state, now)
        with ports.catalogue.reading() as connection:
            overdue = is_overdue(connection, job, now, lacks_volume=bool(volume_problem))
            stopped = stop_reason(connection, row.asset)
        is_queued = state is not None and state.state is RunState.QUEUED
        if state is not None and state.state is not RunState.GONE and state.detail not in row.log_tail:
            with ports.catalogue.transaction() as connection:
                show_reason_to_wait(connection, job, state.detail)
        if not overdue and _may_report(row, state, now):
            return
        if stopped:
            ports.runner().cancel(row.id)
            fail(ports, row.id, stopped)
        elif is_queued or (state is not None and state.lacked_room):
            start(ports, row.id, lost=row.attempt, has_only_waited=True)
        elif not has_attempts_left(ports, job):
            ports.runner().cancel(row.id)  # which deletes its volume
            detail = state.detail if state else ""
            detail = volume_problem or detail
            if _was_waiting(ports, row.asset) and is_waiting_line(row.log_tail):
                detail = row.log_tail.strip()
            suffix = f" ({detail})" if detail else ""
            fail(ports, row.id, f"the runner lost this job {row.attempt} times{suffix}: see polyshare doctor")
        else:
            start(ports, row.id, lost=row.attempt)

    _each(ports, _rows(ports, started, jobs.c.id), recover)


def _rescue(ports: Ports, job: JobRow, state: RunnerState | None, now: float) -> str:
    """Free a job that runs but is silent, as on a lost node. Returns why it can't reach its volume, if so."""
    is_running = state is not None and state.state is RunState.RUNNING
    if not is_running or (job.last_report or 0) > now - _SILENT_SECONDS:
        return ""
    problem = ports.runner().rescue(job.id)
    if problem:
        with ports.catalogue.transaction() as connection:
            show_volume_problem(connection, job, problem)
    return problem


def _was_waiting(ports: Ports, asset: str) -> bool:
    """Whether the last stage that a runner reported for an asset's job is "waiting"."""
    with ports.catalogue.reading() as connection:
        return last_stage(connection, asset, ignoring=("queued", STOPPING)) == "waiting"


def _may_report(job: sa.Row[tuple[object, ...]], state: RunnerState | None, now: float) -> bool:
    """Whether the current attempt of a job can still report its result."""
    is_silent, is_in_time = job.last_report <= now - _SILENT_SECONDS, bool(job.deadline > now)
    if state is None:  # its submission may be on its way
        return not is_silent
    if state.state is RunState.QUEUED:
        return bool(job.last_report > now - QUEUE_SECONDS)
    if state.state is RunState.RUNNING:
        return is_in_time or not is_silent
    return not is_silent  # its report may be on its way


def _retrain(ports: Ports) -> None:
    with ports.catalogue.reading() as connection:
        rules = connection.execute(RULES).all()
    _each(ports, rules, lambda row: advance(ports, read_rule(row)))


def _record_aliases(ports: Ports) -> None:
    _each(ports, _rows(ports, UNRECORDED, tables.aliases.c.asset), lambda row: record_earlier_moves(ports, row.asset))


def _anchor_pending(ports: Ports) -> None:
    """Wake the function `anchor` if ledger writes have been pending for too long. One event is enough for all."""
    now = ports.clock.now()
    with ports.catalogue.transaction() as connection:
        old = connection.execute(
            sa.select(writes.c.asset)
            .where(writes.c.state.in_(UNWRITTEN), writes.c.created < now - _LOST_SECONDS)
            .limit(1)
        ).first()
        # .first() closes the result: on SQLite an open one would keep this connection's old snapshot alive.
        queued = connection.execute(
            sa.select(tables.outbox.c.row).where(tables.outbox.c.type == events.ASSET_REGISTERED).limit(1)
        ).first()
        if old is not None and queued is None:
            outbox.append(connection, events.ASSET_REGISTERED, subject=old.asset, ports=ports)
    _deliver(ports)


def _look_in_inbox(ports: Ports) -> None:
    if not pauses.is_paused(ports):
        drops.look(ports)


def _update_inbox_keys(ports: Ports) -> None:
    update_inbox_keys(ports)
    if not pauses.is_idle(ports):
        privacy.limit_inbox_keys(ports)


def _report_drops(ports: Ports) -> None:
    """Write the outcome of finished ingests to the inbox; repeated until it succeeds."""
    if pauses.is_idle(ports):
        return
    asset = assets.c.id == inbox_drops.c.asset, assets.c.state.in_((State.REGISTERED, State.FAILED))
    ended = sa.select(inbox_drops.c.asset).where(inbox_drops.c.problem.is_(None), sa.exists().where(*asset))

    def report(row: sa.Row[tuple[object, ...]]) -> None:
        status.report(ports, str(row.asset))
        with ports.catalogue.transaction() as connection:
            connection.execute(inbox_drops.update().where(inbox_drops.c.asset == row.asset).values(problem=""))

    _each(ports, _rows(ports, ended, inbox_drops.c.asset), report)


def _finish_erasures(ports: Ports) -> None:
    due = assets.c.erase_again <= ports.clock.now()
    has_ended = assets.c.erase_again.is_(None) | ~lacks_stage(assets.c.id, ERASURE_COMPLETE)
    for condition in (due, has_ended & AWAITS_WORK):  # the latter were ended without waiting for a job
        unfinished = sa.select(assets.c.id).where(assets.c.erased.is_not(None), condition)  # the index needs `erased`
        _each(ports, _rows(ports, unfinished, assets.c.id), lambda row: finish_erasing(ports, str(row.id)))
    _each(ports, _rows(ports, LEFT_BEHIND, assets.c.id), lambda row: erase_translation(ports, str(row.id)))


def _drop_expired_uploads(ports: Ports) -> None:
    now = ports.clock.now()
    expired = sa.select(uploads).where(~uploads.c.closed, uploads.c.expires < now)

    reason = "the upload was not completed in time: register the asset again"
    _each(ports, _rows(ports, expired, uploads.c.id), lambda row: abandon(ports, str(row.id), reason))
    ports.store().expire_uploads(Bucket.BLOBS, before=now - ports.settings.upload_seconds)


def _forget(ports: Ports) -> None:
    """Delete old idempotency keys, links to sign in, and tokens."""
    now = ports.clock.now()
    with ports.catalogue.transaction() as connection:
        connection.execute(idempotency.delete().where(idempotency.c.at < now - _RETENTION_SECONDS))
        for table in (sign_ins, tokens):
            connection.execute(table.delete().where(table.c.expires < now))


def _rows(
    ports: Ports, query: sa.Select[tuple[object, ...]], key: sa.Column[str]
) -> Iterator[sa.Row[tuple[object, ...]]]:
    """Yield all rows of a query, read in pages by their key, so that rows that can't be finished block no others."""
    page, after = _PAGE, ""
    while page == _PAGE and not ports.ending():
        with ports.catalogue.reading() as connection:
            found = list(connection.execute(query.where(key > after).order_by(key).limit(_PAGE)))
        yield from found
        page, after = len(found), str(found[-1]._mapping[key]) if found else after


def _each(
    ports: Ports, rows: Iterable[sa.Row[tuple[object, ...]]], work: Callable[[sa.Row[tuple[object, ...]]], object]
) -> None:
    unexpected: list[Exception] = []
    for row in rows:
        try:
            work(row)
        except PolyshareError as error:
            _log.warning("sweep: %s", error.message)
        except Exception as error:
            unexpected.append(error)
    if unexpected:
        raise ExceptionGroup("some rows failed", unexpected[:10])
