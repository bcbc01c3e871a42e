"""An asset's files in a browser: downloads, images and sounds, and ONNX models to try."""

from __future__ import annotations

from dataclasses import replace

from msgspec.json import encode

from polyshare.core import api
from polyshare.errors import NotFound, Unavailable
from polyshare.page import formats, runtime
from polyshare.page.answers import Page, ShownFile
from polyshare.page.views import sections, try_form
from polyshare.registry.operations.reading.archive import proven_document
from polyshare.registry.operations.reading.fetch_asset import document as document_of
from polyshare.registry.operations.reading.fetch_asset import locate, note_read, read_file
from polyshare.registry.web.files import downloads
from polyshare.registry.web.files.downloads import ArchiveQuery, FileQuery
from polyshare.registry.web.query import Query
from polyshare.registry.web.route import Answer, Call, Content


class MediaQuery(Query, frozen=True):
    path: str = ""


def download(call: Call[None, FileQuery]) -> Answer:
    """One file, as fetch_asset sends it."""
    return _private(downloads.file(call))


async def archive(call: Call[None, ArchiveQuery]) -> Answer:
    """The files and polyshare.json, which verifies them, as fetch_asset sends them."""
    return _private(await downloads.proven(call, lambda: call.path["ref"], _archive_name))


def proof(call: Call) -> Answer:
    """polyshare.json with a current proof, for a copy that the visitor has. It shows the verifier a revocation."""
    _, text = proven_document(call.ports, call.caller, call.path["ref"])
    headers = downloads.attachment("polyshare.json")
    return _private(Answer(200, Content(iter([text]), len(text), "application/json", headers)))


def file(call: Call[None, MediaQuery]) -> Answer:
    """An image or a sound of an asset."""
    path = call.query.path
    kind = sections.media_type(path)
    _, stored, found = locate(call.ports, call.caller, call.path["ref"], path, "main", allow_revoked=False)
    data = stored.read(call.ports, found, sections.LARGEST_SHOWN)
    note_read(call.ports, call.caller, call.path["ref"])
    return Answer(200, ShownFile(data, kind, seconds=3600))


def try_model(call: Call) -> Answer:
    """Run an ONNX model in the browser."""
    document = document_of(call.ports, call.caller, call.path["ref"], allow_revoked=False)
    rows = encode(try_form.form_of(call.ports, call.caller, document)).decode()
    values = {"title": formats.label(document, document.lineage), "id": document.id, "trial": rows, "problem": ""}
    try:
        runtime.ensure()
    except Unavailable as error:
        values["problem"] = error.message
    return Answer(200, Page("try.html", values, runs_models=True))


def onnx(call: Call) -> Answer:
    """The ONNX file that `try_model` runs."""
    document = document_of(call.ports, call.caller, call.path["ref"], allow_revoked=False)
    path = try_form.model_of(document)
    if path is None:
        raise NotFound("it has no ONNX file that a browser can run")
    data = read_file(call.ports, call.caller, document.id, path, limit=try_form.LARGEST_MODEL)
    note_read(call.ports, call.caller, document.id)
    return Answer(200, ShownFile(data, "application/octet-stream", seconds=3600))


def _archive_name(document: api.AssetDocument) -> str:
    model = document.lineage[1] if document.kind == "translation" else None
    return f"{model.name}@{model.version}-onnx" if model and model.name else downloads.archive_name(document)


def _private(answer: Answer) -> Answer:
    """Forbid caching of a download. Proxies may cache answers to requests that authenticate only with a cookie."""
    headers = {**answer.body.headers, "cache-control": "private, no-store"}
    return replace(answer, body=replace(answer.body, headers=headers))
