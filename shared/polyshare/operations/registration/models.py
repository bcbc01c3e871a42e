"""Registration of each kind of asset: datasets, models to train, imported models, translations."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import sqlalchemy as sa

from polyshare.api import (
    RegisterDataset,
    Registered,
    RegisterImportedModel,
    RegisterModel,
    Registration,
    Translate,
    Uploading,
)
from polyshare.catalogue.assets import Asset, find_asset
from polyshare.catalogue.jobs import find_job
from polyshare.catalogue.locks import lock_asset
from polyshare.catalogue.tables import assets, jobs, parents, stages
from polyshare.context import Ports
from polyshare.domain.assets import COMPLETE, Action, Caller, Kind, Role, State
from polyshare.domain.manifest import Manifest, commitment
from polyshare.domain.metadata import Metadata, check_fields
from polyshare.errors import Conflict, Erased, Invalid, PolyshareError
from polyshare.operations.access import check_content, find, organisation_of, partner_of, requester
from polyshare.operations.registration import job_limits
from polyshare.operations.registration.declare import Declaration, declare, inline_files, manifest_of
from polyshare.operations.registration.environments import pin
from polyshare.operations.registration.register import progress
from polyshare.operations.rule import PARTNER, is_offered, readable
from polyshare.settings import Settings
from polyshare.telemetry.tracing import continue_trace

_MAX_PARAMETERS = 200


def register_dataset(ports: Ports, caller: Caller, body: RegisterDataset, key: str | None) -> Registered | Uploading:
    """Register a dataset. Raises Invalid, Forbidden, Conflict, TooLarge."""
    manifest = _content(manifest_of(body.files))
    return declare(ports, caller, Declaration(Kind.DATASET, body, manifest, inline=inline_files(body.files)), key)


def register_imported(
    ports: Ports,
    caller: Caller,
    body: RegisterImportedModel,
    key: str | None,
    *,
    reserved: str | None = None,
    fields: Mapping[str, Any] = {},
) -> Registered | Uploading:
    """Register a model trained elsewhere. The platform vouches for its files, not for its training."""
    manifest = _content(manifest_of(body.files))
    with ports.catalogue.reading() as connection:
        linked = [_parent(connection, caller, ref, Kind.DATASET, ports.clock.now(), True) for ref in body.trained_on]
    declaration = Declaration(
        Kind.IMPORTED_MODEL,
        body,
        manifest,
        parents=[(parent.id, "dataset") for parent in linked],
        fields={"trained_by_platform": False, **fields},
        reserved=reserved,
        inline=inline_files(body.files),
    )
    return declare(ports, caller, declaration, key)


def register_model(
    ports: Ports, caller: Caller, body: RegisterModel, key: str | None, *, reserved: str | None = None
) -> Registered | Uploading:
    """Register a model to train. Raises NotFound for an input, Conflict if one is revoked or not finished."""
    parameters = _parameters(body.parameters)
    source = manifest_of(body.source)
    if source.entries and body.program not in {entry.path for entry in source.entries}:
        raise Invalid(f"the source has no file {body.program!r}: set program to the file to run")
    with ports.catalogue.reading() as connection:
        linked = _inputs(connection, caller, body, ports.clock.now())
        limits = job_limits.requested(connection, ports.settings, body, [one.id for one in linked.values()])
    environment = pin(ports, caller, body.image)
    request = {
        "schema": "polyshare/training/1",
        "environment": environment,
        "program": body.program if source.entries else None,
        "parameters": parameters,
        "inputs": {channel: _commitment(parent) for channel, parent in linked.items()},
        "limits": limits,
        **_gpu_type(ports.settings, body),
        "translate": body.translate,
        "allow_revoked": body.allow_revoked,
    }
    fields = {"environment": environment}
    declaration = Declaration(
        Kind.MODEL,
        body,
        source,
        [(parent.id, channel) for channel, parent in linked.items()],
        request,
        job=Action.TRAIN,
        fields=fields,
        reserved=reserved,
        inline=inline_files(body.source),
    )
    return declare(ports, caller, declaration, key)


def translate(ports: Ports, caller: Caller, body: Translate) -> tuple[Registered | Uploading, bool]:
    """Translate a model to ONNX. Returns the translation, and False if an equal one already existed.

    A failed translation is repeated. Raises NotFound, Conflict if the model is not trained yet, and Invalid if no
    translator supports its framework or the opset.
    """
    from polyshare.sandbox.environment import resolve
    from polyshare.translation.translators import GATE, named

    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        model = _parent(connection, caller, body.model, None, now, body.allow_revoked)
        if model.kind not in (Kind.MODEL, Kind.IMPORTED_MODEL):
            raise Invalid(f"{body.model} is a {model.kind.noun}: only models are translated")
        if model.kind == Kind.MODEL and model.state != State.TRAINED:
            raise Conflict(f"{body.model} is {model.state}: it can be translated when it is trained")
        if body.example is not None:
            dataset: Asset | None = _parent(connection, caller, body.example, Kind.DATASET, now, body.allow_revoked)
        else:
            dataset = find_asset(
                connection,
                sa.select(assets)
                .join(parents, parents.c.parent == assets.c.id)
                .where(parents.c.asset == model.id, assets.c.kind == Kind.DATASET)
                .where(assets.c.erased.is_(None), readable(caller, now))
                .order_by(parents.c.role != "test", parents.c.position),
            )  # its rows are inputs of the comparison, if the caller has read access
        limits = job_limits.requested(connection, ports.settings, body, [one.id for one in (model, dataset) if one])
    translator = named(_framework(model))
    if body.opset is not None and body.opset > translator.opset:
        raise Invalid(
            f"opset {body.opset} is not supported for {translator.frameworks[0]} models: use {translator.opset} or less"
        )
    environment, opset = resolve(translator.environment), body.opset or translator.opset
    request: dict[str, Any] = {
        "schema": "polyshare/translation/1",
        "environment": environment,
        "gate": resolve(GATE),
        "opset": opset,
        **({"dtype": body.dtype} if body.dtype else {}),
        **({"example": True} if body.example is not None else {}),
        "inputs": {
            "model": _commitment(model),
            **({"dataset": _commitment(dataset)} if dataset is not None else {}),
        },
        "limits": limits,
        "allow_revoked": body.allow_revoked,
    }
    with ports.catalogue.reading() as connection:
        others = connection.execute(
            sa.select(assets, readable(caller, now).label("readable"))
            .join(parents, parents.c.asset == assets.c.id)
            .where(parents.c.parent == model.id, assets.c.kind == Kind.TRANSLATION)
        ).all()
        is_publisher = (caller.role(model.organisation) or 0) >= Role.PUBLISHER
        partner = None if is_publisher else partner_of(connection, caller, model, now, Role.PUBLISHER)
    for other in others:
        is_usable = other.readable and other.state != State.FAILED and not other.erased and not other.revoked
        if is_usable and is_offered(other.fields, caller) and _includes(other.request or {}, request):
            return progress(ports, other.id), False
    if partner is None:
        organisation_of(caller, model.organisation)
    linked = [(model.id, "model")]
    if dataset is not None:
        linked.append((dataset.id, "dataset"))
    registration = Registration(organisation=model.organisation)
    declaration = Declaration(
        Kind.TRANSLATION,
        registration,
        Manifest(()),
        linked,
        request,
        job=Action.TRANSLATE,
        fields={
            "format": "onnx",
            "opset": opset,
            "environment": environment,
            **({PARTNER: partner} if partner else {}),
        },
        # Concurrent requests get the same asset. The number keeps later ones from getting an unusable translation.
        once=f"translate:{model.id}:{environment}:{opset}{body.dtype or ''}:{dataset and dataset.id}:{len(others)}",
    )
    return declare(ports, caller, declaration, None), True


def translate_trained(ports: Ports, asset: str) -> None:
    """Translate a trained model on behalf of its owner. A failure does not affect the model."""
    with ports.catalogue.reading() as connection:
        model = find_asset(connection, sa.select(assets).where(assets.c.id == asset))
        if model is None or model.kind != Kind.MODEL or model.state != State.TRAINED:
            return
        if model.erased is not None or not (model.request or {}).get("translate"):
            return
        if was_translated(connection, model.id):
            return
        job = find_job(connection, sa.select(jobs).where(jobs.c.asset == model.id))
        assert job is not None
    caller = requester(job, model)
    try:
        with continue_trace(job.traceparent):  # one event may contain models of several traces
            answer, _ = translate(ports, caller, Translate(model=model.id, allow_revoked=True))
        stage, detail = "translation registered", answer.id
    except (Invalid, Conflict, Erased) as error:
        stage, detail = "not translated", error.message
    with ports.catalogue.transaction() as connection:
        lock_asset(connection, model.id)
        if not _has_translation_stage(connection, model.id):
            connection.execute(stages.insert().values(asset=model.id, stage=stage, at=ports.clock.now(), detail=detail))


def was_translated(connection: sa.Connection, model: str) -> bool:
    """Whether a model has a translation, failed or not, or was found not to be translatable."""
    registered = sa.select(assets.c.id).join(parents, parents.c.asset == assets.c.id)
    registered = registered.where(parents.c.parent == model, assets.c.kind == Kind.TRANSLATION)
    first = connection.execute(registered.where(assets.c.record.is_not(None)).limit(1)).first()
    return first is not None or _has_translation_stage(connection, model)


def _has_translation_stage(connection: sa.Connection, model: str) -> bool:
    query = sa.select(stages.c.row).where(
        stages.c.asset == model, stages.c.stage.in_(("translation registered", "not translated"))
    )
    return connection.execute(query.limit(1)).first() is not None


def _content(manifest: Manifest) -> Manifest:
    if not manifest.entries:
        raise Invalid("there are no files: an asset has at least one")
    return manifest


def _commitment(asset: Asset) -> str:
    """The salted commitment to an asset's files on the ledger. Without the salt it reveals nothing about them."""
    if asset.result is not None:
        return commitment(asset.result.salt, asset.result.root).hex()
    return commitment(asset.sealed.salt, asset.sealed.content_root).hex()


