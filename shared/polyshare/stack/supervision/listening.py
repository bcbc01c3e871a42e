"""Chooses free TCP ports on this machine, and reuses those of the last start if they are free.

The *functions* are the handlers of the registry's HTTP API. They share one port, which the option --port sets.
"""

from __future__ import annotations

import random
import socket
from collections.abc import Collection, Iterable, Mapping

import httpx

from polyshare.errors import Misconfigured, Unavailable
from polyshare.stack.folder.layout import Layout, read_json, write_json

HOST = "127.0.0.1"
_FUNCTIONS_PORT = 8080  # of the first start
_LOW, _HIGH = 17_000, 32_000  # below Linux's range for outgoing connections
_USER_PORTS = range(1024, 65_001)  # leaves room for the search of choose_port
_claimed: dict[int, socket.socket] = {}  # locks, held until this process ends


def is_free(port: int) -> bool:
    with socket.socket(socket.AF_INET, socket.SOCK_STREAM) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((HOST, port))
        except OSError:
            return False
        return True


def choose_port(wanted: int, *, exactly: bool) -> int:
    """The wanted port or, unless `exactly`, the next free one. Raises Unavailable.

    The port is reserved until this process ends, so two stacks that start at the same time choose different ports.
    """
    attempts = 1 if exactly else 200
    for port in range(wanted, wanted + attempts):
        if is_free(port) and _claim(port):
            return port
    if exactly:
        raise Unavailable(f"port {wanted} is in use by another program: stop it, or choose another port with --port")
    raise Unavailable(f"no port from {wanted} to {wanted + 199} is free: choose one with --port")


def _claim(port: int) -> bool:
    """Reserve a port by binding an abstract Unix socket (unix(7)), which is per network namespace, like ports."""
    if port not in _claimed:
        lock = socket.socket(socket.AF_UNIX)
        try:
            lock.bind(f"\0polyshare-port-{port}")
        except OSError:
            lock.close()
            return False
        _claimed[port] = lock
    return True


def functions_port(layout: Layout) -> int:
    """The port of the functions at the last start; the default before the first one."""
    port: int = (read_json(layout.ports) or {}).get("functions", _FUNCTIONS_PORT)
    return port


def remember_functions_port(layout: Layout, port: int) -> None:
    """Save the port for the next start."""
    write_json(layout.ports, {**(read_json(layout.ports) or {}), "functions": port})


def reserve_store_port(layout: Layout, wanted: str, *, taken: int) -> None:
    """Give the store the port `wanted`, if set, or the next free one. Raises Misconfigured if it is not a port.

    Browsers follow signed URLs to the store, so a dev container or an SSH tunnel must know its port in advance.
    """
    if not wanted:
        return
    if not wanted.isdecimal() or int(wanted) not in _USER_PORTS:
        limits = f"from {_USER_PORTS[0]} to {_USER_PORTS[-1]}"
        raise Misconfigured(f"POLYSHARE_STORE_PORT is {wanted!r}: set it to a port {limits}")
    port = choose_port(int(wanted), exactly=False)
    if port == taken:  # by the functions, which don't listen yet
        port = choose_port(port + 1, exactly=False)
    write_json(layout.ports, {**(read_json(layout.ports) or {}), "weed_s3": port})


def inner_ports(layout: Layout, names: Iterable[str]) -> dict[str, int]:
    """A free port for each name; the port of the last start if it is free."""
    known = read_json(layout.ports) or {}
    chosen: dict[str, int] = {}
    for name in names:
        chosen[name] = _inner_port(chosen.values(), known.get(name, 0))
    write_json(layout.ports, {**known, **chosen})
    return chosen


def _inner_port(taken: Collection[int], last: int) -> int:
    """Choose a port, and reserve it against other stacks that start at the same time."""
    port = unused_port(taken, last)
    while not _claim(port):
        if port == last:  # the process that stopped this stack may not have ended yet
            break
        port = unused_port(taken)
    return port


def unused_port(taken: Collection[int], port: int = 0) -> int:
    """A free port that is not in `taken`; `port` if possible."""
    while not port or port in taken or not is_free(port):
        port = random.randint(_LOW, _HIGH)  # noqa: S311 - no secret
    return port


def answers(url: str, headers: Mapping[str, str] = {}, body: bytes | None = None, *, seconds: float = 5) -> bool:
    """Whether a part of the stack accepts a GET, or a POST of `body`. It has no TLS, and no proxy is used."""
    try:
        with httpx.Client(timeout=seconds, trust_env=False, verify=False) as client:  # noqa: S501
            return client.request("POST" if body else "GET", url, headers=headers, content=body).is_success
    except httpx.TransportError:
        return False
