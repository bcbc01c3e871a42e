"""page: the registry for people, in a browser: search, assets, trainings, and what a publisher does often."""

from __future__ import annotations

from polyshare.core import api
from polyshare.page.answers import Page, Redirect, ShownFile
from polyshare.page.function import PageFunction
from polyshare.page.handlers import aliases, assets, catalogue, comparison, datasets, files, fixed, settings, training
from polyshare.page.handlers.sign_in import (
    LinkQuery,
    SignedInQuery,
    begin_session,
    invitation,
    issuer,
    join,
    offer_link,
    sign_out,
    signed_in,
    use_link,
)
from polyshare.registry.web.files.downloads import ArchiveQuery, FileQuery
from polyshare.registry.web.files.uploads import confirm_upload, upload_urls
from polyshare.registry.web.route import Content, Route

_PAGE, _BYTES = {200: Page}, {200: Content}
_REGISTERED: dict[int, type] = {201: api.Registered, 202: api.Uploading}

function = PageFunction(
    "page",
    [
        Route("GET", "/", catalogue.home, _PAGE, auth="anyone", query=catalogue.HomeQuery),
        Route("GET", "/compare", comparison.compare, _PAGE, auth="anyone", query=comparison.CompareQuery),
        Route("POST", "/compare", comparison.choose, {303: Redirect}, body=dict[str, str | list[str]], auth="anyone"),
        Route("GET", "/assets/{ref}", assets.asset, _PAGE, auth="anyone", query=assets.AssetQuery),
        Route("GET", "/assets/{ref}/file", files.file, {200: ShownFile}, auth="anyone", query=files.MediaQuery),
        Route("GET", "/assets/{ref}/files/{path:path}", files.download, _BYTES, auth="anyone", query=FileQuery),
        Route("GET", "/assets/{ref}/archive.tar", files.archive, _BYTES, auth="anyone", query=ArchiveQuery),
        Route("GET", "/assets/{ref}/polyshare.json", files.proof, _BYTES, auth="anyone"),
        Route("GET", "/assets/{ref}/try", files.try_model, _PAGE, auth="anyone"),
        Route("GET", "/assets/{ref}/onnx", files.onnx, {200: ShownFile}, auth="anyone"),
        Route("GET", "/assets/{ref}/impact", settings.impact, _PAGE),
        Route("POST", "/assets/{ref}/alias", aliases.move, {200: Page, 303: Redirect}, body=dict[str, str]),
        Route("POST", "/assets/{ref}/{action}", settings.act, {303: Redirect}, body=dict[str, str]),
        Route("GET", "/verify", fixed.verify, {200: ShownFile}, auth="anyone"),
        Route("GET", "/reference", fixed.http_reference, _PAGE, auth="anyone"),
        Route("GET", "/train", training.train, _PAGE, query=training.TrainQuery),
        Route("POST", "/train", training.start_training, {303: Redirect}, body=dict[str, str]),
        Route("GET", "/add", datasets.add, _PAGE),
        Route("POST", "/left-out", datasets.left_out, {200: api.Paths}, body=api.Paths),
        Route("POST", "/datasets", datasets.add_dataset, _REGISTERED, body=api.RegisterDataset),
        Route("POST", "/datasets/{id}/urls", upload_urls, {200: api.UploadUrls}, body=api.AskUploadUrls),
        Route("POST", "/datasets/{id}/confirm", confirm_upload, _REGISTERED),
        Route("GET", "/static/{name}", fixed.static, {200: ShownFile}, auth="anyone"),
        Route("POST", "/sign-in", offer_link, {200: api.SignInCode}, body=api.AskSignInCode),
        Route("GET", "/invitation", invitation, {200: api.Invitation}, auth="anyone"),
        Route("POST", "/join", join, {200: api.Joined}, body=api.SignInCode, auth="anyone"),
        Route("GET", "/sign-in", use_link, _PAGE, auth="anyone", query=LinkQuery),
        Route("POST", "/session", begin_session, {303: Redirect}, auth="anyone", body=dict[str, str]),
        Route("GET", "/issuer", issuer, {303: Redirect}, auth="anyone"),
        Route("GET", "/signed-in", signed_in, {303: Redirect}, auth="anyone", query=SignedInQuery),
        Route("POST", "/sign-out", sign_out, {303: Redirect}, auth="anyone"),
    ],
)
page = function.serve
