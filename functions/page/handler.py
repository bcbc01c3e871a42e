"""page: the registry for people, in a browser: search, assets, trainings, and what a publisher does often."""

from __future__ import annotations

import re
from typing import Any
from urllib.parse import quote, urlsplit

from msgspec.json import encode

from polyshare import api
from polyshare.domain.assets import Kind, Visibility
from polyshare.domain.values import read_pairs, read_parameter, write_parameter
from polyshare.errors import Conflict, Erased, Forbidden, Invalid, NotFound, PolyshareError, Unauthenticated
from polyshare.operations.compat.mlaas import at_address
from polyshare.operations.governance import govern, recall, sign_in
from polyshare.operations.jobs.cancel import cancel as cancel_asset
from polyshare.operations.reading.fetch_asset import document as document_of
from polyshare.operations.reading.fetch_asset import note_read, read_file
from polyshare.operations.reading.lineage import children, listing
from polyshare.operations.reading.status import status as status_of
from polyshare.operations.registration.models import register_dataset, register_model
from polyshare.operations.registration.reserve import looks_like_an_id
from polyshare.verify.document import data_report, facts, files_of
from polyshare.web import pages
from polyshare.web.function import Answer, Call, Function, Route, caller_of
from polyshare.web.pages import Page, Redirect, oidc, trial, views
from polyshare.web.uploads import confirm_upload, registration, upload_urls


def home(call: Call) -> Answer:
    """Search the assets that the caller can read."""
    words, kind, cursor = (call.query.get(name, "") for name in ("q", "kind", "cursor"))
    text = words.strip()
    if looks_like_an_id(text):
        return Answer(303, Redirect(_path(text)))
    if re.fullmatch("0x[0-9a-fA-F]{40}", text):
        return Answer(303, Redirect(_path(at_address(call.ports, call.caller, text).id)))
    if re.fullmatch("(sha256:)?[0-9a-f]{64}", text.lower()):
        digest = text.lower().removeprefix("sha256:")
        found = listing(call.ports, call.caller, sha256=digest)
        if not found.assets:
            found = listing(call.ports, call.caller, content_root=bytes.fromhex(digest))
    else:
        organisation, _, name = text.rpartition("/")
        is_condition = re.search("[<>=]", text)  # no name has these
        search: dict[str, Any] = {"where": [text]} if is_condition else {"q": name, "organisation": organisation}
        found = listing(call.ports, call.caller, kind=kind, cursor=cursor, limit=50, **search)
    kinds = [one.label for one in Kind]
    return Answer(200, Page("home.html", {"found": found, "words": words, "kind": kind, "kinds": kinds}))


def asset(call: Call) -> Answer:
    """An asset: what it is, its files, metadata, lineage and contract, and how to use it."""
    status = status_of(call.ports, call.caller, call.path["ref"])
    values: dict[str, Any] = {"status": status, "document": None, "problem": "", "grants": None, "signer": None}
    values |= {"title": pages.reference(status), **_training(call, status)}
    try:
        document = document_of(call.ports, call.caller, status.id)
    except (Conflict, Erased) as error:
        return Answer(200, Page("asset.html", {**values, "problem": error.message}))
    preview = views.preview(call.ports, call.caller, document)
    if preview.card or preview.table:
        note_read(call.ports, call.caller, document.id)
    with call.ports.catalogue.reading() as connection:
        made_from_it = children(connection, call.caller, status.id, call.ports.clock.now())
    versions = []
    if status.name:
        versions = listing(call.ports, call.caller, organisation=status.organisation, name=status.name).assets
    translation = next(
        (one for one in made_from_it if one.id == status.translation and one.state == "translated"), None
    )
    try:
        grants = govern.list_grants(call.ports, call.caller, status.id)
    except (Forbidden, NotFound):
        grants = None
    return Answer(
        200,
        Page(
            "asset.html",
            {
                **values,
                "document": document,
                "signer": views.signer(document),
                "facts": facts(document),
                "data_report": data_report(document),
                "files": files_of(document)[:100],
                "preview": preview,
                "agreement": views.agreement(call.ports, call.caller, document),
                "generations": views.generations(document.lineage, document.address),
                "children": made_from_it,
                "versions": versions,
                "grants": grants,
                "runnable": status if trial.model_of(document) else translation,
                "title": _title(document),
            },
        ),
    )


