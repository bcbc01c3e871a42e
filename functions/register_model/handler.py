"""register_model: registers models to train, and imports models trained elsewhere."""

from polyshare import api
from polyshare.operations.registration.environments import describe
from polyshare.operations.registration.files import register_imported
from polyshare.operations.registration.models import register_model as register
from polyshare.web.function import Function
from polyshare.web.route import Answer, Call, Route
from polyshare.web.uploads import confirm_upload, registration, upload_urls


def post(call: Call) -> Answer:
    """Register a model and train it on a dataset. Returns its UUID and contract before the training starts."""
    return registration(register(call.ports, call.caller, call.body, call.idempotency_key))


def imported(call: Call) -> Answer:
    """Register a model trained elsewhere; its record says so."""
    return registration(register_imported(call.ports, call.caller, call.body, call.idempotency_key))


def environment(call: Call) -> Answer:
    """The Python version, platform and packages of a uv: environment, to resolve requirements for it."""
    return Answer(200, describe(call.query.get("image", "")))


function = Function(
    "register_model",
    [
        Route("POST", "/", post, {201: api.Registered, 202: api.Uploading}, body=api.RegisterModel),
        Route("POST", "/imported", imported, {201: api.Registered, 202: api.Uploading}, body=api.RegisterImportedModel),
        Route("GET", "/environment", environment, {200: api.Environment}, query=("image",)),
        Route("POST", "/{id}/urls", upload_urls, {200: api.UploadUrls}, body=api.AskUploadUrls),
        Route("POST", "/{id}/confirm", confirm_upload, {201: api.Registered, 202: api.Uploading}),
    ],
)
register_model = function.serve
