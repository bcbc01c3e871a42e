"""A receiver of webhooks on this machine."""

import json
import threading
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler

from harness.servers.http_server import listening


class Receiver:
    def __init__(self):
        self.url, self.requests, self.status, self.headers = "", [], 204, {}
        self.answering = threading.Event()
        self.answering.set()

    @property
    def events(self):
        return [json.loads(body) for _, body in self.requests]

    def take(self):
        """The type and reference of the events since the last call."""
        found = [(event["type"].removeprefix("polyshare."), event["data"].get("ref")) for event in self.events]
        self.requests.clear()
        return found


@contextmanager
def receiving():
    receiver = Receiver()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            receiver.requests.append((dict(self.headers), self.rfile.read(int(self.headers["content-length"]))))
            receiver.answering.wait(60)
            with suppress(ConnectionError):
                self.send_response_only(receiver.status)
                for header in receiver.headers.items():
                    self.send_header(*header)
                self.end_headers()

    with listening(Handler) as receiver.url:
        try:
            yield receiver
        finally:
            receiver.answering.set()
