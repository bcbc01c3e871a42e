"""Finds a training's requirements file, makes its packages an input of the training, and removes its passwords."""

from __future__ import annotations

import re
import warnings
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from functools import partial
from os import PathLike
from pathlib import Path

from polyshare.client.calls import queries
from polyshare.client.calls.connection import Connection
from polyshare.client.proofs.documents import checked_document
from polyshare.client.registration.package_dataset import register_packages
from polyshare.core.advice import shell
from polyshare.core.api import RegisterModel
from polyshare.core.disk.folder import LocalSource
from polyshare.core.disk.progress import Progress, Silent
from polyshare.core.domain import requirements
from polyshare.core.domain.assets import Visibility
from polyshare.core.domain.channels import PACKAGES
from polyshare.errors import Invalid

_REQUIREMENTS = re.compile(r".*(requirements|constraints).*\.(txt|in)", re.IGNORECASE)


def find(
    chosen: str | PathLike[str] | None, source: str | PathLike[str] | None, inputs: Collection[str], progress: Progress
) -> Path | None:
    """The requirements file to resolve, or None: `chosen`, or else the source's, unless an input has the packages."""
    if chosen is not None:
        return Path(chosen)
    if source is None or PACKAGES in inputs:
        return None
    if (file := Path(source, requirements.FILE)).is_file():
        return file
    nearby = Path(source).rglob("[Rr]equirements.txt") if Path(source).is_dir() else [file.parent.with_name(file.name)]
    if other := next((path for path in nearby if path.is_file() and "site-packages" not in path.parts), None):
        progress.note(f"{other} is not used: to install it, add --requirements {shell.quote(other)}")
    return None


def add_packages(
    connection: Connection, request: RegisterModel, file: Path, progress: Progress, *, required: bool, signed: bool
) -> None:
    """Make the packages of a requirements file an input of the request. Raises Invalid only if they are `required`."""

    def register(lines: Sequence[str]) -> str | None:
        return register_packages(
            connection,
            lines,
            request.image,
            organisation=request.organisation,
            visibility=request.visibility or _default_visibility(connection, request),
            base=file.parent,
            gpus=request.gpus,
            document_of=partial(checked_document, connection) if signed else None,
            progress=progress,
        )

    replace_packages(request, file, register, progress, required=required)


def replace_packages(
    request: RegisterModel,
    file: Path,
    resolve: Callable[[Sequence[str]], str | None],
    progress: Progress,
    *,
    required: bool,
) -> None:
    """Replace the request's packages by the dataset that `resolve` returns for the file's lines, or by none."""
    progress.note(f"resolving {file}")
    try:
        found = requirements.read(file)
        for note in found.notes:
            progress.note(note)
        packages = resolve(found.lines)
    except Invalid as error:
        if required:
            raise Invalid(f"{file} can't be installed: {error.message}") from error
        instead = "with the earlier model's packages" if PACKAGES in request.inputs else "without it"
        warning = f"{file} can't be installed, so the training runs {instead}: {error.message}"
        progress.note(f"warning: {warning}")
        if isinstance(progress, Silent):
            warnings.warn(warning, stacklevel=5)  # the caller of the Client's method
        return
    request.inputs.pop(PACKAGES, None)
    if packages is not None:
        request.inputs[PACKAGES] = packages


def without_passwords(sources: list[LocalSource], file: Path | None, progress: Progress) -> list[LocalSource]:
    """The source with clean copies of requirements files that have passwords in URLs."""
    included = [file.resolve()] if file else []
    with suppress(Invalid):
        included = requirements.read(file).files if file else []

    def clean(source: LocalSource) -> LocalSource:
        if not _REQUIREMENTS.fullmatch(source.path) and Path(source.file).resolve() not in included:
            return source
        text = requirements.text_of(source.read())
        if (cleaned := requirements.without_passwords(text)) == text:
            return source
        progress.note(f"{source.path} is registered without the passwords in its URLs")
        return source.with_content(cleaned.encode())

    return [clean(source) for source in sources]


def _default_visibility(connection: Connection, request: RegisterModel) -> Visibility:
    """The visibility of the packages: private if the repeated model, or a version of the model's name, is private."""
    if request.visibility_like and queries.status(connection, request.visibility_like).visibility == Visibility.PRIVATE:
        return Visibility.PRIVATE
    versions = (
        queries.assets(connection, organisation=request.organisation, name=request.name).assets if request.name else []
    )
    is_private = any(version.visibility == Visibility.PRIVATE for version in versions)
    return Visibility.PRIVATE if is_private else Visibility.ORGANISATION
