"""register_model: registers models to train, and imports models trained elsewhere."""

from typing import Annotated

from msgspec import Meta

from polyshare.core import api
from polyshare.core.domain.assets import Kind
from polyshare.registry.operations.registration.caveats import training_warnings
from polyshare.registry.operations.registration.definitions import definitions
from polyshare.registry.operations.registration.environments import describe
from polyshare.registry.operations.registration.files import register_imported
from polyshare.registry.operations.registration.models import register_model as register
from polyshare.registry.web.files import uploads
from polyshare.registry.web.files.form_registration import register_request
from polyshare.registry.web.function import ApiFunction
from polyshare.registry.web.query import Query
from polyshare.registry.web.route import Answer, Call, Route


class EnvironmentQuery(Query, frozen=True):
    image: Annotated[str, Meta(description="environment, such as uv:sklearn")] = ""


def post(call: Call[api.RegisterModel | None]) -> Answer:
    """Register a model and train it on a dataset. Returns its UUID and contract before the training starts."""
    return _with_warnings(call, register_request(call, Kind.MODEL, register))


def imported(call: Call[api.RegisterImportedModel | None]) -> Answer:
    """Register a model trained elsewhere; its record says so."""
    return register_request(call, Kind.IMPORTED_MODEL, register_imported)


def delivery(call: Call[api.ImportDelivery | None]) -> Answer:
    """Import a delivery from a trusted origin, or apply its recalls and newer proofs to an earlier import."""
    # Late, because the other routes need no verifier.
    from polyshare.registry.operations.deliveries.importing import import_delivery
    from polyshare.registry.web.files.form_delivery import import_form

    if call.body is None:
        return Answer(200, import_form(call))
    found = import_delivery(call.ports, call.caller, call.body, call.idempotency_key)
    return Answer(200, found) if isinstance(found, api.Imported) else uploads.registration(found)


def environment(call: Call[None, EnvironmentQuery]) -> Answer:
    """The Python version, platform and packages of a uv: environment, to resolve requirements for it."""
    return Answer(200, describe(call.query.image))


def environments_of(call: Call) -> Answer:
    """The locks and programs of the uv: environments of an asset's job, to repeat it."""
    return Answer(200, definitions(call.ports, call.caller, call.path["ref"]))


def confirm_upload(call: Call) -> Answer:
    """Register a model after its files are uploaded: 202 while its files are still being checked. Idempotent."""
    return _with_warnings(call, uploads.confirm_upload(call))


def _with_warnings(call: Call, answer: Answer) -> Answer:
    if isinstance(answer.body, api.Registered):
        answer.body.warnings = training_warnings(call.ports, call.caller, answer.body.id)
    return answer


_REGISTRATION = {201: api.Registered, 202: api.Uploading}

function = ApiFunction(
    "register_model",
    [
        Route("POST", "/", post, _REGISTRATION, body=api.RegisterModel, file="source"),
        Route("POST", "/imported", imported, _REGISTRATION, body=api.RegisterImportedModel, file="file"),
        Route(
            "POST", "/delivery", delivery, {200: api.Imported, **_REGISTRATION}, body=api.ImportDelivery, file="file"
        ),
        Route("GET", "/environment", environment, {200: api.Environment}, query=EnvironmentQuery),
        Route("GET", "/environment/{ref}", environments_of, {200: api.Definitions}, auth="anyone"),
        Route("POST", "/{id}/urls", uploads.upload_urls, {200: api.UploadUrls}, body=api.AskUploadUrls),
        Route("POST", "/{id}/confirm", confirm_upload, _REGISTRATION),
    ],
)
register_model = function.serve
