"""Wheels and examples that arrive with the request of a job. Each set becomes a dataset without a name.

The request is checked first, so a refused one leaves no dataset. An equal dataset is reused, so a
repeated request has the same inputs.
"""

from __future__ import annotations

from collections.abc import Mapping

import sqlalchemy as sa
from msgspec.structs import replace

from polyshare.core.api import File, RegisterDataset, RegisterModel
from polyshare.core.domain.assets import Caller, Kind, State, Visibility
from polyshare.core.domain.channels import PACKAGES
from polyshare.core.domain.metadata import EXAMPLE, PURPOSE
from polyshare.errors import Invalid
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.context import Ports
from polyshare.registry.operations.registration.declare import check_declaration, manifest_of
from polyshare.registry.operations.registration.files import register_dataset
from polyshare.registry.operations.registration.like import earlier_model, with_defaults
from polyshare.registry.operations.registration.models import training_declaration
from polyshare.registry.operations.registration.packages import check_packages
from polyshare.registry.operations.registration.staging import Staging
from polyshare.registry.operations.rule import READABLE, caller_values


def with_wheels(
    ports: Ports, caller: Caller, body: RegisterModel, staging: Staging, files: list[File]
) -> RegisterModel:
    """The request of a training, with these wheels as its packages. Raises Invalid."""
    if PACKAGES in body.inputs:
        raise Invalid(f"send either wheels or the input {PACKAGES}")
    # The wheels are no dataset yet. Without a placeholder for them, `with_defaults` would inherit the earlier
    # training's packages, and refuse the request if the caller can't read those.
    placeholder = replace(body, inputs={**body.inputs, PACKAGES: staging.id})
    complete = with_defaults(ports, caller, placeholder, earlier_model(ports, caller, body))
    del complete.inputs[PACKAGES]
    if complete.image.startswith("oci:"):
        raise Invalid("an oci: image must contain its packages: add them to it, or use a uv: environment")
    visibility = check_declaration(ports, caller, training_declaration(ports, caller, complete))
    packages = register_wheels(ports, caller, staging, files, visibility)
    return replace(body, inputs={**body.inputs, PACKAGES: packages})


def register_wheels(ports: Ports, caller: Caller, staging: Staging, files: list[File], of_model: Visibility) -> str:
    """The id of a dataset with these wheels. It is private if `of_model` is, and never public. Raises Invalid."""
    paths = sorted(file.path for file in files)
    check_packages(paths)
    description = "packages: " + ", ".join(paths)
    visibility = Visibility.PRIVATE if of_model == Visibility.PRIVATE else Visibility.ORGANISATION
    return _register(ports, caller, staging, files, {"description": description[:1000]}, visibility)


def register_example(ports: Ports, caller: Caller, staging: Staging, files: list[File]) -> str:
    """The id of a private dataset with the example of a translation."""
    return _register(ports, caller, staging, files, {PURPOSE: EXAMPLE}, Visibility.PRIVATE)


def _register(
    ports: Ports,
    caller: Caller,
    staging: Staging,
    files: list[File],
    metadata: Mapping[str, str],
    visibility: Visibility,
) -> str:
    equal = sa.select(assets.c.id).where(
        assets.c.content_root == manifest_of(files).content_root,
        assets.c.organisation == staging.organisation,
        assets.c.kind == Kind.DATASET,
        assets.c.name.is_(None),
        assets.c.visibility == visibility,
        assets.c.state.in_([State.REGISTERING, State.REGISTERED]),
        assets.c.revoked.is_(None),
        assets.c.erased.is_(None),
        READABLE,
    )
    with ports.catalogue.reading() as connection:
        earlier = connection.scalar(equal.order_by(assets.c.created).limit(1), caller_values(caller, ports.clock.now()))
    if earlier is not None:
        return str(earlier)
    body = RegisterDataset(
        organisation=staging.organisation, metadata=dict(metadata), visibility=visibility, files=files
    )
    return register_dataset(ports, caller, body, None, reserved=staging.id, stored=staging.stored).id
