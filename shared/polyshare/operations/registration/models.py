"""Registration of models to train."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import sqlalchemy as sa

from polyshare.api import (
    Registered,
    RegisterModel,
    Uploading,
)
from polyshare.catalogue.assets import Asset
from polyshare.context import Ports
from polyshare.domain.assets import COMPLETE, Action, Caller, Kind
from polyshare.domain.metadata import check_fields
from polyshare.domain.program import check_program
from polyshare.errors import Conflict, Invalid, PolyshareError
from polyshare.jobs.channels import PACKAGES
from polyshare.jobs.contract import REVISION
from polyshare.operations.registration import job_limits
from polyshare.operations.registration.declare import (
    Declaration,
    commitment_of,
    declare,
    inline_files,
    manifest_of,
    usable_parent,
)
from polyshare.operations.registration.environments import pin
from polyshare.settings import Settings

_MAX_PARAMETERS = 200


def register_model(
    ports: Ports,
    caller: Caller,
    body: RegisterModel,
    key: str | None,
    *,
    reserved: str | None = None,
    stored: Mapping[str, str] = {},
) -> Registered | Uploading:
    """Register a model to train. Raises NotFound for an input, Conflict if one is revoked or not finished."""
    parameters = _parameters(body.parameters)
    source = manifest_of(body.source)
    if source.entries:
        check_program(body.program, None if source.is_packed else {entry.path for entry in source.entries})
    with ports.catalogue.reading() as connection:
        linked = _inputs(connection, caller, body, ports.clock.now())
        limits = job_limits.requested(connection, ports.settings, body, [one.id for one in linked.values()])
    environment = pin(ports, caller, body.image)
    request = {
        "schema": "polyshare/training/1",
        "environment": environment,
        "program": body.program if source.entries else None,
        **({"contract": REVISION} if source.entries else {}),
        "parameters": parameters,
        "inputs": {channel: commitment_of(parent) for channel, parent in linked.items()},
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
        stored=stored,
    )
    return declare(ports, caller, declaration, key)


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
    if body.dataset is None and not body.inputs.keys() - {PACKAGES}:
        raise Invalid("a training needs a dataset or other inputs")
    if body.dataset is not None and "train" in body.inputs:
        raise Invalid("the dataset has the channel train: pass either a dataset or the input train")
    found = {}
    if body.dataset is not None:
        found["dataset"] = usable_parent(connection, caller, body.dataset, Kind.DATASET, now, body.allow_revoked)
    for channel, reference in body.inputs.items():
        parent = usable_parent(connection, caller, reference, None, now, body.allow_revoked)
        if parent.state not in COMPLETE:
            raise Conflict(f"{reference} is {parent.state}: a training can use it when it is finished")
        if parent.id in {other.id for other in found.values()}:
            raise Invalid(f"{reference} is given for two channels: pass it once")
        found[channel] = parent
    return found


def _parameters(parameters: dict[str, Any]) -> dict[str, Any]:
    if len(parameters) > _MAX_PARAMETERS:
        raise Invalid(f"a training has at most {_MAX_PARAMETERS} parameters, not {len(parameters)}")
    try:
        return dict(check_fields(parameters))
    except PolyshareError as error:
        raise Invalid(error.message.replace("metadata field", "parameter")) from error
