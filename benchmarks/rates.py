"""Requests per second of a server's CPU time, so that neither the client nor other work on the machine counts."""

import re
import socket
import tempfile
import time
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

import psutil

from benchmarks.measure import median
from harness.servers.http_server import free_port

CPU_SECONDS = 0.5  # of each server in each round


class Server(NamedTuple):
    """The CPU time of the `processes` counts, with that of their children."""

    port: int
    processes: tuple[psutil.Process, ...]


@contextmanager
def started(command, **options):
    """Run a server whose command has the word PORT. Its output goes to a file."""
    port = free_port()
    command = [str(port) if word == "PORT" else word for word in command]
    with tempfile.NamedTemporaryFile() as log, psutil.Popen(command, stdout=log, stderr=log, **options) as process:
        try:
            while not _listens(port):
                assert process.poll() is None, Path(log.name).read_text()
                time.sleep(0.1)
            yield Server(port, (process,))
        finally:
            process.kill()


def median_rates(contestants, rounds):
    """The rate of each pair of a server and a request. They take turns, after a round that warms them up."""
    _, *measured = [[_rate(*contestant) for contestant in contestants] for _ in range(rounds + 1)]
    return [median(rates) for rates in zip(*measured, strict=True)]


def _listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def _rate(server, request):
    with socket.create_connection(("127.0.0.1", server.port)) as connection:
        count, before = 0, _cpu_seconds(server)
        while (used := _cpu_seconds(server) - before) < CPU_SECONDS:
            end = time.perf_counter() + 0.2
            while time.perf_counter() < end:
                _exchange(connection, request)
                count += 1
    return count / used


def _cpu_seconds(server):
    seconds = 0.0
    for parent in server.processes:
        for process in (parent, *parent.children(recursive=True)):
            with suppress(psutil.NoSuchProcess):
                times = process.cpu_times()
                seconds += times.user + times.system + times.children_user + times.children_system
    return seconds


def _exchange(connection, request):
    connection.sendall(request)
    received = connection.recv(1 << 20)
    headers, _, body = received.partition(b"\r\n\r\n")
    assert headers.startswith(b"HTTP/1.1 200"), received + connection.recv(1000)
    missing = int(re.search(rb"content-length: (\d+)", headers.lower())[1]) - len(body)
    while missing:
        part = connection.recv(missing)
        assert part, "the server closed the connection"
        missing -= len(part)
