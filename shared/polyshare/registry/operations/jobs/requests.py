"""Requests from a running job: start, inputs, progress, outputs.

A job authenticates with a random token for one attempt, valid until the deadline; only its hash is stored. A new
attempt invalidates the token of the previous one.

A *channel* is a named group of a job's input files.
"""

from __future__ import annotations

import hmac
from collections.abc import Mapping
from functools import partial
from hashlib import sha256
from operator import itemgetter
from typing import Any

import sqlalchemy as sa

from polyshare.core.api import (
    AskInputUrls,
    AskOutputUrls,
    ExchangeLog,
    InputFile,
    JobDocument,
    JobProgress,
    SignedUrl,
    StoredLog,
)
from polyshare.core.domain.assets import Action, Kind, State, Visibility
from polyshare.core.domain.channels import CODE, EARLIER, EXAMPLES, INBOX, OF_SCORER, channel_files, shadowed
from polyshare.core.domain.evaluation import OPTIONS, SCORER_OPTIONS
from polyshare.core.domain.hashing import part_count
from polyshare.core.domain.job_request import TRAINING_SCHEMA, TRANSLATION_SCHEMA, JobRequest, inputs_of
from polyshare.core.domain.manifest import LIST, check_path
from polyshare.core.domain.portable_paths import portable_path
from polyshare.core.domain.saved import LOST_ATTEMPT, RESUMED, RESUMED_WORK, STOPPING, restored_files
from polyshare.errors import Conflict, Erased, Forbidden, Invalid, Unauthenticated
from polyshare.registry.catalogue import logs
from polyshare.registry.catalogue.asset_transitions import move_asset
from polyshare.registry.catalogue.assets import Asset, get_asset, read_asset
from polyshare.registry.catalogue.files import WORK, file_rows
from polyshare.registry.catalogue.jobs import STARTED, IngestFiles, JobRow, JobState, find_job, move_job
from polyshare.registry.catalogue.locks import lock_asset, lock_job
from polyshare.registry.catalogue.stages import LONGEST_NAME, add_stage, has_reached, last_stage
from polyshare.registry.catalogue.tables import assets, evaluation_grants, jobs, parents
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import check_work_reader, requester
from polyshare.registry.operations.audit import note_reader
from polyshare.registry.operations.evaluation_rule import evaluable_by, partner_of_evaluation
from polyshare.registry.operations.inbox.earlier import is_still_usable
from polyshare.registry.operations.jobs import checkpoints
from polyshare.registry.operations.jobs.stopping import stop_reason
from polyshare.registry.operations.registration import job_limits
from polyshare.registry.operations.rule import READABLE, caller_values, standing
from polyshare.registry.operations.signing import sign_each
from polyshare.registry.operations.uploads.blobs import key_of, part_digests
from polyshare.registry.operations.uploads.parts import WantedPart, sign_parts
from polyshare.registry.operations.usable import check_usable
from polyshare.registry.ports import Bucket

_TRANSLATION_OPTIONS = (
    "opset",
    "dtype",
    "example",
    "charset",
    "file",
    "max_loss",
    "signature",
    "own_outputs",
    "trained_by",
    "packages_last",
)
_HAS_ACCESS = READABLE | evaluable_by(evaluation_grants.c.organisation == sa.bindparam("partner"))
_INPUTS = (
    sa.select(assets, parents.c.role, _HAS_ACCESS.label("readable"))
    .join(parents, parents.c.parent == assets.c.id)
    .where(parents.c.asset == sa.bindparam("asset"))
    .order_by(parents.c.position)
)


def begin(ports: Ports, job: str, token: str, attempt: int) -> JobDocument:
    """Mark a job as started and return its document. Raises Unauthenticated, or Conflict if the attempt has ended."""
    with ports.catalogue.transaction() as connection:
        lock_job(connection, job)
        row = authorised(connection, ports, job, token, attempt)
        asset = get_asset(connection, row.asset)
        is_first = not has_reached(connection, asset.id, "started", since="queued")  # several steps can begin it
        if is_first:
            check_not_recalled(connection, asset)
        _advance(connection, ports, row, asset, "started")
        inputs = [] if row.action is Action.INGEST else readable_inputs(connection, row, asset, ports.clock.now())
        for parent, _ in inputs:
            is_read = parent.kind != Kind.DATASET or partner_of_evaluation(asset) is None
            if is_first and is_read and parent.visibility != Visibility.PUBLIC:
                note_reader(connection, requester(row, asset), parent, ports.clock.now(), job=job, **{"for": asset.id})
        channels = channels_of(connection, ports, row, asset)
        left_out = _shadowed(connection, inputs)
        estimates = job_limits.estimates(connection, asset.id)
    resumed_from = next((parent.id for parent, role in inputs if role == RESUMED), "")
    if lost := _lost_state(ports, row, asset):
        channels |= lost
        resumed_from = LOST_ATTEMPT
    document = JobDocument(
        job=job,
        attempt=attempt,
        action=row.action,
        asset=asset.id,
        organisation=asset.organisation,
        deadline=row.deadline or 0.0,
        estimates=estimates,
        maxima=job_limits.maxima(ports.settings, row.action),
        channels={name: [_item_json(ports, item) for item in items] for name, items in channels.items()},
        shadowed=left_out,
        resumed_from=resumed_from,
        traceparent=row.traceparent or "",
    )
    if request := asset.job_request:  # an ingest has none
        _add_request(document, request)
    return document


