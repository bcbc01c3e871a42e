"""The packages of a translation: those of a requirements file, or the versions that saved the model."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from polyshare.api import AssetDocument, Environment
from polyshare.client.packages import register_packages
from polyshare.disk.progress import Progress
from polyshare.domain.assets import Kind, Visibility
from polyshare.domain.metadata import Metadata
from polyshare.errors import Invalid, PolyshareError
from polyshare.jobs import requirements
from polyshare.jobs.channels import PACKAGES
from polyshare.pickles import versions
from polyshare.translation import excerpts, translators

if TYPE_CHECKING:
    from polyshare.client.methods.registration import Registration


def of_file(client: Registration, model: AssetDocument, file: str | None, path: Path, progress: Progress) -> str | None:
    """Register the packages of the requirements at `path`; None if the translator has them. Raises Invalid."""
    found = requirements.read(path)
    for note in found.notes:
        progress.note(note)
    try:
        image = _find(client, model, file).translator.environment
    except Invalid:
        if file:
            return None  # the registry refuses it, and lists the models
        raise
    try:
        return _register(client, model, found.lines, image, progress, path.parent)
    except Invalid as error:
        raise Invalid(f"{path} can't be installed: {error.message}") from error


def of_pickle(client: Registration, model: AssetDocument, file: str | None, progress: Progress) -> str | None:
    """Register the packages that saved a model; None if the translator has them.

    A failure is only a warning: a translation may exist already, and else the job refuses a version that differs.
    """
    if model.kind not in (Kind.MODEL.label, Kind.IMPORTED_MODEL.label):
        return None
    inputs = model.request.request["inputs"] if model.request else {}
    if PACKAGES in inputs and client.profile.organisation in (None, model.organisation):
        return None  # the registry adds those of the training
    stated = Metadata.from_json((model.result or model).metadata).values().get("framework")
    with suppress(PolyshareError):  # the registry explains why a model has no readable files
        if stated and not file and translators.named(str(stated)).environment not in versions.TRANSLATORS:
            return None
        native = _find(client, model, file)
        if (image := native.translator.environment) not in versions.TRANSLATORS:
            return None
        has = client._endpoint.call("GET", "register_model", "/environment", Environment, query={"image": image})
        with client.open(model, native.file) as opened:
            saved = versions.saved_with(opened)
        if other := versions.differing(saved, {name.removesuffix("-cpu"): one for name, one in has.packages.items()}):
            names = " and ".join(map(" ".join, other.items()))
            progress.note(f"{native.file} was saved with {names}: getting these packages")
            try:
                return _register(client, model, versions.requirements(saved), image, progress)
            except PolyshareError as error:
                progress.note(f"warning: {names} can't be installed: {error.message}")
    return None


def _find(client: Registration, model: AssetDocument, file: str | None) -> translators.Native:
    files = {one.path: one for one in client.files(model)}
    wanted = [path for path in files if excerpts.is_within(path, file) or path in excerpts.DESCRIPTIONS]

    def read(path: str, offset: int, length: int) -> bytes:
        with client.open(model, files[path]) as opened:
            opened.seek(offset)
            return opened.read(length)

    with excerpts.folder({path: files[path].size for path in wanted}, read, file) as folder:
        return translators.find(folder, file)


def _register(
    client: Registration, model: AssetDocument, lines: list[str], image: str, progress: Progress, base: Path = Path()
) -> str | None:
    is_private = client.status(model.id).visibility == Visibility.PRIVATE
    return register_packages(
        client,
        lines,
        image,
        organisation=client.profile.organisation or model.organisation,
        visibility=Visibility.PRIVATE if is_private else Visibility.ORGANISATION,
        base=base,
        progress=progress,
    )
