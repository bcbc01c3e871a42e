"""Register a model that the platform trains."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from functools import partial
from os import PathLike
from pathlib import Path
from typing import Any

from polyshare import api
from polyshare.advice import systems
from polyshare.client import queries
from polyshare.client.connection import Connection
from polyshare.client.proofs.documents import checked_document
from polyshare.client.registration import next_metadata, training_packages
from polyshare.client.registration.like import has_test_folder, request_of
from polyshare.client.registration.request import Details, declared_files, signed, split_name, submit
from polyshare.client.registration.source import GITIGNORE, select_source
from polyshare.disk import archives, folder
from polyshare.disk.folder import LocalSource
from polyshare.disk.progress import Progress
from polyshare.domain.channels import PACKAGES
from polyshare.domain.like import training_fields
from polyshare.domain.manifest import commitment
from polyshare.domain.program import check_arguments, check_seed
from polyshare.domain.saved import RESUMED
from polyshare.domain.selection import Selection
from polyshare.domain.signature import ARGUMENTS_FIELD, SEED_FIELD, arguments_digest, training_root
from polyshare.errors import Conflict, Forbidden, Invalid
from polyshare.jobs.requirements import FILE as REQUIREMENTS_FILE
from polyshare.sandbox import definitions
from polyshare.verify.document import content_of, job_request_of


@dataclass(frozen=True, slots=True)
class Training:
    """The user's choices for a training. `Client.add_model` explains the fields."""

    like: str | None
    dataset: str | None
    inputs: Mapping[str, str]
    parameters: Mapping[str, Any]
    options: Mapping[str, Any]  # further fields of api.RegisterModel; None stands for the default


@dataclass(frozen=True, slots=True)
class Code:
    """The user's training code. `Client.add_model` explains the fields."""

    source: str | PathLike[str] | None
    requirements: str | PathLike[str] | None
    selection: Selection
    follow_links: bool

    @contextmanager
    def unpacked(self) -> Iterator[Code]:
        """The code as a folder, if the source is an archive such as SageMaker's sourcedir.tar.gz."""
        path = Path(self.source or "")
        if not (path.is_file() and archives.is_archive(path.name)):
            yield self
            return
        with archives.unpacked(path, self._is_unpacked) as source:
            yield replace(self, source=source)

    def _is_unpacked(self, path: str) -> bool:
        return self.selection.takes(path) or path.rpartition("/")[2] == GITIGNORE


@dataclass(frozen=True, slots=True)
class TrainingPlan:
    """A training before anything is uploaded."""

    request: api.RegisterModel  # without the new code and packages
    details: Details
    sources: list[LocalSource]
    requirements: Path | None  # the file to resolve
    earlier: api.AssetDocument | None  # the model that supplied the defaults


def plan(connection: Connection, training: Training, code: Code, details: Details, progress: Progress) -> TrainingPlan:
    """Combine the user's choices with those of an earlier model. Raises Invalid."""
    requirements = training_packages.find(code.requirements, code.source, training.inputs, progress)
    defaults: dict[str, Any] = {}
    earlier = None
    if like := training.like or training.options.get("resume"):
        earlier = _earlier_model(connection, like, details)
        defaults = request_of(connection.endpoint, earlier)
        if requirements is not None and defaults["inputs"].get(PACKAGES) is None:
            defaults["inputs"].pop(PACKAGES, None)  # the user can't read them, and brings others
        if training.options.get("resume") and earlier.request:
            defaults["translate"] = earlier.request.request["translate"]
        defaults["visibility_like"] = earlier.id
        details = _details_like(earlier, details)
    request = _request(connection, training, details, defaults)
    sources = []
    if code.source is not None:
        sources = select_source(
            connection, request, Path(code.source), code.selection, progress, links=code.follow_links
        )
        sources = training_packages.without_passwords(sources, requirements, progress)
    has_source = bool(sources or request.source)
    check_arguments(request.arguments or [], request.image, has_source=has_source)
    check_seed(request.seed, request.image, has_source=has_source)
    return TrainingPlan(request, details, sources, requirements, earlier)


