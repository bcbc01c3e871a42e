"""Registers the Python packages that the translator needs to load a model and convert it to ONNX.

They come from the user's requirements file, or are the versions that saved a pickled model.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from polyshare.client.calls import queries
from polyshare.client.calls.connection import Connection
from polyshare.client.fetching.reading import list_files, open_file
from polyshare.client.registration.package_dataset import register_packages
from polyshare.core.api import AssetDocument
from polyshare.core.disk.progress import Progress
from polyshare.core.domain import requirements
from polyshare.core.domain.assets import Kind, Visibility
from polyshare.core.domain.channels import PACKAGES
from polyshare.core.domain.metadata import Metadata
from polyshare.errors import Invalid, PolyshareError
from polyshare.runner.jobs import chooses_translator, laid_over
from polyshare.runner.translation import (
    DESCRIPTIONS,
    NativeModel,
    excerpt_folder,
    find_model,
    is_within,
    translator_named,
)
from polyshare.toolkit.pickled import versions
from polyshare.verify.document import job_request_of


def of_file(
    connection: Connection,
    model: AssetDocument,
    file: str | None,
    signature: Mapping[str, Any],
    path: Path,
    progress: Progress,
) -> str | None:
    """Register the packages of the requirements file at `path`, and return the dataset's id.

    Returns None if the translator's environment already has them. Raises Invalid.
    """
    found = requirements.read(path)
    for note in found.notes:
        progress.note(note)
    try:
        image = _find(connection, model, file, signature).translator.environment
    except Invalid:
        if file:
            return None  # the registry refuses it, and lists the models
        raise
    try:
        return _register(connection, model, found.lines, image, progress, path.parent)
    except Invalid as error:
        raise Invalid(f"{path} can't be installed: {error.message}") from error


def of_pickle(
    connection: Connection, model: AssetDocument, file: str | None, signature: Mapping[str, Any], progress: Progress
) -> str | None:
    """Register the package versions that saved a model, and return the dataset's id, or None if none are needed.

    A failure is only a warning: a translation may exist already, and otherwise the job refuses a version that differs.
    """
    if model.kind not in (Kind.MODEL.label, Kind.IMPORTED_MODEL.label):
        return None
    request = job_request_of(model)
    inputs = request["inputs"] if request else {}
    if PACKAGES in inputs and connection.profile.organisation in (None, model.organisation):
        return None  # the registry adds the training's packages
    stated = Metadata.from_json((model.result or model).metadata).values().get("framework")
    with suppress(PolyshareError):  # the registry explains why a model has no readable files
        is_chosen = file or chooses_translator(signature)
        if stated and not is_chosen and translator_named(str(stated)).environment not in versions.TRANSLATORS:
            return None
        native = _find(connection, model, file, signature)
        if (image := native.translator.environment) not in versions.TRANSLATORS:
            return None
        has = queries.environment(connection, image)
        with open_file(connection, model, native.file, allow_revoked=True) as opened:
            saved = versions.saved_with(opened)
        installed = {name.removesuffix("-cpu"): one for name, one in has.packages.items()}
        other = map(" ".join, versions.differing(saved, installed).items())
        if names := " and ".join([*other, *versions.lacking(saved, installed)]):
            progress.note(f"{native.file} was saved with {names}: getting these packages")
            try:
                return _register(connection, model, versions.requirements(saved), image, progress)
            except PolyshareError as error:
                progress.note(f"warning: {names} can't be installed: {error.message}")
    return None


def _find(connection: Connection, model: AssetDocument, file: str | None, signature: Mapping[str, Any]) -> NativeModel:
    files = {one.path: one for one in list_files(connection, model)}
    wanted = [path for path in files if is_within(path, file) or path in DESCRIPTIONS]

    def read(path: str, offset: int, length: int) -> bytes:
        with open_file(connection, model, files[path], allow_revoked=True) as opened:
            opened.seek(offset)
            return opened.read(length)

    sizes = {path: files[path].size for path in wanted}
    file = file or signature.get("model") or None
    with excerpt_folder(*laid_over(signature, sizes, read), file) as folder:
        return find_model(folder, file)


def _register(
    connection: Connection, model: AssetDocument, lines: list[str], image: str, progress: Progress, base: Path = Path()
) -> str | None:
    is_private = queries.status(connection, model.id).visibility == Visibility.PRIVATE
    return register_packages(
        connection,
        lines,
        image,
        organisation=connection.profile.organisation or model.organisation,
        visibility=Visibility.PRIVATE if is_private else Visibility.ORGANISATION,
        base=base,
        progress=progress,
    )
