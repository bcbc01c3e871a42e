"""Train on each new version of a dataset, and move an alias only if the new model is no worse.

    python promote.py local/parcels local/late@production local/holdout 9000

The model needs a first version, whose training is repeated. Start the registry with
POLYSHARE_WEBHOOK_DESTINATIONS=public,127.0.0.1:9000, so that it can reach this program.
"""

import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

from standardwebhooks import Webhook, WebhookVerificationError

from polyshare import Client
from polyshare.errors import Conflict

dataset, alias, holdout, port = sys.argv[1:]
model, _, stage = alias.partition("@")
client = Client()


def train(event: dict) -> None:
    if not client.list(where=[f"event={event['id']}"]).assets:  # an event can arrive twice
        version = client.add_model(like=model, dataset=event["data"]["id"], metadata={"event": event["id"]})
        print(f"training {model}@{version.version} on {event['data']['ref']}", flush=True)


def evaluate(event: dict) -> None:
    client.evaluate(event["data"]["id"], holdout)


def promote(event: dict) -> None:
    version = event["data"]["model"]
    try:
        client.set_alias(version, stage)  # the registry compares the scores
        print(f"promoted {version}", flush=True)
    except Conflict as refusal:
        print(f"not promoted: {refusal.message}", flush=True)


STEPS = {
    "polyshare.dataset.registered": train,
    "polyshare.model.translated": evaluate,
    "polyshare.model.evaluated": promote,
}


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        try:
            body = self.rfile.read(int(self.headers["content-length"]))
            event = signatures[self.path].verify(body, dict(self.headers))
        except (KeyError, WebhookVerificationError):
            self.send_error(401)
            return
        STEPS[event["type"]](event)
        self.send_response(204)  # after an exception there is no answer, and the registry sends the event again
        self.end_headers()


def subscribe(path: str, events: str, name: str) -> tuple[str, Webhook]:
    return path, Webhook(client.add_webhook(f"http://127.0.0.1:{port}{path}", on=events, only=name).secret or "")


first = client.evaluate(model, holdout, wait=True)
client.require(alias, holdout, no_worse=["f1"])
promote({"data": {"model": first.model}})
server = HTTPServer(("127.0.0.1", int(port)), Receiver)
signatures = dict([subscribe("/data", "dataset", dataset), subscribe("/model", "translated evaluated", model)])
print("waiting for new data", flush=True)
server.serve_forever()