def add_model(
    connection: Connection, training: Training, code: Code, details: Details, progress: Progress
) -> api.Registered:
    """See `Client.add_model`."""
    planned = plan(connection, training, code, details, progress)
    own, _ = split_name(connection, details.name, details.organisation)
    try:
        return _register(connection, planned, code, progress)
    except Forbidden:
        if planned.request.organisation == own:
            raise
    planned.request.organisation = own  # the user can't publish in the earlier model's organisation
    return _register(connection, planned, code, progress)


def _register(connection: Connection, planned: TrainingPlan, code: Code, progress: Progress) -> api.Registered:
    request, details, sources, earlier = planned.request, planned.details, planned.sources, planned.earlier
    earlier_request = job_request_of(earlier) if earlier else None
    earlier_root = earlier_request.get("source") if earlier_request else None
    if (requirements := planned.requirements) is not None:
        training_packages.add_packages(
            connection, request, requirements, progress, required=bool(code.requirements), signed=bool(details.sign)
        )

    def register(files: list[LocalSource]) -> api.Registered:
        request.source = declared_files(files) or request.source
        if details.sign is not None:
            root = _pin(connection, request, next_metadata.root(files).hex() if files else earlier_root)
            owner, name = request.organisation, request.name
            metadata = dict(details.metadata)
            if request.arguments:
                metadata[ARGUMENTS_FIELD] = arguments_digest(request.arguments)
            if request.seed is not None:
                metadata[SEED_FIELD] = request.seed
            request.metadata = signed("model", owner, name, metadata, lambda: root, details.sign)
        registered = submit(connection, "register_model", "/", request, files, progress)
        _note_warnings(registered, progress)
        return registered

    packed = folder.pack(sources)
    if packed is sources:
        return register(sources)
    # Older registries refuse a program in a pack, and their answer has no field that identifies this cause.
    # A request that is invalid for another reason is refused again, with that reason.
    with suppress(Invalid):
        return register(packed)
    return register(sources)


def _note_warnings(registered: api.Registered, progress: Progress) -> None:
    """The client resolves the requirements itself, and has already reported those that it could not install."""
    for warning in registered.warnings:
        if not warning.startswith(REQUIREMENTS_FILE):
            progress.note(f"warning: {warning}")


def _earlier_model(connection: Connection, ref: str, details: Details) -> api.AssetDocument:
    """The model to imitate. It is verified if the user signs, so that the registry can't choose the signed fields."""
    if details.sign is None:
        return queries.document(connection, ref)
    return checked_document(connection, ref)


def _details_like(earlier: api.AssetDocument, details: Details) -> Details:
    """Take the name and the organisation from an earlier model, unless the user chose them."""
    organisation = details.organisation
    if organisation is None and "/" not in (details.name or ""):
        organisation = earlier.organisation
    return replace(details, name=details.name or earlier.name, organisation=organisation)


def _request(
    connection: Connection, training: Training, details: Details, defaults: Mapping[str, Any]
) -> api.RegisterModel:
    """The request without new code. The user's choices replace `defaults`, the fields of an earlier request."""
    chosen = {
        **training.options,
        "dataset": training.dataset,
        "inputs": training.inputs,
        "parameters": training.parameters,
    }
    fields = training_fields(defaults, chosen, partial(has_test_folder, connection))
    # Earlier registries refuse these fields, so the request has them only if they matter.
    if fields.get("arguments") in ([], ()):
        del fields["arguments"]
    if fields.get("observe"):
        del fields["observe"]
    owner, short = split_name(connection, details.name, details.organisation)
    return api.RegisterModel(
        **fields, organisation=owner, name=short, metadata=dict(details.metadata), visibility=details.visibility
    )


def _pin(connection: Connection, request: api.RegisterModel, source: str | None) -> bytes:
    """The root of a training to sign: see `training_root`. `source` is the content root of its code.

    Inputs are verified and named by their ids, the environment by its digest: so the registry can't choose others.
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
            "parameters": request.parameters,
            "program": request.program if source else None,
            "source": source,
        }
    )


def _pinned_environment(reference: str) -> str:
    if reference.startswith("uv:"):
        return definitions.pin(reference)
    systems.refuse_windows("signing with an image's tag", "Name the image by its digest instead: oci:IMAGE@sha256:….")
    from polyshare.sandbox.environment import resolve  # late: Windows can't import it

    return resolve(reference)