def _includes(earlier: Mapping[str, Any], request: Mapping[str, Any]) -> bool:
    """Whether an earlier request for a translation covers this one, so that its result can be reused."""
    same = all(earlier.get(name) == request.get(name) for name in ("schema", "environment", "gate", "opset", "dtype"))
    is_checked = "example" in earlier or "example" not in request  # other translations may not have read their data
    return same and is_checked and earlier["inputs"].items() >= request["inputs"].items()


def _gpu_type(settings: Settings, body: RegisterModel) -> dict[str, str]:
    """The type of GPU that was asked for. Raises Invalid if the registry does not have it."""
    if body.gpu_type is None:
        return {}
    if body.gpu_type not in settings.gpu_types:
        offered = f"choose {' or '.join(settings.gpu_types)}" if settings.gpu_types else "it has only one type"
        raise Invalid(f"this registry has no GPUs of type {body.gpu_type!r}: {offered}")
    return {"gpu_type": body.gpu_type}


def _inputs(connection: sa.Connection, caller: Caller, body: RegisterModel, now: float) -> dict[str, Asset]:
    """The inputs of a training by channel. The channel `dataset` stands for the folders of a dataset."""
    reserved = {"dataset", "model", "code"} & body.inputs.keys()
    if reserved:
        raise Invalid(f"the channel {reserved.pop()!r} is reserved: choose another name, such as train or base")
    if body.dataset is None and not body.inputs:
        raise Invalid("a training needs a dataset or other inputs")
    if body.dataset is not None and {"train", "test"} & body.inputs.keys():
        raise Invalid("the dataset has the channels train and test: pass it as the input train instead")
    found = {}
    if body.dataset is not None:
        found["dataset"] = _parent(connection, caller, body.dataset, Kind.DATASET, now, body.allow_revoked)
    for channel, reference in body.inputs.items():
        parent = _parent(connection, caller, reference, None, now, body.allow_revoked)
        if parent.state not in COMPLETE:
            raise Conflict(f"{reference} is {parent.state}: a training can use it when it is finished")
        if parent.id in {other.id for other in found.values()}:
            raise Invalid(f"{reference} is given for two channels: pass it once")
        found[channel] = parent
    return found


def _parent(
    connection: sa.Connection, caller: Caller, reference: str, kind: Kind | None, now: float, allow_revoked: bool
) -> Asset:
    parent = find(connection, caller, reference, now)
    if kind is not None and parent.kind != kind:
        raise Invalid(f"{reference} is a {parent.kind.noun}, not a {kind.noun}")
    check_content(parent, reference, allow_revoked=True)
    if parent.revoked is not None and not allow_revoked:
        raise Conflict(f"{reference} is revoked ({parent.revocation_reason}): use another, or set allow_revoked")
    if parent.state == State.FAILED:
        raise Conflict(f"{reference} is {parent.state}: it can be used when it is registered")
    return parent


def _parameters(parameters: dict[str, Any]) -> dict[str, Any]:
    if len(parameters) > _MAX_PARAMETERS:
        raise Invalid(f"a training has at most {_MAX_PARAMETERS} parameters, not {len(parameters)}")
    try:
        return dict(check_fields(parameters))
    except PolyshareError as error:
        raise Invalid(error.message.replace("metadata field", "parameter")) from error


def _framework(model: Asset) -> str | None:
    """The model's framework according to its metadata."""
    document = model.result_metadata or model.metadata
    return str(Metadata.from_json(document).values().get("framework") or "") or None
