"""The form that starts a training, or repeats one with changes as `polyshare model add --like` does."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any
from uuid import uuid4

from msgspec.json import encode

from polyshare.core import api
from polyshare.core.domain.assets import reference_of
from polyshare.core.domain.metadata import Scalar
from polyshare.core.domain.values import read_pairs, read_parameter, write_parameter
from polyshare.errors import Conflict, Erased, Forbidden, Invalid, NotFound
from polyshare.page.answers import Page, Redirect, path_of
from polyshare.page.visitors import check_publisher
from polyshare.registry.operations.jobs.cancel import cancel
from polyshare.registry.operations.reading.fetch_asset import document as document_of
from polyshare.registry.operations.reading.status import status as status_of
from polyshare.registry.operations.registration.models import register_model, repeat_training
from polyshare.registry.web.query import Query
from polyshare.registry.web.route import Answer, Call
from polyshare.verify.document import training_of

_INPUT = "input-"  # the prefix of the form field for a channel, which is a named input of the training
_FIELDS = ("name", "organisation", "dataset", "image", "visibility")


class TrainQuery(Query, frozen=True):
    dataset: str = ""
    like: str = ""  # the model whose training is repeated


def train(call: Call[None, TrainQuery]) -> Answer:
    """A form for a training, filled in with the request of an earlier one."""
    check_publisher(call.caller)
    known = {"dataset": call.query.dataset}
    like = document_of(call.ports, call.caller, call.query.like) if call.query.like else None
    if like is not None:
        earlier = training_of(like)
        names = {one.id: reference_of(one) for one in like.lineage if one.id}
        known |= {_field(channel): names.get(asset, "") for channel, asset in earlier["inputs"].items()}
        known |= {
            "name": like.name or "",
            "organisation": like.organisation,
            "image": earlier["image"],
            "gpus": str(earlier.get("gpus", 0)),
            "earlier_visibility": status_of(call.ports, call.caller, like.id).visibility or "",
            "parameters": "\n".join(_lines(earlier["parameters"]).values()),
        }
    return Answer(200, _form(known, like))


def start_training(call: Call[dict[str, str]]) -> Answer:
    """Register a model and train it. A browser gets a refused form back, with the reason."""
    form = call.body
    check_publisher(call.caller)
    like = document_of(call.ports, call.caller, form["like"]) if form.get("like") else None
    request = training_of(like) if like else {}
    try:
        body = api.decode(encode(_changed(request, form)), api.RegisterModel)
        return Answer(303, Redirect(path_of(_register(call, body, like, form.get("key") or None))))
    except (Invalid, NotFound, Conflict, Erased, Forbidden) as error:
        if "text/html" not in call.headers.get("accept", ""):
            raise
        return Answer(error.status, _form(form, like, error.message))


def _form(known: Mapping[str, str], like: api.AssetDocument | None, problem: str = "") -> Page:
    # Imported here because it loads httpx, which slows the start of a function.
    from polyshare.runner.sandbox import environment_names

    images = [f"uv:{name}" for name in environment_names() if not name.startswith(("gate", "translator", "trainer"))]
    earlier = training_of(like) if like else {"inputs": {"dataset": None}}
    empty = dict.fromkeys((*_FIELDS, "parameters", "gpus", "earlier_visibility"), "")
    values = {
        "known": {**empty, **known, "image": known.get("image") or "uv:sklearn"},
        "images": images,
        "like": like,
        "earlier": earlier,
        "channels": {channel: _field(channel) for channel in earlier["inputs"]},
        "problem": problem,
        "key": str(uuid4()),  # a form that is sent twice registers one model
    }
    return Page("train.html", values)


def _changed(earlier: Mapping[str, Any], form: Mapping[str, str]) -> dict[str, Any]:
    """Return the fields of api.RegisterModel: the request of an earlier training, overridden by the form's values."""
    request = {**earlier, **{name: form[name].strip() for name in _FIELDS if form.get(name)}}
    inputs = {channel: form.get(_field(channel), asset) for channel, asset in earlier.get("inputs", {}).items()}
    for channel, asset in inputs.items():
        if not asset:
            raise Invalid(f"the training needs its input {channel}: name an asset that you can read")
    if "dataset" in inputs:
        request["dataset"] = inputs.pop("dataset").strip()
    request["inputs"] = {channel: asset.strip() for channel, asset in inputs.items()}
    if "parameters" in form:
        before = earlier.get("parameters", {})
        unshown = {name: before[name] for name in before.keys() - _lines(before).keys()}
        request["parameters"] = unshown | _parameters(form["parameters"])
    if form.get("gpus") and not (earlier and form["gpus"] == str(earlier.get("gpus", 0))):
        request["gpus"] = read_parameter(form["gpus"])
        if not request["gpus"]:
            request["gpu_type"] = None
    return request


def _register(call: Call, body: api.RegisterModel, like: api.AssetDocument | None, key: str | None) -> str:
    if like is None:
        return register_model(call.ports, call.caller, body, key).id
    found = repeat_training(call.ports, call.caller, body, like.id, key)
    if isinstance(found, api.Uploading) and found.missing:  # the page can't upload the missing source files
        cancel(call.ports, call.caller, found.id)
        raise Conflict(f"the code of {reference_of(like)} is no longer in the store")
    return found.id


def _parameters(text: str) -> dict[str, Scalar]:
    """Parse lines of the form NAME=VALUE. Spaces around a value are invisible, so they are removed unless quoted."""
    return read_pairs(filter(None, map(str.strip, text.splitlines())), lambda value: read_parameter(value.strip()))


def _lines(parameters: Mapping[str, Scalar]) -> dict[str, str]:
    """Write each parameter as a line NAME=VALUE, and return the lines by name.

    A parameter is left out if its line would be parsed differently, for example because its name contains `=`.
    """
    lines: dict[str, str] = {}
    for name, value in parameters.items():
        line = f"{name}={write_parameter(value)}"
        with suppress(Invalid):
            if _parameters(line) == {name: value}:
                lines[name] = line
    return lines


def _field(channel: str) -> str:
    return channel if channel == "dataset" else _INPUT + channel
