"""Registers the files of `translate --example` as a private dataset without a name.

The example has the rows on which the platform compares a model with its translation to ONNX.
"""

from __future__ import annotations

from pathlib import Path

from polyshare.client.calls import queries
from polyshare.client.calls.connection import Connection
from polyshare.client.registration import next_metadata
from polyshare.client.registration.request import declared_files, submit
from polyshare.core import api
from polyshare.core.disk import folder
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.assets import Kind, State, Visibility
from polyshare.core.domain.metadata import EXAMPLE, PURPOSE
from polyshare.core.domain.selection import Selection


def register(connection: Connection, path: Path, progress: Progress) -> str:
    """Register the files at `path` as an example, and return the dataset's id.

    An existing example with the same files is reused. A repeated request to translate the model then has the same
    inputs, so the registry returns the existing translation instead of making another.
    """
    organisation = connection.profile.organisation
    sources = folder.hash_sources(path, progress, Selection())
    for one in queries.by_content(connection, next_metadata.root(sources)).assets:
        if _is_usable(one) and organisation in (None, one.organisation):
            return one.id
    sources = folder.pack(sources)
    request = api.RegisterDataset(
        organisation=organisation,
        metadata={PURPOSE: EXAMPLE},
        visibility=Visibility.PRIVATE,
        files=declared_files(sources),
    )
    return submit(connection, "register_dataset", "/", request, sources, progress).id


def _is_usable(one: api.Listed) -> bool:
    is_example = one.kind == Kind.DATASET.label and one.name is None and one.visibility == Visibility.PRIVATE
    return is_example and one.state in (State.REGISTERING, State.REGISTERED) and not one.revoked and not one.erased
