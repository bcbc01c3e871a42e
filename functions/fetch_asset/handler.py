"""fetch_asset: an asset's document, which verifies it, and its files: singly, as an archive, or by signed URLs."""

from functools import partial
from typing import Annotated

from msgspec import Meta

from polyshare.core import api
from polyshare.core.domain.assets import check_name
from polyshare.registry.operations.reading.archive import translation_of
from polyshare.registry.operations.reading.fetch_asset import document, sign, work_files
from polyshare.registry.operations.reading.log import log_piece
from polyshare.registry.web.files.downloads import ArchiveQuery, FileQuery, attachment, file, proven, when_on_ledger
from polyshare.registry.web.function import ApiFunction
from polyshare.registry.web.query import LARGEST_INTEGER, Query
from polyshare.registry.web.route import Answer, Call, Content, Route

_TAR = "application/x-tar"


class LogQuery(Query, frozen=True):
    start: Annotated[int, Meta(ge=0, le=LARGEST_INTEGER, description="the position of the first byte")] = 0


def get(call: Call) -> Answer:
    """The asset's document: manifest, salts, record, result, lineage."""
    return Answer(200, document(call.ports, call.caller, call.path["ref"]))


def work(call: Call) -> Answer:
    """The files that a training left in its working folder. Only for readers of the model and of all its inputs."""
    return Answer(200, api.WorkFiles(work_files(call.ports, call.caller, call.path["ref"])))


def log(call: Call[None, LogQuery]) -> Answer:
    """A part of a training's log, also while it runs."""
    return Answer(200, log_piece(call.ports, call.caller, call.path["ref"], call.query.start))


def urls(call: Call[api.AskDownloadUrls]) -> Answer:
    """A presigned GET URL for each path."""
    return Answer(200, api.DownloadUrls(sign(call.ports, call.caller, call.path["ref"], call.body)))


async def archive(call: Call[None, ArchiveQuery]) -> Answer:
    """A tar archive of the files and polyshare.json, which verifies them. 503 until they are on the ledger."""
    return await proven(call, lambda: call.path["ref"])


async def onnx(call: Call[None, ArchiveQuery]) -> Answer:
    """The archive of a model's ONNX translation, with its certificate. 503 until it is on the ledger."""
    return await proven(call, lambda: translation_of(call.ports, call.caller, call.path["ref"]))


async def triton(call: Call[None, ArchiveQuery]) -> Answer:
    """An ONNX model with its labels, certificate and proof, in Triton's layout <name>/1/, which KServe unpacks."""
    from polyshare.registry.operations.deliveries.triton import (
        triton_archive,  # late: the other routes need no verifier
    )

    work = partial(triton_archive, call.ports, call.caller, call.path["ref"], check_name(call.path["name"]))
    size, pieces = await when_on_ledger(call, work)
    return Answer(200, Content(pieces, size, _TAR))


def delivery(call: Call[api.Deliver]) -> Answer:
    """The document of a delivery, for those who govern the model. 503 until the ledger has all its parts."""
    from polyshare.registry.operations.deliveries.making import deliver  # late: the other routes need no verifier

    return Answer(200, deliver(call.ports, call.caller, call.path["ref"], call.body))


def delivery_archive(call: Call[api.Deliver]) -> Answer:
    """A delivery's folder as a tar archive, for those who govern the model. 503 until the ledger has all its parts."""
    from polyshare.registry.operations.deliveries import making  # late: the other routes need no verifier

    made = making.deliver(call.ports, call.caller, call.path["ref"], call.body)
    size, pieces = making.archive(call.ports, call.caller, made)
    return Answer(200, Content(pieces, size, _TAR, attachment("delivery.tar")))


function = ApiFunction(
    "fetch_asset",
    [
        Route("GET", "/{ref}", get, {200: api.AssetDocument}, auth="anyone"),
        Route("GET", "/{ref}/work", work, {200: api.WorkFiles}, auth="anyone"),
        Route("GET", "/{ref}/log", log, {200: api.LogPiece}, auth="anyone", query=LogQuery),
        Route("POST", "/{ref}/urls", urls, {200: api.DownloadUrls}, body=api.AskDownloadUrls, auth="anyone"),
        Route("GET", "/{ref}/files/{path:path}", file, {200: Content, 206: Content}, auth="anyone", query=FileQuery),
        Route("GET", "/{ref}/archive.tar", archive, {200: Content}, auth="anyone", query=ArchiveQuery),
        Route("GET", "/{ref}/onnx.tar", onnx, {200: Content}, auth="anyone", query=ArchiveQuery),
        Route("GET", "/{ref}/triton/{name}.tar", triton, {200: Content}, auth="anyone", query=ArchiveQuery),
        Route("POST", "/{ref}/delivery", delivery, {200: api.Delivery}, body=api.Deliver),
        Route("POST", "/{ref}/delivery.tar", delivery_archive, {200: Content}, body=api.Deliver),
    ],
)
fetch_asset = function.serve
