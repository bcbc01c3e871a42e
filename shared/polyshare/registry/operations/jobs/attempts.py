"""Job attempts: submit jobs to the runner when their inputs are ready, and again if the runner loses them."""

from __future__ import annotations

import json
import logging
from collections.abc import Sequence
from hashlib import sha256

import sqlalchemy as sa

from polyshare.core.api import JobDocument
from polyshare.core.domain.assets import Action, Kind, State
from polyshare.core.domain.channels import PACKAGES
from polyshare.core.domain.job import Job as Attempt
from polyshare.core.domain.job import Role
from polyshare.core.domain.job_request import TRAINING_SCHEMA, TRANSLATION_SCHEMA, trained_by
from polyshare.core.domain.metadata import Metadata
from polyshare.core.telemetry.tracing import continue_trace
from polyshare.core.transport.addresses import function_url
from polyshare.errors import Erased, Forbidden, Unavailable
from polyshare.registry.catalogue.asset_transitions import move_asset
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.files import WORK
from polyshare.registry.catalogue.jobs import UNFINISHED, JobRow, JobState, get_job, move_job
from polyshare.registry.catalogue.locks import lock_job
from polyshare.registry.catalogue.stages import add_stage, remove_stage, stages_of
from polyshare.registry.catalogue.statements import in_list
from polyshare.registry.catalogue.tables import assets, files, jobs, parents
from polyshare.registry.context import Ports
from polyshare.registry.operations.evaluation_rule import partner_of_evaluation
from polyshare.registry.operations.jobs import checkpoints
from polyshare.registry.operations.jobs.requests import begin, check_not_recalled, readable_inputs, uploads_of
from polyshare.registry.operations.jobs.results import fail
from polyshare.registry.operations.jobs.trust import trust_in
from polyshare.registry.operations.registration import job_limits
from polyshare.registry.operations.usable import Unusable
from polyshare.runner.jobs import fit_limits, useful_cores

_log = logging.getLogger("polyshare")
ATTEMPTS = 3  # after platform failures; a failed training is not repeated
_MOST_ATTEMPTS = 100  # including the attempts that saved new work
_BYTES_PER_FILE = 16 * 1024  # ext4 has one inode for each
QUEUE_SECONDS = 7 * 86_400  # after this time in the runner's queue, a job is submitted again with a new token
_STILL_WAITING = "still waiting"  # the detail of a stage "queued" whose previous attempt doesn't count
_CHILDREN = sa.select(parents.c.asset).where(in_list(parents.c.parent, "registered"))
_WAITING = sa.select(jobs.c.id).where(
    jobs.c.state == JobState.WAITING, in_list(jobs.c.asset, "registered") | jobs.c.asset.in_(_CHILDREN)
)


def has_attempts_left(ports: Ports, job: JobRow) -> bool:
    """Whether a lost job may run again. An attempt that has only waited, or has saved new work, doesn't count."""
    if job.attempt < ATTEMPTS:
        return True
    with ports.catalogue.reading() as connection:
        organisation = get_asset(connection, job.asset).organisation
        waits = [stage for stage in stages_of(connection, job.asset) if stage.detail == _STILL_WAITING]
    tried = job.attempt - len(waits)
    advances = checkpoints.count_advances(ports, organisation, uploads_of(job))
    return tried - advances < ATTEMPTS and tried < _MOST_ATTEMPTS


def start_ready(ports: Ports, registered: Sequence[str]) -> None:
    """Start the jobs of these assets and their children whose inputs are all anchored. Idempotent."""
    with ports.catalogue.reading() as connection:
        waiting = connection.scalars(_WAITING, {"registered": registered}).all()
    for job in waiting:
        start(ports, job)


