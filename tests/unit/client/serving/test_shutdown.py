"""The model server finishes the requests in flight before it ends."""

import json
import socket
import threading
from contextlib import contextmanager

import uvicorn

from harness.waiting import wait_until
from harness.worlds.served_model import FILES, ROWS, STORED, as_model
from polyshare.client.serving.server.app import Application
from polyshare.core.http.connection import LimitedProtocol
from polyshare.core.telemetry.opentelemetry import Telemetry
from polyshare.runner.translation import certificate
from polyshare.toolkit.inference import Predictor

ROW = json.dumps(ROWS[0]).encode()
REQUEST = b"POST /predict HTTP/1.1\r\ncontent-length: %d\r\n\r\n%s" % (len(ROW), ROW)


@contextmanager
def serving():
    model = as_model(
        Predictor(STORED / "model.onnx", certificate.decode_certificate(FILES["certificate.json"]).rules())
    )
    application = Application(lambda: model, "", Telemetry())
    server = uvicorn.Server(uvicorn.Config(application, http=LimitedProtocol, lifespan="off", log_config=None))
    listener = socket.create_server(("127.0.0.1", 0))
    thread = threading.Thread(target=server.run, args=([listener],))
    thread.start()
    try:
        yield server, listener.getsockname()
    finally:
        server.should_exit = True
        thread.join()


def test_request_whose_body_arrives_during_the_shutdown_is_answered():
    with serving() as (server, address), socket.create_connection(address, timeout=20) as connection:
        connection.sendall(REQUEST[:-1])
        wait_until(lambda: server.server_state.tasks)
        server.should_exit = True
        wait_until(lambda: not server.servers[0].is_serving())
        connection.sendall(REQUEST[-1:])
        assert connection.recv(65536).startswith(b"HTTP/1.1 200 ")
