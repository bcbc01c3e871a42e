"""Counts the bytes that a process's clients send and receive."""

from contextlib import contextmanager
from types import SimpleNamespace
from unittest.mock import patch

from httpcore._backends.sync import SyncStream


@contextmanager
def counting():
    """All requests to the registry and its store, with their headers."""
    moved = SimpleNamespace(sent=[], received=[])
    read, write = SyncStream.read, SyncStream.write

    def counted_read(self, *arguments, **options):
        moved.received.append(len(data := read(self, *arguments, **options)))
        return data

    def counted_write(self, buffer, *arguments, **options):
        moved.sent.append(len(buffer))
        write(self, buffer, *arguments, **options)

    with patch.multiple(SyncStream, read=counted_read, write=counted_write):
        yield moved
