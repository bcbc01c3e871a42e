"""Imports a delivery: a folder with a model from another registry, its translation, and a document with proofs.

The registry verifies the document first. All files are checked against it before any file is uploaded. A delivery can
also have recalls, which are the revocations of delivered models.
"""

from __future__ import annotations

from pathlib import Path

from msgspec.structs import replace

from polyshare.client.calls.connection import Connection
from polyshare.client.files import upload
from polyshare.client.registration import next_metadata
from polyshare.client.registration.request import Details, declared_files, signed, split_name
from polyshare.core import api
from polyshare.core.disk.folder import LocalSource, hash_found, pack
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.delivery import DELIVERY, MODEL_FOLDER, ONNX_FOLDER
from polyshare.core.domain.listing import ListedFile
from polyshare.core.domain.manifest import LIST
from polyshare.core.domain.selection import few
from polyshare.errors import Conflict, Invalid, Mismatch, PolyshareError
from polyshare.toolkit.model_files.onnx_operators import OperatorRefused, check_translation
from polyshare.verify.checks import (
    check_same_files,
    documents_of,
    files_below,
    inherited_metadata,
    naming_recalls,
    read_delivery,
    why_other_entries,
)
from polyshare.verify.document import files_of, listed_files, manifest_of

_PATH = "/delivery"


def import_delivery(
    connection: Connection, path: Path, details: Details, progress: Progress, *, allow_revoked: bool
) -> api.Imported:
    """See `Client.import_delivery`."""
    has_only_document = path.name == DELIVERY and path.is_file()
    folder = path.parent if has_only_document else path
    delivery = read_delivery(folder)
    organisation, name = split_name(connection, details.name, details.organisation)
    request = api.ImportDelivery(
        organisation=organisation,
        name=name,
        metadata=dict(details.metadata),
        delivery=delivery,
        visibility=details.visibility,
        allow_revoked=allow_revoked,
    )

    def state(asked: api.ImportDelivery) -> api.Imported:
        return connection.endpoint.call("POST", "register_model", _PATH, api.Imported, asked)

    found = state(request)
    delivered = delivery.delivered
    is_recalled = found.model is None and not found.missing
    if delivered is None or is_recalled or (has_only_document and not found.missing):
        return found
    if has_only_document and not (folder / MODEL_FOLDER).exists():
        raise Mismatch(f"{found.origin} is not imported yet, so its document is not enough: pass the whole folder")
    with naming_recalls(found):
        sources = _checked_folders(folder, delivered, progress)
        if not found.missing:
            return found
        metadata = inherited_metadata(delivered.model, details.metadata)
        of_model = sources[MODEL_FOLDER]
        name = name or delivered.model.name
        metadata = signed(
            "imported_model", organisation, name, metadata, lambda: next_metadata.root(of_model), details.sign
        )
        sources[MODEL_FOLDER] = pack(of_model)
        for missing in found.missing:
            with_files = replace(request, metadata=metadata, folder=missing, files=declared_files(sources[missing]))
            upload.register(connection.endpoint, "register_model", _PATH, with_files, sources[missing], progress)
    return state(replace(request, metadata={}))


def model_of(imported: api.Imported) -> api.Registered:
    """The imported model. Raises Conflict if the delivery contains only recalls."""
    if imported.model is None:
        raise Conflict(f"the delivery has only a recall, which now holds for {few(imported.recalled) or 'its imports'}")
    return imported.model


def _checked_folders(folder: Path, delivered: api.Delivered, progress: Progress) -> dict[str, list[LocalSource]]:
    """Hash the files of the model and of its translation, and return them by folder.

    Raises Mismatch if they differ from the document, and Invalid if an ONNX file uses an operator that is not allowed.
    """
    if problem := why_other_entries(folder):
        raise Mismatch(f"nothing was imported, because these are {problem}")
    sources = {name: _checked(folder, name, document, progress) for name, document in documents_of(delivered).items()}
    _check_operators(sources[ONNX_FOLDER])
    return sources


def _checked(delivery: Path, name: str, document: api.AssetDocument, progress: Progress) -> list[LocalSource]:
    """Hash the files of one folder. Raises Mismatch unless they are those of its document."""
    folder = delivery / name
    try:
        expected = listed_files(document, folder)
        regular, special = files_below(folder)
    except (OSError, PolyshareError) as error:
        raise Mismatch(f"nothing was imported, because the delivery's folder {name} is damaged: {error}") from error
    if manifest_of(files_of(document)).is_packed:
        del regular[LIST]
    present = [file for file in expected if file.path in regular]
    others = [ListedFile(path, 0, "") for path in sorted({*regular, *special} - {file.path for file in present})]
    check_same_files(expected, [*present, *others], name)  # this needs no file's content
    sources = hash_found([(file.path, regular[file.path]) for file in expected], progress)
    check_same_files(expected, [ListedFile.of(source.entry) for source in sources], name)
    return sources


def _check_operators(sources: list[LocalSource]) -> None:
    for source in sources:
        if not source.path.endswith(".onnx"):
            continue
        with open(source.file, "rb") as file:

            def read(at: int, length: int) -> bytes:
                file.seek(at)
                return file.read(length)

            try:
                check_translation(read, source.size)
            except OperatorRefused as error:
                raise Invalid(
                    f"nothing was imported, because {ONNX_FOLDER}/{source.path} is refused: {error}"
                ) from error
