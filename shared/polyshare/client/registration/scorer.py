"""Registers the source and the packages of a scoring program, each as a dataset without a name."""

from __future__ import annotations

from dataclasses import dataclass
from os import PathLike
from pathlib import Path

from msgspec.structs import replace

from polyshare.client.calls import queries
from polyshare.client.calls.connection import Connection
from polyshare.client.registration import next_metadata, training_packages
from polyshare.client.registration.package_dataset import register_packages
from polyshare.client.registration.request import declared_files, submit
from polyshare.client.registration.source import select_source
from polyshare.core import api
from polyshare.core.disk import folder
from polyshare.core.disk.folder import LocalSource
from polyshare.core.disk.progress import Progress
from polyshare.core.domain import requirements
from polyshare.core.domain.assets import Kind, State, Visibility
from polyshare.core.domain.selection import Selection
from polyshare.errors import Invalid


@dataclass(frozen=True, slots=True)
class ScorerFiles:
    """A program's files on this machine, and the organisation that registers them."""

    source: Path
    requirements: str | PathLike[str] | None
    selection: Selection
    follow_links: bool
    organisation: str | None


def add_scorer(
    connection: Connection, scorer: api.Scorer, files: ScorerFiles, dataset: str, progress: Progress
) -> api.Scorer:
    """See `Client.add_scorer`. A program can reveal much about its dataset, so it is private if the dataset is."""
    is_private = queries.status(connection, dataset).visibility == Visibility.PRIVATE
    visibility = Visibility.PRIVATE if is_private else Visibility.ORGANISATION
    required = training_packages.find(files.requirements, files.source, (), progress)
    sources = select_source(
        connection, files.source, scorer.program, [dataset], files.selection, progress, links=files.follow_links
    )
    sources = training_packages.without_passwords(sources, required, progress)
    request = api.RegisterDataset(
        organisation=files.organisation,
        metadata={"description": f"scoring program: {scorer.program}"},
        visibility=visibility,
        files=[],
    )
    packages = _register_packages(connection, required, scorer.image, request, progress) if required else None
    return replace(scorer, source=_register_source(connection, sources, request, progress), packages=packages)


def _register_packages(
    connection: Connection, file: Path, image: str, of_source: api.RegisterDataset, progress: Progress
) -> str | None:
    """Register the requirements in `file`, and return the dataset's id, or None if the environment meets them all.

    A failure raises Invalid, whereas a training may go on with a warning. The hash that identifies a scoring program
    covers its packages. Without them, its scores would count as those of another program.
    """
    progress.note(f"resolving {file}")
    try:
        found = requirements.read(file)
        for note in found.notes:
            progress.note(note)
        return register_packages(
            connection,
            found.lines,
            image,
            organisation=of_source.organisation,
            visibility=of_source.visibility or Visibility.PRIVATE,
            base=file.parent,
            progress=progress,
        )
    except Invalid as error:
        raise Invalid(f"{file} can't be installed: {error.message}") from error


def _register_source(
    connection: Connection, sources: list[LocalSource], request: api.RegisterDataset, progress: Progress
) -> str:
    """Register the program's files as a dataset, and return its id.

    An equal dataset is reused, so that the same request returns the same evaluation.
    """
    for one in queries.by_content(connection, next_metadata.root(sources)).assets:
        is_usable = one.state == State.REGISTERED and not one.revoked and not one.erased
        has_same_readers = one.visibility == request.visibility and request.organisation in (None, one.organisation)
        if one.kind == Kind.DATASET.label and one.name is None and is_usable and has_same_readers:
            return one.id
    packed = folder.pack(sources)
    return submit(
        connection, "register_dataset", "/", replace(request, files=declared_files(packed)), packed, progress
    ).id