def progress(call: Call) -> Answer:
    """The part of an asset's page that changes while its job runs."""
    status = status_of(call.ports, call.caller, call.path["ref"])
    return Answer(200, Page("progress.html", {"status": status, **_training(call, status)}))


def file(call: Call) -> Answer:
    """An image or a sound of an asset."""
    path = call.query.get("path", "")
    kind = views.media_type(path)
    data = read_file(call.ports, call.caller, call.path["ref"], path, limit=views.LARGEST_SHOWN)
    note_read(call.ports, call.caller, call.path["ref"])
    return Answer(200, pages.File(data, kind, seconds=3600))


def try_model(call: Call) -> Answer:
    """Run an ONNX model in the browser."""
    document = document_of(call.ports, call.caller, call.path["ref"], allow_revoked=False)
    rows = encode(trial.trial(call.ports, call.caller, document)).decode()
    values = {"title": _title(document), "id": document.id, "trial": rows}
    return Answer(200, Page("try.html", values, runs_models=True))


def onnx(call: Call) -> Answer:
    """The ONNX file that `try_model` runs."""
    document = document_of(call.ports, call.caller, call.path["ref"], allow_revoked=False)
    path = trial.model_of(document)
    if path is None:
        raise NotFound("it has no ONNX file that a browser can run")
    data = read_file(call.ports, call.caller, document.id, path, limit=trial.LARGEST_MODEL)
    note_read(call.ports, call.caller, document.id)
    return Answer(200, pages.File(data, "application/octet-stream", seconds=3600))


def compare(call: Call) -> Answer:
    """Models side by side."""
    references = [ref for ref in call.query.get("refs", "").split(",") if ref][:8]
    documents = [document_of(call.ports, call.caller, ref) for ref in references]
    columns = [facts(document) for document in documents]
    rows = [
        (name, values)
        for name in dict.fromkeys(name for column in columns for name in column)
        if len(set(map(str, values := [column.get(name, "–") for column in columns]))) > 1
    ]
    return Answer(200, Page("compare.html", {"documents": documents, "rows": rows}))


def static(call: Call) -> Answer:
    """A stylesheet or script of the pages."""
    return Answer(200, pages.static(call.path["name"]))


def verify(call: Call) -> Answer:
    """Verify files in the browser."""
    return Answer(200, pages.verifier())


def train(call: Call) -> Answer:
    """A form for a training, filled in with the request of an earlier one."""
    known = dict.fromkeys(("name", "image", "parameters", "visibility"), "") | {
        "dataset": call.query.get("dataset", "")
    }
    if like := call.query.get("like"):
        document = document_of(call.ports, call.caller, like)
        request = document.request.request if document.request else {}
        inputs = zip(document.lineage[0].roles, document.lineage[0].parents, strict=True)
        ids = {relative.address: relative.id for relative in document.lineage}
        known = {
            "name": document.name or "",
            "visibility": "private" if status_of(call.ports, call.caller, like).visibility == "private" else "",
            "dataset": next((ids[address] or "" for role, address in inputs if role == "dataset"), ""),
            "image": request.get("environment", "").partition("@")[0],
            "parameters": "\n".join(
                f"{name}={write_parameter(value)}" for name, value in request.get("parameters", {}).items()
            ),
        }
    from polyshare.sandbox.environment import names

    images = [f"uv:{name}" for name in names() if not name.startswith(("gate", "translator", "trainer"))]
    return Answer(200, Page("train.html", {"known": known, "images": images}))


