"""Register a model that the platform trains."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from os import PathLike
from pathlib import Path
from typing import Any

import msgspec

from polyshare.client.calls import queries
from polyshare.client.calls.connection import Connection
from polyshare.client.calls.plain_values import plain_values
from polyshare.client.proofs.documents import checked_document
from polyshare.client.registration import next_metadata, training_packages
from polyshare.client.registration.like import has_test_folder, request_of, with_earlier_reading
from polyshare.client.registration.request import declared_files, signed, split_name, submit
from polyshare.client.registration.source import GITIGNORE, select_source
from polyshare.client.registration.training_options import Training
from polyshare.core import api
from polyshare.core.advice import systems
from polyshare.core.disk import archives, folder
from polyshare.core.disk.folder import LocalSource
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.channels import PACKAGES
from polyshare.core.domain.like import training_fields
from polyshare.core.domain.manifest import commitment
from polyshare.core.domain.program import check_arguments, check_seed
from polyshare.core.domain.requirements import FILE as REQUIREMENTS_FILE
from polyshare.core.domain.saved import RESUMED
from polyshare.core.domain.selection import Selection
from polyshare.core.domain.signature import ARGUMENTS_FIELD, SEED_FIELD, arguments_digest, training_root
from polyshare.core.domain.values import checked_parameters
from polyshare.errors import Conflict, Forbidden, Invalid
from polyshare.runner.jobs import load_signature
from polyshare.runner.sandbox import pin_environment
from polyshare.verify.document import content_of, job_request_of

_NUMERIC_OPTIONS = ("seconds", "memory", "disk", "cpus", "gpus", "seed")


@contextmanager
def unpacked(training: Training) -> Iterator[Training]:
    """The training with its source as a folder, if that is an archive such as SageMaker's sourcedir.tar.gz."""
    path = Path(training.source or "")
    if not (path.is_file() and archives.is_archive(path.name)):
        yield training
        return
    selection = Selection(training.include, training.exclude)

    def is_needed(member: str) -> bool:
        return selection.takes(member) or member.rpartition("/")[2] == GITIGNORE

    with archives.unpacked(path, is_needed) as source:
        yield msgspec.structs.replace(training, source=source)


@dataclass(frozen=True, slots=True)
class TrainingPlan:
    """A training before anything is uploaded."""

    request: api.RegisterModel  # without the new code and packages
    training: Training
    sources: list[LocalSource]
    requirements: Path | None  # the file to resolve
    earlier: api.AssetDocument | None  # the model that supplied the defaults


def plan(connection: Connection, training: Training, progress: Progress) -> TrainingPlan:
    """Combine the user's choices with those of an earlier model. Raises Invalid."""
    training = _with_plain_values(training)
    requirements = training_packages.find(training.requirements, training.source, training.inputs, progress)
    defaults: dict[str, Any] = {}
    earlier = None
    if like := training.like or training.resume:
        earlier = _earlier_model(connection, like, training)
        defaults = request_of(connection.endpoint, earlier)
        if requirements is not None and defaults["inputs"].get(PACKAGES) is None:
            defaults["inputs"].pop(PACKAGES, None)  # the user can't read the earlier packages, and supplies others
        if training.resume and earlier.request:
            defaults["translate"] = earlier.request.request["translate"]
        defaults["visibility_like"] = earlier.id
        training = _named_like(earlier, training)
    request = _request(connection, training, defaults)
    sources = []
    if training.source is not None:
        root, selection = Path(training.source), Selection(training.include, training.exclude)
        channels = [reference for channel, reference in request.inputs.items() if channel != PACKAGES]
        inputs = list(filter(None, [request.dataset, *channels, request.resume]))
        links = training.follow_links
        sources = select_source(connection, root, request.program, inputs, selection, progress, links=links)
        sources = training_packages.without_passwords(sources, requirements, progress)
    has_source = bool(sources or request.source)
    check_arguments(request.arguments or [], request.image, has_source=has_source)
    check_seed(request.seed, request.image, has_source=has_source)
    if earlier is not None:
        is_signed = training.sign is not None
        request = with_earlier_reading(connection, request, earlier, has_source=has_source, is_signed=is_signed)
    return TrainingPlan(request, training, sources, requirements, earlier)


def add_model(connection: Connection, training: Training, progress: Progress) -> api.Registered:
    """See `Client.add_model`."""
    planned = plan(connection, training, progress)
    own, _ = split_name(connection, training.name, training.organisation)
    try:
        return _register(connection, planned, progress)
    except Forbidden:
        if planned.request.organisation == own:
            raise
    planned.request.organisation = own  # the user can't publish in the earlier model's organisation
    return _register(connection, planned, progress)


