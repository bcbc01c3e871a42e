"""Reads the request of an earlier training, to repeat it with changes."""

from __future__ import annotations

from typing import Any

from polyshare.api import AssetDocument, File
from polyshare.client import queries
from polyshare.client.connection import Connection
from polyshare.client.endpoint import Endpoint
from polyshare.client.files.download import ask_urls, open_listing
from polyshare.verify.document import training_of


def request_of(endpoint: Endpoint, document: AssetDocument) -> dict[str, Any]:
    """The fields of api.RegisterModel that describe the training of this model. Raises Invalid.

    `inputs` has the dataset too; see `domain.like`.
    """
    training = training_of(document)
    large = [file.path for file in document.source if file.parts_root]
    urls = ask_urls(endpoint, document.id, large, "source", allow_revoked=True) if large else []
    parts = {path: one.parts for path, one in zip(large, urls, strict=True)}
    return {
        **training,
        # The registry has these files, so they need no upload.
        "source": [
            File(path=file.path, size=file.size, digest=file.digest, parts=parts.get(file.path, []))
            for file in document.source
        ],
    }


def has_test_folder(connection: Connection, dataset: str) -> bool:
    files = open_listing(connection.endpoint, queries.document(connection, dataset), cache=connection.cache)
    return any(file.path.startswith("test/") for file in files)