def start_training(call: Call) -> Answer:
    """Register a model and train it."""
    form: dict[str, Any] = call.body
    lines = filter(None, map(str.strip, form.get("parameters", "").splitlines()))
    request = {
        name: form[name] for name in ("name", "organisation", "dataset", "image", "visibility") if form.get(name)
    }
    request |= {"parameters": read_pairs(lines, lambda text: read_parameter(text.strip()))}
    request |= {"gpus": read_parameter(form["gpus"])} if form.get("gpus") else {}
    body = api.decode(encode(request), api.RegisterModel)
    return Answer(303, Redirect(_path(register_model(call.ports, call.caller, body, form.get("key") or None).id)))


def add(call: Call) -> Answer:
    """Register a dataset by choosing or dropping a folder."""
    settings = call.ports.settings
    store = urlsplit(settings.s3_public_endpoint or settings.s3_endpoint)
    return Answer(200, Page("add.html", store=f"{store.scheme}://{store.netloc}"))


def add_dataset(call: Call) -> Answer:
    """Register the files that a browser sends: as register_dataset does."""
    return registration(register_dataset(call.ports, call.caller, call.body, call.idempotency_key))


def act(call: Call) -> Answer:
    """Cancel, share or revoke an asset, or change who can see it."""
    ref, form = call.path["ref"], call.body
    match call.path["action"]:
        case "cancel":
            cancel_asset(call.ports, call.caller, ref)
        case "share":
            govern.share(call.ports, call.caller, ref, api.Share(organisation=form.get("organisation", "")))
        case "visibility":
            chosen = form.get("visibility", "")
            if chosen not in [one.value for one in Visibility]:
                raise Invalid(f"unknown visibility {chosen[:50]!r}")
            govern.set_visibility(call.ports, call.caller, ref, api.SetVisibility(visibility=Visibility(chosen)))
        case "revoke":
            if not form.get("reason", "").strip():
                raise Invalid("give a reason: it is shown to everybody who uses the asset")
            recall.revoke(call.ports, call.caller, ref, api.Revoke(reason=form["reason"].strip()))
        case other:
            raise Invalid(f"unknown action {other[:50]!r}")
    return Answer(303, Redirect(_path(ref)))


def offer_link(call: Call) -> Answer:
    """A code that signs a browser in once, with the token of this request."""
    if not call.authorization.startswith("Bearer "):
        raise Unauthenticated("this needs a token: run polyshare login")
    seconds = sign_in.INVITATION_SECONDS if call.body.invitation else sign_in.BROWSER_SECONDS
    return Answer(200, api.SignInCode(sign_in.offer(call.ports, call.authorization.removeprefix("Bearer "), seconds)))


def invitation(call: Call) -> Answer:
    """What a client pins when it joins this registry."""
    return Answer(200, sign_in.invitation(call.ports))


def join(call: Call) -> Answer:
    """The token of an invitation, once."""
    token = sign_in.redeem(call.ports, call.body.code)
    user = caller_of(call.ports, f"Bearer {token}", call.ports.clock.now())
    return Answer(200, api.Joined(token, next(iter(user.organisations), None)))


def use_link(call: Call) -> Answer:
    """Ask whether to sign in with a one-time link: it may be from somebody else, who wants what is then registered."""
    code = call.query.get("code", "")
    token = sign_in.redeem(call.ports, code, keep=True)
    user = caller_of(call.ports, f"Bearer {token}", call.ports.clock.now())
    values = {"user": user.subject, "organisations": ", ".join(user.organisations), "code": code}
    return Answer(200, Page("sign-in.html", values))


def begin_session(call: Call) -> Answer:
    """Sign in with a one-time link."""
    return Answer(303, Redirect("/", token=sign_in.redeem(call.ports, call.body.get("code", ""))))


def issuer(call: Call) -> Answer:
    """Sign in with the registry's issuer."""
    if not call.ports.settings.oidc_client:
        raise Unauthenticated("this registry's page has no sign-in of its own")
    address, secret = oidc.begin(call.ports.settings)
    return Answer(303, Redirect(address, secret=secret))


