"""Reads the request of an earlier training, to repeat it with changes."""

from __future__ import annotations

from typing import Any

from polyshare.api import AssetDocument, File
from polyshare.client.endpoint import Endpoint
from polyshare.client.files.download import ask_urls
from polyshare.errors import Invalid

_LIMITS = {"wall_seconds": "seconds", "memory_bytes": "memory", "disk_bytes": "disk", "cpus": "cpus", "gpus": "gpus"}


def request_of(endpoint: Endpoint, document: AssetDocument) -> dict[str, Any]:
    """The fields of api.RegisterModel that describe the training of this model. Raises Invalid."""
    if document.kind != "model" or document.request is None:
        raise Invalid(f"{document.id} was not trained here: only the training of such a model can be repeated")
    request = document.request.request
    relatives = {relative.address: relative for relative in document.lineage}
    own = relatives[document.address]
    inputs: dict[str, str] = {}
    for channel, address in zip(own.roles, own.parents, strict=True):
        parent = relatives.get(address)
        if parent is None or parent.id is None:
            raise Invalid(f"you can't read the input {channel} of {document.id}: pass other inputs")
        inputs[channel] = parent.id
    large = [file.path for file in document.source if file.parts_root]
    urls = ask_urls(endpoint, document.id, large, "source") if large else []
    parts = {path: one.parts for path, one in zip(large, urls, strict=True)}
    return {
        "dataset": inputs.pop("dataset", None),
        "inputs": inputs,
        "image": request["environment"],
        "parameters": request["parameters"],
        "program": request["program"] or "train.py",
        "gpu_type": request.get("gpu_type"),
        # The registry has these files, so they need no upload.
        "source": [
            File(path=file.path, size=file.size, digest=file.digest, parts=parts.get(file.path, []))
            for file in document.source
        ],
        **{_LIMITS[name]: int(value) for name, value in request["limits"].items() if name in _LIMITS},
    }
