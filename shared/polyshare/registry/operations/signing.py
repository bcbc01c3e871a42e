"""Signs many URLs of the store or the inbox."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

from polyshare.registry.context import Ports

_AT_ONCE = 16  # requests to Google
_Wanted = TypeVar("_Wanted")
_Signed = TypeVar("_Signed")


def sign_each(ports: Ports, sign: Callable[[_Wanted], _Signed], wanted: Sequence[_Wanted]) -> list[_Signed]:
    """Call `sign` for each item, and return the results in order. Only Google Cloud's URLs are signed in threads.

    There, each signature is a request. Elsewhere it takes microseconds, and threads would slow it down.
    """
    if not any(url.startswith("gs:") for url in (ports.settings.store_url, ports.settings.inbox_url)):
        return list(map(sign, wanted))
    with ThreadPoolExecutor(_AT_ONCE) as threads:
        return list(threads.map(sign, wanted))