def start(ports: Ports, job: str, *, lost: int | None = None, has_only_waited: bool = False) -> bool:
    """Submit a job's next attempt if its inputs are ready. `lost` is the number of an attempt that the runner lost."""
    runner = ports.runner()  # its import is slow, and `sweep` soon misses a queued job that the runner lacks
    now = ports.clock.now()
    token = ports.random.bytes(32).hex()
    with ports.catalogue.transaction() as connection:
        lock_job(connection, job)
        row = get_job(connection, job)
        if row.completion is not None or (row.state != JobState.WAITING and (row.attempt != lost or row.is_over)):
            return False
        asset = get_asset(connection, row.asset)
        if not _may_start(connection, row, asset):
            return False
        problem = None if row.action is Action.INGEST else _lost_input(connection, row, asset, now)
        requires = _requires(connection, ports, row, asset)
        if requires["gpu_type"] not in ("", *ports.settings.gpu_types):
            problem = f"this registry has no GPUs of type {requires['gpu_type']!r} any more"
        requires |= {f"most_{name}": str(most) for name, most in ports.settings.organisation_maxima.items()}
        if problem is None:
            deadline = now + QUEUE_SECONDS + _most_seconds(ports, asset) * 3
            values = {"token_hash": sha256(token.encode()).digest(), "deadline": deadline, "last_report": now}
            move_job(connection, job, JobState.QUEUED, attempt=row.attempt + 1, **values)
            move_asset(connection, asset.id, State.QUEUED)  # an ingest's dataset stays as it is
            detail = f"attempt {row.attempt + 1}" if row.attempt else None
            add_stage(connection, asset.id, "queued", now, _STILL_WAITING if has_only_waited else detail)
    if problem is not None:
        fail(ports, job, problem)
        return False
    next_attempt = Attempt(
        id=job,
        attempt=row.attempt + 1,
        action=row.action,
        endpoint=function_url(ports.settings.functions_url, "complete_job"),
        token=token,
        deadline=deadline,
        requires=requires,
    )
    with continue_trace(row.traceparent):  # one event may start jobs of several traces
        try:
            runner.submit(next_attempt)
        except Unavailable:
            if runner.state(job) is None:  # else only its answer was lost
                _take_back(ports, row, now)
            raise
        fields = {"asset": row.asset, "job": job, "attempt": row.attempt + 1, "action": row.action}
        _log.info("job submitted to the runner", extra={"fields": fields})
    return True


def begin_or_fail(ports: Ports, job: str, token: str, attempt: int) -> JobDocument:
    """As `begin`. If an input was revoked while the job was in the runner's queue, the job fails with that reason."""
    try:
        return begin(ports, job, token, attempt)
    except Unusable as error:
        fail(ports, job, error.message)
        raise


def _take_back(ports: Ports, row: JobRow, at: float) -> None:
    """Let a job wait again after the runner has refused it, so that a full disk or a quota uses up no attempt."""
    with ports.catalogue.transaction() as connection:
        lock_job(connection, row.id)
        current = get_job(connection, row.id)
        if (current.state, current.attempt) == (JobState.QUEUED, row.attempt + 1):
            move_job(connection, row.id, JobState.WAITING, attempt=row.attempt)
            remove_stage(connection, row.asset, "queued", at=at)


def _may_start(connection: sa.Connection, row: JobRow, asset: Asset) -> bool:
    if row.action is Action.INGEST:
        return bool(asset.state == State.UPLOADING)
    if asset.erased is not None or asset.state not in (State.QUEUED, State.RUNNING, State.PUBLISHING):
        return False
    inputs = connection.execute(
        sa.select(assets.c.anchored, assets.c.result_anchored, assets.c.kind, assets.c.erased)
        .join(parents, parents.c.parent == assets.c.id)
        .where(parents.c.asset == asset.id)
    )
    return all(  # an erased model may have no result to wait for: the job starts and then fails
        parent.anchored is not None
        and (
            parent.kind not in (Kind.MODEL, Kind.TRANSLATION)
            or parent.result_anchored is not None
            or parent.erased is not None
        )
        for parent in inputs
    )


def _most_seconds(ports: Ports, asset: Asset) -> float:
    return float(_chosen_limits(asset).get("wall_seconds", ports.settings.job_seconds or 3600))


def _chosen_limits(asset: Asset) -> dict[str, float]:
    request = asset.job_request
    return request["limits"] if request else {}


