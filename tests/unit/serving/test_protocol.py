"""Small requests bypass ASGI, and get the same bytes as with uvicorn's usual protocol."""

import json
import random
import re
import socket
import threading
import time
from contextlib import contextmanager

import pytest
import uvicorn

from polyshare.inference import Predictor
from polyshare.serving.server.app import Application
from polyshare.serving.server.protocol import QuickProtocol
from polyshare.telemetry.opentelemetry import Telemetry
from polyshare.translation import certificate
from polyshare.web.connection import LimitedProtocol
from tests.support.machine import wait_until
from tests.support.served_model import FILES, ROWS, STORED, as_model

ROW = json.dumps(ROWS[0]).encode()
EVENT = json.dumps({"specversion": "1.0", "id": "1", "source": "s", "type": "polyshare.model.predicted"}).encode()


def post(body=ROW, *headers, path="/predict", token="secret", version="1.1"):
    lines = [f"POST {path} HTTP/{version}", f"authorization: Bearer {token}", f"content-length: {len(body)}", *headers]
    return "\r\n".join([*lines, "", ""]).encode() + body


REQUESTS = [
    post(),
    post(json.dumps(ROWS[1:]).encode(), path="/predict/?dates=dmy"),
    post(json.dumps(ROWS * 30).encode()),  # for a thread
    post(path="http://127.0.0.1/predict?dates=never"),
    post(b"[{"),
    post(b""),
    post(token="wrong"),
    post(path="/healthz"),
    post(path="/v2"),
    post(path="/v2/models/late/infer"),
    post(ROW, "content-encoding: gzip"),
    post(ROW, "expect: 100-continue"),
    post(EVENT, "content-type: application/cloudevents+json"),
    post(b"", "transfer-encoding: chunked").replace(b"content-length: 0\r\n", b"") + b"2\r\n[]\r\n0\r\n\r\n",
    b"HEAD /readyz HTTP/1.1\r\n\r\n",
]
LAST_REQUESTS = [post(ROW, "connection: close"), post(version="1.0")]


@contextmanager
def serving(protocol):
    model = as_model(Predictor(STORED / "model.onnx", certificate.decode(FILES["certificate.json"]).rules()))
    application = Application(lambda: model, "secret", Telemetry())
    server = uvicorn.Server(uvicorn.Config(application, http=protocol, lifespan="off", log_config=None))
    listener = socket.create_server(("127.0.0.1", 0))
    server.address = listener.getsockname()
    server.thread = threading.Thread(target=server.run, args=([listener],))
    server.thread.start()
    try:
        yield server
    finally:
        server.should_exit = True
        server.thread.join()


def received(connection):
    """All bytes until the server closes the connection, without the times."""
    return re.sub(rb"date: .*\r\n", b"", b"".join(iter(lambda: connection.recv(65536), b"")))


def exchange(server, pieces):
    with socket.create_connection(server.address, timeout=20) as connection:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for piece in pieces:
            connection.sendall(piece)
            time.sleep(0.002)
        return received(connection)


def test_any_sequence_of_requests_in_any_pieces_gets_the_same_answers():
    choices = random.Random(0)
    with serving(QuickProtocol) as quick, serving(LimitedProtocol) as usual:
        for first in REQUESTS * 3:
            requests = [first, *choices.choices(REQUESTS, k=3), choices.choice(LAST_REQUESTS)]
            sent = b"".join(requests)
            cuts = sorted(choices.sample(range(1, len(sent)), choices.randrange(6)))
            pieces = [sent[start:end] for start, end in zip([0, *cuts], [*cuts, None], strict=True)]
            found = exchange(quick, pieces)
            assert found == exchange(usual, pieces)
            assert len(re.findall(rb"HTTP/1.1 [2-5]", found)) == len(requests)
        assert quick.server_state.total_requests < usual.server_state.total_requests  # it counts only its own


@pytest.mark.parametrize("protocol", [QuickProtocol, LimitedProtocol])
def test_request_whose_body_arrives_during_the_shutdown_is_answered(protocol):
    with serving(protocol) as server, socket.create_connection(server.address, timeout=20) as connection:
        connection.sendall(post()[:-1])
        wait_until(lambda: any(opened.headers for opened in list(server.server_state.connections)))
        server.should_exit = True
        wait_until(lambda: not server.servers[0].is_serving())
        connection.sendall(post()[-1:])
        assert received(connection).startswith(b"HTTP/1.1 200 ")
