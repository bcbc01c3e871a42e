"""Walks through the nested dicts and lists in which programs save their models."""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from typing import Any

_MAX_DEPTH, _MAX_ITEMS = 2, 200


def walk(content: Any, key: tuple[str | int, ...] = ()) -> Iterator[tuple[tuple[str | int, ...], Any]]:
    """An object and those inside it, each with the keys and indexes that lead to it."""
    yield key, content
    if len(key) == _MAX_DEPTH or not isinstance(content, dict | list | tuple):
        return
    items = content.items() if isinstance(content, dict) else enumerate(content)
    for name, part in itertools.islice(items, _MAX_ITEMS):
        if isinstance(name, str | int):
            yield from walk(part, (*key, name))
