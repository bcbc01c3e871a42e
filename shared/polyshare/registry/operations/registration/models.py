"""Registration of models to train."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

import sqlalchemy as sa

from polyshare.core.api import Registered, RegisterModel, Uploading
from polyshare.core.domain.assets import COMPLETE, Action, Caller, Kind, Reference, State
from polyshare.core.domain.channels import PACKAGES, check_channels
from polyshare.core.domain.job_request import (
    TRAINING_SCHEMA,
    GpuChoice,
    Inferences,
    TrainingRequest,
    TranslationDefaults,
    seed_or_random,
    training_code,
    translation_choices,
)
from polyshare.core.domain.like import default_limits
from polyshare.core.domain.program import check_arguments, check_program, check_seed
from polyshare.core.domain.saved import RESUMED, SAVED_CHECKPOINTS, WORK_PRUNED, spare_checkpoints
from polyshare.core.domain.values import checked_parameters
from polyshare.core.earlier.format_1 import is_address
from polyshare.errors import Conflict, Invalid
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.files import PRUNABLE_WORK, file_rows
from polyshare.registry.catalogue.stages import has_stage
from polyshare.registry.catalogue.tables import assets, files
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import check_work_reader, organisation_of
from polyshare.registry.operations.reading.fetch_asset import note_read
from polyshare.registry.operations.reading.origin import find_original, new_origin
from polyshare.registry.operations.registration import job_limits
from polyshare.registry.operations.registration.declare import (
    Declaration,
    commitment_of,
    declare,
    inline_files,
    manifest_of,
    usable_parent,
)
from polyshare.registry.operations.registration.environments import pin
from polyshare.registry.operations.registration.like import (
    earlier_model,
    find_readable,
    repeated_choices,
    source_of,
    with_defaults,
    with_earlier_reading,
)
from polyshare.registry.operations.registration.packages import check_packages
from polyshare.registry.operations.registration.staging import Staging
from polyshare.registry.operations.rule import READABLE, caller_values
from polyshare.registry.operations.uploads.reuse import reusable
from polyshare.registry.operations.uploads.stored_files import stored_paths
from polyshare.registry.settings import Settings
from polyshare.runner.jobs import check_signature


def register_model(
    ports: Ports,
    caller: Caller,
    body: RegisterModel,
    key: str | None,
    *,
    reserved: str | None = None,
    stored: Mapping[str, str] = {},
    retrained_for: str | None = None,
) -> Registered | Uploading:
    """Register a model to train. Raises NotFound for an input, Conflict if one is revoked or not finished."""
    complete = with_defaults(ports, caller, body, earlier_model(ports, caller, body))
    declaration = replace(training_declaration(ports, caller, complete), retrained_for=retrained_for)
    if reserved:
        return declare(ports, caller, replace(declaration, reserved=reserved, stored=stored), key)
    return _declare_with_copies(ports, caller, declaration, key)


def repeat_training(
    ports: Ports, caller: Caller, body: RegisterModel, model: str, key: str | None
) -> Registered | Uploading:
    """As `register_model`, for a request that already has the edited fields of `verify.document.training_of`."""
    earlier = find_readable(ports, caller, model)
    assert earlier.training_request is not None
    for name, value in default_limits(earlier.training_request).items():
        if getattr(body, name) == value:
            setattr(body, name, None)
    body.visibility_like = model
    body.source = source_of(ports, earlier.id)
    return register_model(ports, caller, with_earlier_reading(ports, caller, body, earlier), key)


def training_declaration(ports: Ports, caller: Caller, body: RegisterModel) -> Declaration:
    """Check a complete request, and resolve its inputs and its environment. Stores nothing."""
    assert body.arguments is not None
    assert body.observe is not None
    parameters = checked_parameters(body.parameters)
    source = manifest_of(body.source)
    if source.entries:
        check_program(body.program, None if source.is_packed else {entry.path for entry in source.entries})
    check_arguments(body.arguments, body.image, has_source=bool(source.entries))
    check_seed(body.seed, body.image, has_source=bool(source.entries))
    with ports.catalogue.reading() as connection:
        linked = _inputs(connection, caller, body, ports.clock.now())
        limits = job_limits.requested(connection, ports.settings, body, [one.id for one in linked.values()])
        has_folder = bool(source.entries) and body.image.startswith("uv:")
        resumes_work = RESUMED in linked and _resumes_work(
            connection, caller, linked[RESUMED], ports.clock.now(), has_folder=has_folder
        )
        original = find_original(connection, caller, source, ports.clock.now())
        origin = new_origin(connection, caller.subject, original, linked)
    _check_repeated(ports, body, linked)
    if PACKAGES in linked and body.image.startswith("uv:"):
        check_packages(stored_paths(ports, linked[PACKAGES].id))
    environment = pin(ports, caller, body.image)
    program = body.program if source.entries else None
    seed = seed_or_random(body.seed, ports.random.bytes)
    request: TrainingRequest = {
        "schema": TRAINING_SCHEMA,
        "environment": environment,
        **training_code(environment, program, body.arguments, seed, observe=body.observe),
        "parameters": parameters,
        **_inferences(body),
        "inputs": {channel: commitment_of(parent) for channel, parent in linked.items()},
        "limits": limits,
        "chosen_limits": list(job_limits.chosen(body)),
        **_gpu_type(ports.settings, body),
        **_translation(ports, caller, body),
        "translate": body.translate is not False,
        "allow_revoked": body.allow_revoked,
        "origin": origin,
    }
    if resumes_work:
        request["resumes_work"] = True
    fields = {"environment": environment}
    return Declaration(
        Kind.MODEL,
        body,
        source,
        [(parent.id, channel) for channel, parent in linked.items()],
        request,
        job=Action.TRAIN,
        fields=fields,
        inline=inline_files(body.source),
        like=find_readable(ports, caller, body.visibility_like) if body.visibility_like else None,
        reveal=body.reveal,
    )


def _declare_with_copies(
    ports: Ports, caller: Caller, declaration: Declaration, key: str | None
) -> Registered | Uploading:
    """Declare a training, after copying any source files that the caller can read only in another organisation.

    Organisations share no blobs, so the caller's organisation needs its own copy.
    """
    organisation = organisation_of(caller, declaration.registration.organisation)
    with ports.catalogue.reading() as connection:
        original = find_original(connection, caller, declaration.manifest, ports.clock.now())
        lacking = []
        if original and original.organisation != organisation:
            present = {*declaration.inline, *reusable(connection, ports, caller, organisation, declaration.manifest)}
            lacking = [file for file in file_rows(connection, original.id, ["source"]) if file.path not in present]
    if not original or not lacking:
        return declare(ports, caller, declaration, key)
    note_read(ports, caller, original.id)
    with Staging(ports, caller, Kind.MODEL, organisation) as staging:
        for file in lacking:
            staging.copy(file.path, file.key, file.size)
        return declare(ports, caller, replace(declaration, reserved=staging.id, stored=staging.stored), key)


def _translation(ports: Ports, caller: Caller, body: RegisterModel) -> TranslationDefaults:
    check_signature(body.signature or {}, body.file, own_outputs=body.own_outputs)
    choices = translation_choices(body.file, body.signature, own_outputs=body.own_outputs)
    if body.visibility_like is not None:  # every route that repeats a training sets it to the earlier model
        choices = repeated_choices(ports, caller, body.visibility_like, choices)
    return {"translation": choices} if choices else {}


def _inferences(body: RegisterModel) -> Inferences:
    inferred = [name for name in body.inferred if name in body.parameters]
    return {"inferred": inferred} if inferred else {}


def _gpu_type(settings: Settings, body: RegisterModel) -> GpuChoice:
    """The type of GPU that was asked for. Raises Invalid if the registry does not have it."""
    if body.gpu_type is None:
        return {}
    if body.gpu_type not in settings.gpu_types:
        offered = f"choose {' or '.join(settings.gpu_types)}" if settings.gpu_types else "it has only one type"
        raise Invalid(f"this registry has no GPUs of type {body.gpu_type!r}: {offered}")
    return {"gpu_type": body.gpu_type}


def _inputs(connection: sa.Connection, caller: Caller, body: RegisterModel, now: float) -> dict[str, Asset]:
    """The inputs of a training by channel. The channel `dataset` stands for the folders of a dataset."""
    check_channels(body.inputs, has_dataset=body.dataset is not None)
    found = {}
    if body.dataset is not None:
        found["dataset"] = usable_parent(connection, caller, body.dataset, Kind.DATASET, now, body.allow_revoked)
    for channel, reference in body.inputs.items():
        parent = usable_parent(connection, caller, reference, None, now, body.allow_revoked)
        if parent.state not in COMPLETE:
            raise Conflict(f"{reference} is {parent.state}: a training can use it when it is finished")
        found[channel] = parent
    if body.resume is not None:
        found[RESUMED] = _resumed(connection, caller, body.resume, now, body.allow_revoked)
        if sum(parent.id == found[RESUMED].id for parent in found.values()) > 1:
            raise Invalid(f"{body.resume} is an input too: resume from it, or pass it as an input")
    return found


def _check_repeated(ports: Ports, body: RegisterModel, linked: Mapping[str, Asset]) -> None:
    """An asset can supply several channels from its folders. Raises Invalid if a channel would get all its files."""
    for channel, reference in body.inputs.items():
        parent = linked[channel]
        is_repeated = sum(other.id == parent.id for other in linked.values()) > 1
        if is_repeated and not any(path.startswith(f"{channel}/") for path in stored_paths(ports, parent.id)):
            raise Invalid(f"{reference} is given for two channels, but has no folder {channel}: pass it once")


def _resumed(connection: sa.Connection, caller: Caller, reference: str, now: float, allow_revoked: bool) -> Asset:
    """The model whose checkpoints a training starts with. It may have failed."""
    model = usable_parent(connection, caller, reference, None, now, allow_revoked, allow_failed=True)
    if model.kind != Kind.MODEL:
        raise Invalid(f"{reference} was not trained here: only a training can be resumed")
    _check_version(connection, caller, reference, model, now)
    if model.state not in (State.TRAINED, State.FAILED):
        raise Conflict(f"{reference} is {model.state}: it can be resumed when it has ended")
    return model


def _resumes_work(connection: sa.Connection, caller: Caller, model: Asset, now: float, *, has_folder: bool) -> bool:
    """Whether a training gets the working folder of the model that it resumes.

    Raises Forbidden if the caller can't read that model's inputs, and Conflict if it left no checkpoints either.
    """
    check_work_reader(connection, caller, model, now)

    def has_files(*conditions: sa.ColumnElement[bool]) -> bool:
        return bool(connection.scalar(sa.select(sa.exists().where(files.c.asset == model.id, *conditions))))

    has_work = has_folder and (has_files(PRUNABLE_WORK) or spare_checkpoints(model.run) is not None)
    if has_files(files.c.part == "report", files.c.path.startswith(SAVED_CHECKPOINTS)):
        return has_work
    if connection.scalar(sa.select(assets.c.id).where(assets.c.id == model.id, has_stage(assets.c.id, WORK_PRUNED))):
        raise Conflict(f"the work files of {model.reference} were pruned: train it anew, with --like {model.reference}")
    if not has_work:
        places = "/opt/ml/checkpoints or in its working folder"
        raise Conflict(
            f"{model.reference} left no checkpoints in {places}: train it anew, with --like {model.reference}"
        )
    return True


def _check_version(connection: sa.Connection, caller: Caller, reference: str, model: Asset, now: float) -> None:
    """A plain name means its newest usable version. Raises Invalid if the caller may mean a later one that failed."""
    if is_address(reference) or "@" in reference or Reference.parse(reference).name is None:
        return
    named = assets.c.organisation == model.organisation, assets.c.name == model.name
    query = sa.select(sa.func.max(assets.c.version)).where(*named, READABLE)
    newest = connection.scalar(query, caller_values(caller, now))
    if newest != model.version:
        raise Invalid(f"name the version to resume, such as {reference}@{newest} or {reference}@{model.version}")