def _add_request(document: JobDocument, request: JobRequest) -> None:
    document.environment = request["environment"]
    document.limits = request["limits"]
    document.inputs = inputs_of(request)
    if request["schema"] == TRAINING_SCHEMA:
        document.parameters = request["parameters"]
        document.program = request["program"]
        document.contract = request.get("contract", 1)
        document.arguments = request.get("arguments", [])
        document.observe = request.get("observe", True)
        document.seed = request.get("seed")
    elif request["schema"] == TRANSLATION_SCHEMA:
        document.gate = request["gate"]
        document.translate = {name: request.get(name) for name in _TRANSLATION_OPTIONS if name in request}
        document.bases = request.get("bases", {})
    else:
        document.parameters = request["parameters"]
        document.evaluate = {name: request.get(name) for name in ("parameters", *OPTIONS)}
        document.evaluate |= {name: request.get(name) for name in SCORER_OPTIONS if name in request}


def sign_inputs(ports: Ports, job: str, token: str, body: AskInputUrls) -> list[SignedUrl]:
    """Signed GET URLs of the job's inputs. The URL of an inbox object is valid only for the listed version."""
    with ports.catalogue.reading() as connection:
        row = authorised(connection, ports, job, token, None)
        if row.inbox is not None and all(wanted.channel != EARLIER for wanted in body.files):
            return sign_each(ports, partial(_sign_inbox, ports, row.inbox), body.files)
        asset = get_asset(connection, row.asset)
        channels = channels_of(connection, ports, row, asset)
    if any(wanted.channel in (RESUMED, RESUMED_WORK) for wanted in body.files):
        channels |= _lost_state(ports, row, asset)
    known = {(name, item["path"]): item for name, items in channels.items() for item in items}

    def sign(wanted: InputFile) -> SignedUrl:
        item = known.get((wanted.channel, wanted.path))
        if item is None:
            raise Invalid(f"{wanted.path[:200]!r} is not an input of this job in channel {wanted.channel[:50]!r}")
        request = ports.store().sign_get(Bucket.BLOBS, item["key"], seconds=ports.settings.url_seconds)
        return SignedUrl(request.url, dict(request.headers))

    return sign_each(ports, sign, body.files)


def _sign_inbox(ports: Ports, inbox: IngestFiles, wanted: InputFile) -> SignedUrl:
    """The URL of the list of an ingest's files, or of one of them: the version that was listed."""
    seconds = ports.settings.url_seconds
    if wanted.path == LIST:
        request = ports.store().sign_get(Bucket.BLOBS, inbox.key, seconds=seconds)
    else:
        check_path(portable_path(wanted.path))
        request = ports.inbox().sign_get(inbox.folder + wanted.path, seconds=seconds, if_match=wanted.etag)
    return SignedUrl(request.url, dict(request.headers))


def progress(ports: Ports, job: str, token: str, body: JobProgress) -> bool:
    """Record a job's stage and log. Returns whether it must save its work and end. Raises Conflict if it has ended."""
    with ports.catalogue.transaction() as connection:
        lock_job(connection, job)
        row = authorised(connection, ports, job, token, body.attempt)
        asset = get_asset(connection, row.asset)
        if asset.erased is not None:
            raise Conflict(f"{asset.id} was erased: stop the job")
        _advance(connection, ports, row, asset, body.stage)
        if body.log_tail:
            connection.execute(jobs.update().where(jobs.c.id == job).values(log_tail=body.log_tail))
        return stop_reason(connection, asset.id) is not None


