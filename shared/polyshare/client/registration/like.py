"""Reads the request of an earlier training, to repeat it with changes."""

from __future__ import annotations

from typing import Any

from polyshare.api import AssetDocument, File
from polyshare.client.endpoint import Endpoint
from polyshare.client.files.download import ask_urls
from polyshare.errors import Invalid
from polyshare.verify.document import training_of


def request_of(endpoint: Endpoint, document: AssetDocument) -> dict[str, Any]:
    """The fields of api.RegisterModel that describe the training of this model. Raises Invalid."""
    training = training_of(document)
    for channel, asset in training["inputs"].items():
        if asset is None:
            raise Invalid(f"you can't read the input {channel} of {document.id}: pass other inputs")
    large = [file.path for file in document.source if file.parts_root]
    urls = ask_urls(endpoint, document.id, large, "source") if large else []
    parts = {path: one.parts for path, one in zip(large, urls, strict=True)}
    return {
        **training,
        "dataset": training["inputs"].pop("dataset", None),
        # The registry has these files, so they need no upload.
        "source": [
            File(path=file.path, size=file.size, digest=file.digest, parts=parts.get(file.path, []))
            for file in document.source
        ],
    }
