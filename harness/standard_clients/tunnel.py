"""Lets the clients reach a registry whose host name only this process can resolve."""

import select
import socket
from contextlib import contextmanager, suppress

import pytest

from harness.servers.http_server import QuietHandler, listening
from harness.standard_clients.runner import generated_client


@contextmanager
def tunnel(address):
    """Send the HTTPS connections of child processes to `address`, through a proxy. TLS stays end to end."""

    class Proxy(QuietHandler):
        def do_CONNECT(self):
            self.close_connection = True
            with socket.create_connection(address) as registry, suppress(ConnectionError):
                self.send_response(200)
                self.end_headers()
                _relay(self.connection, registry)

    generated_client()  # Maven must not use the proxy
    with listening(Proxy) as url, pytest.MonkeyPatch.context() as patch:
        port = url.rpartition(":")[2]
        patch.setenv("JAVA_TOOL_OPTIONS", f"-Dhttps.proxyHost=127.0.0.1 -Dhttps.proxyPort={port}")
        patch.setenv("NODE_USE_ENV_PROXY", "1")
        for name in ("HTTPS_PROXY", "https_proxy"):
            patch.setenv(name, url)
        yield


def _relay(client, registry):
    peers = {client: registry, registry: client}
    while True:
        for sender in select.select(list(peers), [], [])[0]:
            if not (data := sender.recv(65536)):
                return
            peers[sender].sendall(data)