def exchange_log(ports: Ports, job: str, token: str, body: ExchangeLog) -> StoredLog:
    """Add to a training's log, and return what follows. Raises Conflict if the job has ended, Invalid."""
    with ports.catalogue.transaction() as connection:
        lock_job(connection, job)
        row = authorised(connection, ports, job, token, body.attempt)
        if row.action is not Action.TRAIN:
            raise Invalid("only trainings store their log while they run")
        asset = lock_asset(connection, row.asset)
        if asset is None or asset.erased is not None:
            raise Conflict(f"{row.asset} was erased: stop the job")
        logs.append(connection, row.asset, body.start, body.data, body.mark)
        following = logs.read(connection, row.asset, body.start + len(body.data))
        return StoredLog(following, *logs.end_of(connection, row.asset))


def sign_outputs(ports: Ports, job: str, token: str, body: AskOutputUrls) -> list[SignedUrl | None]:
    """Signed PUT URLs for the parts of the job's outputs; None for parts that are already uploaded."""
    with ports.catalogue.reading() as connection:
        row = authorised(connection, ports, job, token, None)
        asset = get_asset(connection, row.asset)
    upload = upload_of(row)
    wanted: list[WantedPart | None] = []
    for part in body.parts:
        if not 1 <= part.part <= part_count(part.size):
            raise Invalid(f"a file of {part.size} bytes has {part_count(part.size)} parts, so no part {part.part}")
        key = key_of(asset.organisation, upload, part.path, part.size, part.files or part.sha256)
        if part.files:
            key += f"-{part.sha256}"
        wanted.append(WantedPart(key, part.size, part.part, bytes.fromhex(part.sha256)))
    return sign_parts(ports, upload, wanted)


def authenticate(connection: sa.Connection, ports: Ports, job: str, token: str) -> JobRow:
    """The job, if the token is valid for it. Raises Unauthenticated, also if there is no such job."""
    row = find_job(connection, job)
    token_hash = sha256(token.encode()).digest()
    if row is None or row.token_hash is None or not hmac.compare_digest(row.token_hash, token_hash):
        raise Unauthenticated("this token is not for this job and its running attempt")
    if row.deadline is not None and row.deadline < ports.clock.now():
        raise Unauthenticated("the job's token has expired")
    return row


def check_not_recalled(connection: sa.Connection, asset: Asset) -> None:
    """Raises Unusable if a job's asset or a source was revoked while it waited, unless its request accepts that."""
    request = asset.job_request
    if request is not None and not request.get("allow_revoked"):
        check_usable(connection, asset, asset.reference)


def readable_inputs(connection: sa.Connection, row: JobRow, asset: Asset, now: float) -> list[tuple[Asset, str]]:
    """A job's input assets with their roles.

    Raises Erased if one was erased, Forbidden if the caller who registered the job lost access to one.
    """
    caller = requester(row, asset)
    partner = partner_of_evaluation(asset)
    values = {"asset": asset.id, "partner": partner, **caller_values(caller, now)}
    linked = connection.execute(_INPUTS, values).all()
    inputs = standing(connection, caller, [read_asset(link) for link in linked])
    for parent, link in zip(inputs, linked, strict=True):
        if parent.erased is not None:
            raise Erased(f"{parent.id}, an input of this job, was erased")
        is_owners_program = partner is not None and link.role in OF_SCORER  # the grant of the dataset covers it
        if not link.readable and not is_owners_program:
            raise Forbidden(f"{asset.owner} can no longer read {parent.id}, an input of this job")
    return [(parent, link.role) for parent, link in zip(inputs, linked, strict=True)]


def channels_of(connection: sa.Connection, ports: Ports, row: JobRow, asset: Asset) -> dict[str, list[dict[str, Any]]]:
    """Channel → files, see `domain.channels`. An input with packs is listed by its role: the job sorts its files.

    Raises as `readable_inputs`.
    """
    if row.inbox is not None:
        return _channels_of_ingest(connection, row.inbox, asset, ports.clock.now())
    channels: dict[str, list[dict[str, Any]]] = {}
    inputs = readable_inputs(connection, row, asset, ports.clock.now())
    roles = [role for _, role in inputs]
    request: Mapping[str, Any] = asset.request or {}
    for parent, role in inputs:
        if role == RESUMED:
            check_work_reader(connection, requester(row, asset), parent, ports.clock.now())
            channels |= _resumed_state(connection, parent, with_work="resumes_work" in request)
            continue
        if role == "model" and "examples" in request:
            check_work_reader(connection, requester(row, asset), parent, ports.clock.now())
            work_files = _items(connection, parent.id, WORK)
            channels[EXAMPLES] = [item for item in work_files if item["path"].startswith(EXAMPLES)]
        items = _items(connection, parent.id, "result" if parent.kind.is_made_by_job else "content")
        if role == "model" and "checkpoint" in request:
            items += [item for item in _items(connection, parent.id, WORK) if item["path"] in request["checkpoint"]]
        if any(item["path"] == LIST for item in items):
            channels[role] = items
            continue
        for channel, path, item in channel_files(role, items, itemgetter("path"), roles):
            channels.setdefault(channel, []).append({**item, "path": path})
    uses_code_of_model = "code" in request
    trained = next(parent for parent, role in inputs if role == "model") if uses_code_of_model else asset
    source = _items(connection, trained.id, "source")
    if source:
        channels[CODE] = source
    return channels


