"""Reads the request of an earlier training, to repeat it with changes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from polyshare.api import AssetDocument, File
from polyshare.client import queries
from polyshare.client.connection import Connection
from polyshare.client.endpoint import Endpoint
from polyshare.client.files.download import ask_urls, open_listing
from polyshare.errors import Invalid
from polyshare.verify.document import training_of


def request_of(endpoint: Endpoint, document: AssetDocument) -> dict[str, Any]:
    """The fields of api.RegisterModel that describe the training of this model. Raises Invalid.

    `inputs` has the dataset too; see `inputs_like`.
    """
    training = training_of(document)
    large = [file.path for file in document.source if file.parts_root]
    urls = ask_urls(endpoint, document.id, large, "source") if large else []
    parts = {path: one.parts for path, one in zip(large, urls, strict=True)}
    return {
        **training,
        # The registry has these files, so they need no upload.
        "source": [
            File(path=file.path, size=file.size, digest=file.digest, parts=parts.get(file.path, []))
            for file in document.source
        ],
    }


def inputs_like(
    connection: Connection, earlier: Mapping[str, str | None], dataset: str | None, chosen: Mapping[str, str]
) -> dict[str, str]:
    """A training's inputs by role: the `earlier` ones, unless the user's `dataset` or `chosen` inputs replace them.

    Raises Invalid if the user can't read an input that stays.
    """
    kept = dict(earlier)
    if dataset is not None:
        kept.pop("train", None)
        if "test" in kept and _has_test_folder(connection, dataset):
            del kept["test"]
        if replaced := kept.get("dataset"):  # it can supply further channels, such as validation
            kept |= {role: dataset for role, ref in kept.items() if ref == replaced and role != "test"}
        kept["dataset"] = dataset
    elif "train" in chosen:
        replaced = kept.pop("dataset", None)
        has_test_input = "test" in kept or "test" in chosen
        if replaced and not has_test_input and _has_test_folder(connection, replaced):
            kept["test"] = replaced
    inputs = {}
    for role, ref in {**kept, **chosen}.items():
        if ref is None:
            raise Invalid(f"you can't read the input {role} of the earlier training: pass another one in its place")
        inputs[role] = ref
    return inputs


def _has_test_folder(connection: Connection, dataset: str) -> bool:
    files = open_listing(connection.endpoint, queries.document(connection, dataset), cache=connection.cache)
    return any(file.path.startswith("test/") for file in files)
