"""Reads the request of an earlier training, so that `model add --like` or `--resume` can repeat it with changes."""

from __future__ import annotations

from functools import cache
from typing import Any

from msgspec.structs import replace

from polyshare.client.calls import queries
from polyshare.client.calls.connection import Connection
from polyshare.client.calls.endpoint import Endpoint
from polyshare.client.fetching.reading import open_file
from polyshare.client.files.download import ask_urls, open_listing
from polyshare.client.proofs.documents import checked_document
from polyshare.core.api import AssetDocument, File, RegisterModel
from polyshare.core.domain.job_request import TRAINING_SCHEMA, TrainingRequest
from polyshare.core.domain.like import MAX_SIGNATURE_BYTES, SIGNATURE, EarlierTraining, default_limits
from polyshare.errors import Erased
from polyshare.verify.document import job_request_of, training_of


def request_of(endpoint: Endpoint, document: AssetDocument) -> dict[str, Any]:
    """The fields of api.RegisterModel that describe the training of this model. Raises Invalid.

    `inputs` has the dataset too; see `core.domain.like`.
    """
    training = training_of(document)
    large = [file.path for file in document.source if file.parts_root]
    urls = ask_urls(endpoint, document.id, large, "source", allow_revoked=True) if large else []
    parts = {path: one.parts for path, one in zip(large, urls, strict=True)}
    return {
        **training,
        **dict.fromkeys(default_limits(_stored_request(document))),
        # The registry has these files, so they need no upload.
        "source": [
            File(path=file.path, size=file.size, digest=file.digest, parts=parts.get(file.path, []))
            for file in document.source
        ],
    }


def with_earlier_reading(
    connection: Connection, request: RegisterModel, model: AssetDocument, *, has_source: bool, is_signed: bool
) -> RegisterModel:
    """The request, completed with how the earlier `model` read its data: the target, the task and the character set."""

    @cache
    def files_of(ref: str) -> str | None:
        try:
            found = checked_document(connection, ref) if is_signed else queries.document(connection, ref)
        except Erased:
            return None
        return found.content.root if found.kind == "dataset" and found.content else None

    def signature() -> bytes:
        listing = open_listing(connection.endpoint, model, cache=connection.cache)
        found = next((file for file in listing if file.path == SIGNATURE), None)
        if found is None:  # the training has failed, or has not ended
            return b""
        with open_file(connection, model, found, allow_revoked=True) as file:
            return file.read(MAX_SIGNATURE_BYTES)

    earlier = EarlierTraining(_stored_request(model), training_of(model)["inputs"], files_of, signature)
    is_trainer = not has_source and request.image.startswith("uv:")
    parameters = earlier.completed(request.parameters, request.dataset, request.inputs, is_trainer=is_trainer)
    return replace(request, parameters=parameters.values, inferred=parameters.inferred)


def has_test_folder(connection: Connection, dataset: str) -> bool:
    files = open_listing(connection.endpoint, queries.document(connection, dataset), cache=connection.cache)
    return any(file.path.startswith("test/") for file in files)


def _stored_request(model: AssetDocument) -> TrainingRequest:
    """The request of a model that `training_of` has accepted."""
    request = job_request_of(model)
    assert request is not None
    assert request["schema"] == TRAINING_SCHEMA
    return request