def _channels_of_ingest(
    connection: sa.Connection, inbox: IngestFiles, asset: Asset, now: float
) -> dict[str, list[dict[str, Any]]]:
    channels = {INBOX: [{"path": LIST, "size": inbox.key_size, "digest": inbox.key_digest}]}
    if inbox.earlier and is_still_usable(connection, asset.organisation, inbox.earlier, now):
        channels[EARLIER] = _items(connection, inbox.earlier, "content")
    return channels


def upload_of(row: JobRow) -> str:
    """The upload id of a job's current attempt. Each attempt has its own prefix in the store."""
    return _upload(row.id, row.attempt)


def uploads_of(row: JobRow) -> list[str]:
    """The upload ids of all attempts."""
    return [_upload(row.id, attempt) for attempt in range(1, row.attempt + 1)]


def _upload(job: str, attempt: int) -> str:
    return f"{job.replace('-', '')}{attempt:04d}"


def _lost_state(ports: Ports, row: JobRow, asset: Asset) -> dict[str, list[dict[str, Any]]]:
    """The channels with the files that an earlier attempt has saved. They replace the files of a resumed model."""
    saved = checkpoints.newest(ports, asset.organisation, uploads_of(row)[:-1])
    channels = {}
    for name, stored in (RESUMED, saved.checkpoints), (RESUMED_WORK, saved.work):
        if stored:
            channels[name] = [{**item.entry.to_json(), "key": item.key} for item in stored]
    return channels


def _resumed_state(connection: sa.Connection, model: Asset, *, with_work: bool) -> dict[str, list[dict[str, Any]]]:
    """The channels with the files of a model that the job resumes."""
    parts = {"main": "result", "report": "report"}
    if with_work:
        parts["work"] = WORK
    items = {name: {one["path"]: one for one in _items(connection, model.id, part)} for name, part in parts.items()}
    channels: dict[str, list[dict[str, Any]]] = {}
    for file in restored_files(model.run, items):
        channels.setdefault(file.channel, []).append({**items[file.part][file.path], "path": file.target})
    return channels


def _items(connection: sa.Connection, asset: str, part: str) -> list[dict[str, Any]]:
    rows = file_rows(connection, asset, [part])
    return [{"path": r.path, "size": r.size, "digest": r.digest, "key": r.key} for r in rows]


def _shadowed(connection: sa.Connection, inputs: list[tuple[Asset, str]]) -> list[str]:
    for parent, role in inputs:
        if role == "dataset":
            return shadowed(_items(connection, parent.id, "content"), itemgetter("path"))
    return []


def _item_json(ports: Ports, item: dict[str, Any]) -> dict[str, Any]:
    shown: dict[str, Any] = {name: item[name] for name in ("path", "size", "digest") if name in item}
    if part_count(item["size"]) > 1 and "key" in item:
        shown["parts"] = part_digests(ports, item["key"])
    return shown


def _advance(connection: sa.Connection, ports: Ports, row: JobRow, asset: Asset, stage: str) -> None:
    last = last_stage(connection, asset.id, ignoring=[STOPPING])
    if last == "waiting" and stage in ("started", "preparing"):
        stage = last  # still waiting: it only checked again
    state = {"publishing": JobState.PUBLISHING, "waiting": JobState.QUEUED}.get(stage, JobState.RUNNING)
    if row.action is not Action.INGEST:
        move_asset(connection, asset.id, State(state))
    move_job(connection, row.id, state, last_report=ports.clock.now())
    if last != stage[:LONGEST_NAME]:
        add_stage(connection, asset.id, stage[:LONGEST_NAME], ports.clock.now())


def authorised(connection: sa.Connection, ports: Ports, job: str, token: str, attempt: int | None) -> JobRow:
    """As `authenticate`. Raises Conflict if the job has ended, or if `attempt` is not its current one."""
    row = authenticate(connection, ports, job, token)
    if row.completion is not None or row.state not in STARTED:
        raise Conflict(f"job {job} has ended")
    if attempt is not None and attempt != row.attempt:
        raise Conflict(f"attempt {attempt} of job {job} was replaced by attempt {row.attempt}")
    return row
