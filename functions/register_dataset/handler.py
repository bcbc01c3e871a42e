"""register_dataset: registers datasets from HTTP requests and from the inbox bucket."""

from polyshare.core import api
from polyshare.core.domain.assets import Kind
from polyshare.core.events import Event
from polyshare.errors import Invalid
from polyshare.registry.context import Ports
from polyshare.registry.operations.inbox.credentials import credentials
from polyshare.registry.operations.inbox.drops import look_at_keys
from polyshare.registry.operations.registration.files import register_dataset as register
from polyshare.registry.store.notifications import handshake, keys
from polyshare.registry.web.access.notifiers import is_validation
from polyshare.registry.web.files.form_registration import register_request
from polyshare.registry.web.files.uploads import confirm_upload, upload_urls
from polyshare.registry.web.function import EventFunction
from polyshare.registry.web.route import Answer, Call, Route


def post(call: Call[api.RegisterDataset | None]) -> Answer:
    """Register a dataset: 201 if all files are in the form or already stored, else 202 with the files to upload."""
    return register_request(call, Kind.DATASET, register)


def inbox(call: Call[api.AskInboxCredentials]) -> Answer:
    """A key for the inbox bucket: the organisation's, or that of a token for one folder."""
    return Answer(200, credentials(call.ports, call.caller, call.body.organisation))


def notified(call: Call[object]) -> Answer:
    """Accept an inbox notification in the store's own format, or as CloudEvents."""
    if not isinstance(call.body, dict | list):
        raise Invalid("a notification must be a JSON object or a list")
    answer = handshake(call.body)
    if answer is not None:
        return Answer(200, api.Subscribed(**answer))
    if is_validation(call.headers):
        raise Invalid("this validation request has no validationCode")
    look_at_keys(call.ports, list(keys(call.headers.get("ce-subject", ""), call.body)))
    return Answer(204)


def dropped(ports: Ports, event: Event) -> None:
    """Check the folder or file named in the event. Idempotent."""
    look_at_keys(ports, list(keys(event.subject, event.data)))


function = EventFunction(
    "register_dataset",
    on_event=dropped,
    routes=[
        Route("POST", "/", post, {201: api.Registered, 202: api.Uploading}, body=api.RegisterDataset, file="file"),
        Route("POST", "/inbox", inbox, {200: api.InboxCredentials}, body=api.AskInboxCredentials),
        Route("POST", "/notifications", notified, {200: api.Subscribed, 204: None}, body=object, auth="platform"),
        Route("POST", "/{id}/urls", upload_urls, {200: api.UploadUrls}, body=api.AskUploadUrls),
        Route("POST", "/{id}/confirm", confirm_upload, {201: api.Registered, 202: api.Uploading}),
    ],
)
register_dataset = function.serve
