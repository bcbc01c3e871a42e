"""translate: translates models to ONNX, on request and after training; keeps their conformance statements."""

from polyshare.core import api
from polyshare.core.events import Event
from polyshare.registry.context import Ports
from polyshare.registry.operations.governance import conformance
from polyshare.registry.operations.registration.translations import translate as register_translation
from polyshare.registry.operations.registration.translations import translate_trained
from polyshare.registry.operations.retraining.rounds import advance_after
from polyshare.registry.web.files.form_translation import read_translation
from polyshare.registry.web.function import EventFunction
from polyshare.registry.web.query import CursorQuery
from polyshare.registry.web.route import Answer, Call, Route


def post(call: Call[api.Translate | None]) -> Answer:
    """Translate a model. A repeated request returns the same UUID."""
    body = read_translation(call) if call.body is None else call.body
    answer, is_new = register_translation(call.ports, call.caller, body)
    return Answer(201 if is_new else 200, answer)


def conform(call: Call[api.Conform]) -> Answer:
    """Record a translation's test on some hardware, as an attestation. A repeated request returns the first."""
    answer, is_new = conformance.conform(call.ports, call.caller, call.path["ref"], call.body)
    return Answer(201 if is_new else 200, answer)


def conformances(call: Call[None, CursorQuery]) -> Answer:
    """The conformance statements of a translation, or of a model's translations; newest first."""
    return Answer(200, conformance.listing(call.ports, call.caller, call.path["ref"], call.query.cursor))


def trained(ports: Ports, event: Event) -> None:
    """Translate trained models whose results are anchored, and continue the retrainings that waited for a result."""
    for asset in event.assets:
        translate_trained(ports, asset)
    advance_after(ports, event.assets)


function = EventFunction(
    "translate",
    on_event=trained,
    routes=[
        Route("POST", "/", post, {200: api.Registered, 201: api.Registered}, body=api.Translate, file="wheels"),
        Route("POST", "/{ref}/conformance", conform, {200: api.Conformance, 201: api.Conformance}, body=api.Conform),
        Route("GET", "/{ref}/conformance", conformances, {200: api.Conformances}, auth="anyone", query=CursorQuery),
    ],
)
translate = function.serve
