"""webhooks: manages users' subscriptions, and sends their events."""

from polyshare.core import api
from polyshare.core.events import Event
from polyshare.registry.context import Ports
from polyshare.registry.operations.webhooks import delivery, subscriptions
from polyshare.registry.web.function import EventFunction
from polyshare.registry.web.route import Answer, Call, Route


def add(call: Call[api.AddWebhook]) -> Answer:
    """Subscribe to events. The answer has the secret of the signatures. A repeated request returns the same webhook."""
    return Answer(201, subscriptions.add(call.ports, call.caller, call.body))


def listed(call: Call) -> Answer:
    """The caller's webhooks, and all of the organisations in which the caller is admin."""
    return Answer(200, subscriptions.listed(call.ports, call.caller))


async def send_test(call: Call) -> Answer:
    """Send a test event now. If it arrives, pending events follow."""
    return Answer(200, await subscriptions.send_test(call.ports, call.caller, call.path["webhook"]))


def remove(call: Call) -> Answer:
    """Delete a webhook with its pending events. The answer lists the others."""
    return Answer(200, subscriptions.remove(call.ports, call.caller, call.path["webhook"]))


def due(ports: Ports, event: Event) -> None:
    """Send all due events; this event is only a trigger."""
    delivery.send_due(ports)


function = EventFunction(
    "webhooks",
    on_event=due,
    routes=[
        Route("POST", "/", add, {201: api.Webhook}, body=api.AddWebhook),
        Route("GET", "/", listed, {200: api.Webhooks}),
        Route("POST", "/{webhook}/test", send_test, {200: api.WebhookTest}),
        Route("POST", "/{webhook}/remove", remove, {200: api.Webhooks}),
    ],
)
webhooks = function.serve