def _requires(connection: sa.Connection, ports: Ports, row: JobRow, asset: Asset) -> dict[str, str]:
    """The job's needs from its runner, as `core.domain.job.Job` describes them."""
    training = asset.training_request
    chosen, estimates = _chosen_limits(asset), job_limits.estimates(connection, asset.id)
    maxima = job_limits.maxima(ports.settings, row.action)
    limits = fit_limits(chosen, estimates, maxima)
    useful = useful_cores(chosen, estimates) if row.action is Action.TRAIN else 1
    linked = sa.select(parents.c.parent).where(parents.c.asset == asset.id)
    read = sa.or_(files.c.asset == asset.id, files.c.asset.in_(linked)) & files.c.part.not_in(("report", WORK))
    inputs = int(connection.scalar(sa.select(sa.func.sum(files.c.size)).where(read)) or 0)
    sealed = sa.select(assets.c.metadata).where(assets.c.id.in_(linked), assets.c.metadata.is_not(None))
    count = sum(int(Metadata.from_json(one).values().get("files") or 0) for one in connection.scalars(sealed))
    copies = 4 if row.action is Action.TRANSLATE else 1  # of the model, in each format that it goes through
    needs = {
        "organisation": partner_of_evaluation(asset) or asset.organisation,
        "gpus": str(limits.gpus),
        "gpu_type": training.get("gpu_type", "") if training else "",
        "volume": str(copies * inputs + count * _BYTES_PER_FILE + limits.disk_bytes),
    }
    if own_runs := _own_runs(asset):
        needs |= {"own_runs": json.dumps(own_runs), "limits": json.dumps(limits.to_json())}
    if backlog := _backlog(connection, row, asset):
        needs["backlog"] = str(backlog)
    if "cpus" in chosen:
        needs["cpus"] = str(limits.cpus)
    else:
        needs["useful_cpus"] = str(min(useful, maxima.get("cpus", useful)))
    if limits.gpus and _needs_turing(connection, asset):
        needs["cuda"] = "13"
    trainer = training["environment"] if training and training["translate"] else ""
    if trainer.startswith("uv:"):
        needs["translated_trainer"] = trainer
    if ports.settings.personal_user:
        needs |= trust_in(connection, asset, ports.settings.personal_user)
    return needs


def _own_runs(asset: Asset) -> dict[Role, str]:
    """If a job starts only polyshare's own programs: the pinned environment for each role of its runs. Else empty."""
    request = asset.job_request
    if request is None or "scorer" in request:
        return {}
    own = request["environment"]
    if request["schema"] == TRAINING_SCHEMA and trained_by(request) != "trainer":
        return {}
    if request["schema"] != TRANSLATION_SCHEMA:
        return {"main": own}
    runs: dict[Role, str] = {"converter": own, "native": own, "gate": request["gate"]}
    if request.get("trained_by") != "trainer" or request.get("example"):  # a built-in trainer leaves no examples
        runs["answers"] = request["gate"]
    return runs


def _backlog(connection: sa.Connection, row: JobRow, asset: Asset) -> int:
    """The number of the organisation's earlier jobs of the same action that are unfinished."""
    unfinished = sa.select(sa.func.count()).join_from(jobs, assets, assets.c.id == jobs.c.asset)
    unfinished = unfinished.where(jobs.c.state.in_(UNFINISHED), jobs.c.action == row.action)
    is_earlier = sa.tuple_(jobs.c.created, jobs.c.id) < (row.created, row.id)
    return connection.scalar(unfinished.where(assets.c.organisation == asset.organisation, is_earlier)) or 0


def _needs_turing(connection: sa.Connection, asset: Asset) -> bool:
    """Whether a training uses the CUDA wheels of its environment. Its own packages can replace PyTorch."""
    # Imported here because it loads httpx, which slows the start of a function.
    from polyshare.runner.sandbox import needs_turing

    request = asset.job_request
    if request is None or not needs_turing(request["environment"]):
        return False
    if "torch" not in request["environment"]:
        return True
    packages = sa.select(parents.c.parent).where(parents.c.asset == asset.id, parents.c.role == PACKAGES)
    own_torch = sa.select(files.c.path).where(files.c.asset.in_(packages), files.c.path.like("torch-%.whl"))
    return connection.scalar(own_torch.limit(1)) is None


def _lost_input(connection: sa.Connection, row: JobRow, asset: Asset, now: float) -> str | None:
    """The reason why an input can't be used any more, if there is one."""
    try:
        readable_inputs(connection, row, asset, now)
        check_not_recalled(connection, asset)
    except (Erased, Forbidden, Unusable) as error:
        return error.message
    return None
