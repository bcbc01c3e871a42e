"""Reads all pages of a list, up to a limit, because an untrusted registry may never send the last page."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import TypeVar

from polyshare.errors import Mismatch

T = TypeVar("T")
PAGE = 100  # entries; a shorter page counts as this many, so that empty pages reach the limit too


def entries(page: Callable[[str | None], tuple[Sequence[T], str | None]], name: str, limit: int) -> Iterator[T]:
    """Yield the entries of all pages. `page` returns the entries at a cursor, and the next cursor.

    Raises Mismatch if the cursor repeats, or if there are further pages after more than `limit` entries.
    """
    cursor, count = None, 0
    while count <= limit:
        found, following = page(cursor)
        yield from found
        if following is None:
            return
        if following == cursor:
            break
        cursor, count = following, count + max(len(found), PAGE)
    raise Mismatch(f"the registry's list of {name} does not end: tell its operator")
