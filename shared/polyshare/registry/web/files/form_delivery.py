"""Imports a delivery, which is a model from another registry, from a multipart form with all its files.

Nothing is registered until all files are checked.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack
from functools import partial

from msgspec.structs import replace

from polyshare.core import api
from polyshare.core.disk import archives
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.delivery import DELIVERY, MODEL_FOLDER, ONNX_FOLDER
from polyshare.core.domain.manifest import LIST
from polyshare.errors import Mismatch
from polyshare.registry.operations.deliveries.importing import import_delivery
from polyshare.registry.operations.registration.declare import manifest_of
from polyshare.registry.operations.registration.received import check_operators
from polyshare.registry.operations.registration.register import confirm
from polyshare.registry.operations.uploads.blobs import Stored
from polyshare.registry.web.files.form import MOST_PARTS, FormPart, form_parts
from polyshare.registry.web.files.form_fields import FormFields
from polyshare.registry.web.files.form_files import FormFiles, path_of
from polyshare.registry.web.files.form_registration import organisation_in
from polyshare.registry.web.files.streams import LARGEST_STREAM
from polyshare.registry.web.route import Call
from polyshare.verify.checks import LARGEST_DELIVERY, check_manifest, decode_delivery, documents_of, naming_recalls

_KINDS = {MODEL_FOLDER: Kind.IMPORTED_MODEL, ONNX_FOLDER: Kind.TRANSLATION}


def import_form(call: Call[api.ImportDelivery | None]) -> api.Imported:
    """Import the delivery in a form.

    A form may contain only the delivery's JSON document. The import then applies the document's news of revoked or
    erased assets, and its newer proofs.
    """
    assert call.stream is not None
    fields = FormFields(api.ImportDelivery)
    with ExitStack() as stack:
        organisation = partial(organisation_in, call, fields)
        folders = {name: FormFiles(call, stack, kind, organisation) for name, kind in _KINDS.items()}
        delivery = None
        for part in form_parts(call.headers, call.stream):
            if part.name not in ("file", "archive"):
                fields.add(part)
                continue
            for path, content in _files_in(part):
                folder, _, inner = path.partition("/")
                if path == DELIVERY:
                    delivery = _read(content)
                elif folder not in folders or not inner:
                    raise Mismatch(f"nothing was imported: {path} is not a file of a delivery")
                elif inner != LIST:  # the registry makes its own list
                    folders[folder].add(inner, content)
        body = replace(fields.body(), delivery=delivery, folder=None)
        found = _state(call, body)
        if delivery is None or delivery.delivered is None or (found.model is None and not found.missing):
            return found
        if found.missing or any(files.files for files in folders.values()):
            with naming_recalls(found):
                _check(call, delivery.delivered, folders)
        for name in found.missing:
            staging = folders[name].staging
            assert staging is not None
            request = replace(body, folder=name, files=folders[name].files)
            answer = import_delivery(call.ports, call.caller, request, None, reserved=staging.id, stored=staging.stored)
            while isinstance(answer, api.Uploading):
                answer = confirm(call.ports, answer.id, call.caller)
    return _state(call, replace(body, metadata={}))


def _state(call: Call[api.ImportDelivery | None], body: api.ImportDelivery) -> api.Imported:
    found = import_delivery(call.ports, call.caller, body, None)
    assert isinstance(found, api.Imported)
    return found


def _files_in(part: FormPart) -> Iterator[tuple[str, Iterator[bytes]]]:
    name = path_of(part)
    if part.name == "file":
        return iter([(name, part.content)])
    limits = archives.ArchiveLimits(files=MOST_PARTS, size=LARGEST_STREAM)
    return archives.files_in(name, part.content, limits, lambda path: True, is_compressed=archives.is_archive(name))


def _read(content: Iterator[bytes]) -> api.Delivery:
    data = bytearray()
    for piece in content:
        data += piece
        if len(data) > LARGEST_DELIVERY:
            break
    return decode_delivery(bytes(data))


def _check(call: Call[api.ImportDelivery | None], delivered: api.Delivered, folders: dict[str, FormFiles]) -> None:
    for name, document in documents_of(delivered).items():
        check_manifest(document, manifest_of(folders[name].files), name)
    translation = folders[ONNX_FOLDER]
    assert translation.staging is not None
    keys = translation.staging.stored
    check_operators(call.ports, [Stored(entry, keys[entry.path]) for entry in manifest_of(translation.files).entries])
