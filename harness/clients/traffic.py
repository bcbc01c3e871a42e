"""Counts the bytes that a process's clients send and receive."""

from contextlib import contextmanager
from socket import socket
from types import SimpleNamespace
from unittest.mock import patch


@contextmanager
def counting():
    """All plain HTTP requests to the registry and its store, with their headers, also on connections that are open."""
    moved = SimpleNamespace(sent=[], received=[])
    receive, send = socket.recv, socket.send

    def counted_receive(self, *arguments):
        data = receive(self, *arguments)
        moved.received.append(len(data))
        return data

    def counted_send(self, *arguments):
        count = send(self, *arguments)
        moved.sent.append(count)
        return count

    with patch.multiple(socket, recv=counted_receive, send=counted_send):
        yield moved