def _register(connection: Connection, planned: TrainingPlan, progress: Progress) -> api.Registered:
    request, training = planned.request, planned.training
    if planned.requirements is not None:
        is_required, is_signed = bool(training.requirements), bool(training.sign)
        training_packages.add_packages(
            connection, request, planned.requirements, progress, required=is_required, signed=is_signed
        )
    files = folder.pack(planned.sources)
    request.source = declared_files(files) or request.source
    if training.sign is not None:
        _sign(connection, planned, files)
    registered = submit(connection, "register_model", "/", request, files, progress)
    _note_warnings(registered, progress)
    return registered


def _sign(connection: Connection, planned: TrainingPlan, files: list[LocalSource]) -> None:
    request, training, earlier = planned.request, planned.training, planned.earlier
    earlier_request = job_request_of(earlier) if earlier else None
    earlier_root = earlier_request.get("source") if earlier_request else None
    root = _pin(connection, request, next_metadata.root(files).hex() if files else earlier_root)
    metadata = dict(training.metadata)
    if request.arguments:
        metadata[ARGUMENTS_FIELD] = arguments_digest(request.arguments)
    if request.seed is not None:
        metadata[SEED_FIELD] = request.seed
    request.metadata = signed("model", request.organisation, request.name, metadata, lambda: root, training.sign)


def _note_warnings(registered: api.Registered, progress: Progress) -> None:
    """Show the registry's warnings, except those about requirements, which the client has already reported itself."""
    for warning in registered.warnings:
        if not warning.startswith(REQUIREMENTS_FILE):
            progress.note(f"warning: {warning}")


def _with_plain_values(training: Training) -> Training:
    """The training as a request can carry it. Raises Invalid."""
    for ref in (training.dataset, *training.inputs.values()):
        if isinstance(ref, PathLike):
            raise Invalid(f"{ref} is a path: register it with add_dataset, and pass the dataset's name")
    metadata = plain_values(training.metadata)
    parameters = plain_values(training.parameters)
    numbers = plain_values({name: getattr(training, name) for name in _NUMERIC_OPTIONS})
    return msgspec.structs.replace(training, metadata=metadata, parameters=parameters, **numbers)


def _earlier_model(connection: Connection, ref: str, training: Training) -> api.AssetDocument:
    """The model to imitate. It is verified if the user signs, so that the registry can't choose the signed fields."""
    if training.sign is None:
        return queries.document(connection, ref)
    return checked_document(connection, ref)


def _named_like(earlier: api.AssetDocument, training: Training) -> Training:
    """Take the name and the organisation from an earlier model, unless the user chose them."""
    organisation = training.organisation
    if organisation is None and "/" not in (training.name or ""):
        organisation = earlier.organisation
    return msgspec.structs.replace(training, name=training.name or earlier.name, organisation=organisation)


def _request(connection: Connection, training: Training, defaults: Mapping[str, Any]) -> api.RegisterModel:
    """The request without new code. The user's choices replace `defaults`, the fields of an earlier request."""
    fields = training_fields(defaults, training.choices(), partial(has_test_folder, connection))
    fields["organisation"], fields["name"] = split_name(connection, training.name, training.organisation)
    fields["metadata"] = dict(training.metadata)
    if isinstance(training.signature, str | PathLike):
        fields["signature"] = load_signature(Path(training.signature))
    return api.RegisterModel(**fields)


def _pin(connection: Connection, request: api.RegisterModel, source: str | None) -> bytes:
    """Fix the request's inputs and environment, and return the hash that the user signs: see `training_root`.

    Inputs are verified and named by their ids, and the environment by its digest, so the registry can't choose others.
    `source` is the content root of the training's code.
    """
    if "@sha256:" not in request.image:
        request.image = _pinned_environment(request.image)
    named = dict(request.inputs) if request.dataset is None else {**request.inputs, "dataset": request.dataset}
    if request.resume is not None:
        named[RESUMED] = request.resume
    commitments = {}
    for channel, reference in named.items():
        document = checked_document(connection, reference)
        content = content_of(document)
        if content is None:
            raise Conflict(f"{reference} has no files yet: a training can use it when it is finished")
        commitments[channel] = commitment(bytes.fromhex(content.salt), bytes.fromhex(content.root)).hex()
        named[channel] = document.id
    request.dataset, request.resume, request.inputs = named.pop("dataset", None), named.pop(RESUMED, None), named
    return training_root(
        {
            "environment": request.image,
            "inputs": commitments,
            "parameters": checked_parameters(request.parameters),
            "program": request.program if source else None,
            "source": source,
        }
    )


def _pinned_environment(reference: str) -> str:
    if reference.startswith("uv:"):
        return pin_environment(reference)
    systems.refuse_windows("signing with an image's tag", "Name the image by its digest instead: oci:IMAGE@sha256:….")
    from polyshare.runner.sandbox import resolve_environment  # late: Windows can't import it

    return resolve_environment(reference)