def signed_in(call: Call) -> Answer:
    """The way back from the issuer."""
    if "code" not in call.query:
        raise Unauthenticated(
            f"the issuer refused this sign-in: {call.query.get('error_description', 'sign in again')}"
        )
    secret = pages.cookie(call.headers, pages.SECRET)
    token = oidc.finish(call.ports.settings, secret, call.query.get("state", ""), call.query["code"])
    return Answer(303, Redirect("/", token=token, secret=""))


def sign_out(call: Call) -> Answer:
    """End the session."""
    return Answer(303, Redirect("/", token=""))


def _title(document: api.AssetDocument) -> str:
    """A translation has no name of its own."""
    model = next((one for one in document.lineage[1:] if document.kind == "translation" and one.name), None)
    return pages.reference(document) if model is None else f"ONNX of {pages.reference(model)}"


def _training(call: Call, status: api.Status) -> dict[str, Any]:
    ended = status.finished and status.report
    try:
        curves = views.curves(call.ports, call.caller, status.id, status.log_tail, finished=ended)
    except PolyshareError:  # such as an erased log
        curves = []
    return {"curves": curves}


def _path(ref: str) -> str:
    return "/assets/" + quote(ref, safe="")


_PAGE = {200: Page}

function = Function(
    "page",
    [
        Route("GET", "/", home, _PAGE, auth="anyone", query=("q", "kind", "cursor")),
        Route("GET", "/assets/{ref}", asset, _PAGE, auth="anyone"),
        Route("GET", "/assets/{ref}/progress", progress, _PAGE, auth="anyone"),
        Route("GET", "/assets/{ref}/file", file, {200: pages.File}, auth="anyone", query=("path",)),
        Route("GET", "/assets/{ref}/try", try_model, _PAGE, auth="anyone"),
        Route("GET", "/assets/{ref}/onnx", onnx, {200: pages.File}, auth="anyone"),
        Route("POST", "/assets/{ref}/{action}", act, {303: Redirect}, body=dict[str, str]),
        Route("GET", "/compare", compare, _PAGE, auth="anyone", query=("refs",)),
        Route("GET", "/verify", verify, {200: pages.File}, auth="anyone"),
        Route("GET", "/train", train, _PAGE, query=("dataset", "like")),
        Route("POST", "/train", start_training, {303: Redirect}, body=dict[str, str]),
        Route("GET", "/add", add, _PAGE),
        Route("POST", "/datasets", add_dataset, {201: api.Registered, 202: api.Uploading}, body=api.RegisterDataset),
        Route("POST", "/datasets/{id}/urls", upload_urls, {200: api.UploadUrls}, body=api.AskUploadUrls),
        Route("POST", "/datasets/{id}/confirm", confirm_upload, {201: api.Registered, 202: api.Uploading}),
        Route("GET", "/static/{name}", static, {200: pages.File}, auth="anyone"),
        Route("POST", "/sign-in", offer_link, {200: api.SignInCode}, body=api.AskSignInCode),
        Route("GET", "/invitation", invitation, {200: api.Invitation}, auth="anyone"),
        Route("POST", "/join", join, {200: api.Joined}, body=api.SignInCode, auth="anyone"),
        Route("GET", "/sign-in", use_link, _PAGE, auth="anyone", query=("code",)),
        Route("POST", "/session", begin_session, {303: Redirect}, auth="anyone", body=dict[str, str]),
        Route("GET", "/issuer", issuer, {303: Redirect}, auth="anyone"),
        Route(
            "GET",
            "/signed-in",
            signed_in,
            {303: Redirect},
            auth="anyone",
            query=("code", "state", "iss", "session_state", "error", "error_description"),
        ),
        Route("POST", "/sign-out", sign_out, {303: Redirect}, auth="anyone"),
    ],
    html=True,
    forms=True,
)
page = function.serve
