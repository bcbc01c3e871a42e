"""Completes the request of a training: from an earlier training (`like`), and with the defaults."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from msgspec.structs import replace

from polyshare.core.api import File, RegisterModel
from polyshare.core.domain.assets import Caller, Kind, Role, State
from polyshare.core.domain.job_request import TranslationChoices, translation_choices
from polyshare.core.domain.like import MAX_SIGNATURE_BYTES, SIGNATURE, EarlierTraining, default_limits, training_fields
from polyshare.errors import NotFound
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.files import file_rows
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import find, find_content, readable_among
from polyshare.registry.operations.evaluations.pins import chosen_translation
from polyshare.registry.operations.reading.fetch_asset import document, read_file
from polyshare.registry.operations.reading.origin import inputs_by_role
from polyshare.registry.operations.uploads.blobs import part_digests
from polyshare.registry.operations.uploads.stored_files import stored_paths


def earlier_model(ports: Ports, caller: Caller, body: RegisterModel) -> Asset | None:
    """The model whose training a request repeats. Raises NotFound."""
    if body.like is not None:
        return find_readable(ports, caller, body.like)
    if body.resume is not None and not body.image:  # with an image, the request is complete, as clients send it
        return find_readable(ports, caller, body.resume)
    return None


def with_defaults(ports: Ports, caller: Caller, body: RegisterModel, model: Asset | None) -> RegisterModel:
    """The complete request, with the defaults of an earlier `model`. Raises Invalid, NotFound."""

    def has_test_folder(dataset: str) -> bool:
        return any(path.startswith("test/") for path in stored_paths(ports, find_readable(ports, caller, dataset).id))

    earlier: dict[str, Any] = {"arguments": [], "observe": True, "translate": True}
    if model is not None:
        earlier |= _fields_of(ports, caller, model)
        if body.resume is not None and model.training_request:
            earlier["translate"] = model.training_request["translate"]
    chosen = body.choices() | {"source": body.source or None, "visibility_like": body.visibility_like}
    request = RegisterModel(**training_fields(earlier, chosen, has_test_folder), inferred=body.inferred)
    return request if model is None else with_earlier_reading(ports, caller, request, model)


def with_earlier_reading(ports: Ports, caller: Caller, body: RegisterModel, model: Asset) -> RegisterModel:
    """The request with the target, the task and the character set that it keeps from a trained `model`."""

    def files_of(reference: str) -> str | None:
        with ports.catalogue.reading() as connection:
            found = find(connection, caller, reference, ports.clock.now())
        return found.content_root.hex() if found.kind == Kind.DATASET and found.content_root else None

    def signature() -> bytes:
        try:
            return read_file(ports, caller, model.id, SIGNATURE, limit=MAX_SIGNATURE_BYTES)
        except NotFound:  # the training has failed, or has not ended
            return b""

    with ports.catalogue.reading() as connection:
        linked = {role: parent.id for role, parent in inputs_by_role(connection, model).items()}
        readable = readable_among(connection, caller, list(linked.values()), ports.clock.now())
    inputs = {role: asset for role, asset in linked.items() if asset in readable}
    assert model.training_request is not None
    earlier = EarlierTraining(model.training_request, inputs, files_of, signature)
    is_trainer = not body.source and body.image.startswith("uv:")
    parameters = earlier.completed(body.parameters, body.dataset, body.inputs, is_trainer=is_trainer)
    return replace(body, parameters=parameters.values, inferred=parameters.inferred)


def repeated_choices(ports: Ports, caller: Caller, model: str, asked: TranslationChoices) -> TranslationChoices:
    """How to translate a repeated training: as the earlier model is translated now, unless the request differs."""
    now = ports.clock.now()
    with ports.catalogue.reading() as connection:
        earlier = find(connection, caller, model, now)
        if earlier.training_request is None or asked not in ({}, earlier.training_request.get("translation")):
            return asked
        chosen = chosen_translation(connection, caller, earlier, now).translation
        translation = get_asset(connection, chosen) if chosen else None
    if translation is None or translation.state != State.TRANSLATED or translation.request is None:
        return asked
    request: Mapping[str, Any] = translation.request
    return translation_choices(request.get("file"), request.get("signature"), own_outputs=request.get("own_outputs"))


def source_of(ports: Ports, model: str) -> list[File]:
    """The list of a model's source files, for a new request. The registry has these files, so they need no upload."""
    with ports.catalogue.reading() as connection:
        rows = file_rows(connection, model, ["source"])
    source = []
    for row in rows:
        parts = part_digests(ports, row.key) if row.parts_root else []
        source.append(File(path=row.path, size=row.size, digest=row.digest, parts=parts))
    return source


def find_readable(ports: Ports, caller: Caller, reference: str) -> Asset:
    with ports.catalogue.reading() as connection:
        return find_content(connection, caller, reference, ports.clock.now(), allow_revoked=True)


def _fields_of(ports: Ports, caller: Caller, model: Asset) -> dict[str, Any]:
    from polyshare.verify.document import training_of  # late: that module would slow the function's start

    fields = training_of(document(ports, caller, model.id))
    assert model.training_request is not None
    fields |= dict.fromkeys(default_limits(model.training_request))
    fields["name"] = model.name
    fields["source"] = source_of(ports, model.id)
    if model.organisation in caller.organisations_as(Role.PUBLISHER):
        fields["organisation"] = model.organisation
    fields["visibility_like"] = model.id
    return fields
