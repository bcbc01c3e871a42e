"""Waiting until a pod's network is closed."""

from __future__ import annotations

import socket
import threading
import time

from polyshare.runner.jobs.argo.offline import wait_until_closed


def test_wait_ends_when_connections_fail() -> None:
    server = socket.create_server(("127.0.0.1", 0))
    address = server.getsockname()
    started = time.monotonic()
    threading.Timer(0.5, server.close).start()
    assert wait_until_closed(address, 10)
    assert time.monotonic() - started >= 0.5


def test_wait_times_out_if_the_network_stays_open() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        assert not wait_until_closed(server.getsockname(), 0.5)
