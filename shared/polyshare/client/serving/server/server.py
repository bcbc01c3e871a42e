"""Runs the application under uvicorn. On SIGTERM or SIGINT it finishes the requests in flight."""

from __future__ import annotations

import ipaddress
import logging
import os
import signal
import socket
from collections.abc import Callable

import uvicorn

from polyshare.client.serving.model import Model
from polyshare.client.serving.server.app import Application
from polyshare.core.http.connection import LimitedProtocol
from polyshare.core.telemetry.opentelemetry import Telemetry
from polyshare.errors import Conflict, Misconfigured

_SHUTDOWN_SECONDS = 25  # by default, Kubernetes kills a container after 30
_log = logging.getLogger("polyshare")


def reserve_port(host: str, port: int, *, only_loopback: bool) -> socket.socket:
    """Bind an address, which refuses connections until `run_server` starts. The host "" means all addresses.

    Raises Conflict if it can't be bound, and Misconfigured if `only_loopback` forbids it.
    """
    has_ipv6 = ":" in host or (not host and socket.has_dualstack_ipv6())
    listener = socket.socket(socket.AF_INET6 if has_ipv6 else socket.AF_INET)
    if os.name == "posix":  # on Windows, this option lets two servers share a port
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    if has_ipv6:
        listener.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
    try:
        listener.bind((host, port))
    except OSError as error:
        listener.close()
        raise Conflict(f"can't listen on {host}:{port}: {error.strerror}. Choose another --host or --port") from error
    if only_loopback and not ipaddress.ip_address(listener.getsockname()[0]).is_loopback:
        listener.close()
        raise Misconfigured(
            "anyone who reaches this address could use the model: set POLYSHARE_SERVE_TOKEN to require a token,"
            " or pass --without-token if a proxy or the network guards it"
        )
    return listener


def run_server(listener: socket.socket, current: Callable[[], Model], token: str) -> None:
    """Answer requests until a signal arrives."""
    telemetry = Telemetry(os.environ)
    application = Application(current, token, telemetry)
    config = uvicorn.Config(
        application,
        http=LimitedProtocol,
        ws="none",
        lifespan="off",
        log_config=None,
        access_log=False,
        server_header=False,
        proxy_headers=False,
        timeout_graceful_shutdown=_SHUTDOWN_SECONDS,
    )
    server = uvicorn.Server(config)
    for number in (signal.SIGTERM, signal.SIGINT):  # also before uvicorn's start, and when it raises the signal again
        signal.signal(number, server.handle_exit)
    listener.listen()
    host, port = listener.getsockname()[:2]
    _log.info("listening on http://%s:%d", f"[{host}]" if ":" in host else host, port)
    try:
        server.run([listener])
    finally:
        application.log_buffer.flush()
        telemetry.close()
