"""Forms that register or govern assets."""

from __future__ import annotations

from typing import Any
from urllib.parse import urlsplit

from msgspec.json import encode

from polyshare import api
from polyshare.domain.assets import Visibility
from polyshare.domain.values import read_pairs, read_parameter, write_parameter
from polyshare.errors import Invalid
from polyshare.operations.governance import govern, recall
from polyshare.operations.jobs.cancel import cancel as cancel_asset
from polyshare.operations.reading.fetch_asset import document as document_of
from polyshare.operations.reading.status import status as status_of
from polyshare.operations.registration.files import register_dataset
from polyshare.operations.registration.models import register_model
from polyshare.web.pages import Page, Redirect
from polyshare.web.route import Answer, Call
from polyshare.web.site.browsing import path_of
from polyshare.web.uploads import registration


def train(call: Call) -> Answer:
    """A form for a training, filled in with the request of an earlier one."""
    known = dict.fromkeys(("name", "image", "parameters", "visibility"), "") | {
        "dataset": call.query.get("dataset", "")
    }
    if like := call.query.get("like"):
        document = document_of(call.ports, call.caller, like)
        request = document.request.request if document.request else {}
        if document.kind == "model" and (document.source or set(document.lineage[0].roles) - {"dataset"}):
            command = f"polyshare model add --like {document.id}"
            raise Invalid(f"this form can't repeat a training with its own code, packages or inputs: run {command}")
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
    return Answer(303, Redirect(path_of(register_model(call.ports, call.caller, body, form.get("key") or None).id)))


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
    return Answer(303, Redirect(path_of(ref)))
