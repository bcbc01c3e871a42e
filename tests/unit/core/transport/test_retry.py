"""The retry loop, the renewal of URLs and the batches that the client and jobs share."""

from __future__ import annotations

import pytest

from polyshare.core.transport.pool import batches
from polyshare.core.transport.retry import Backoff, Expired, Temporary, renewing, retry
from polyshare.errors import Unavailable


def test_pauses_grow_until_the_caller_gives_up() -> None:
    pauses: list[float] = []
    delays = [None, None, 30.0, None, None]
    cause = OSError("no route")

    def attempt() -> None:
        raise Temporary(Unavailable("down"), delays.pop(0)) from cause

    with pytest.raises(Unavailable, match="down") as raised:
        retry(attempt, Backoff(1, 5), continues=lambda outage: outage.failures < 5, sleep=pauses.append)
    assert pauses == [1, 2, 30, 5]
    assert raised.value.__cause__ is cause


def test_expired_url_is_renewed_twice() -> None:
    used: list[str] = []

    def transfer(url: str) -> None:
        used.append(url)
        raise Expired("too old")

    with pytest.raises(Expired):
        renewing(transfer, "first", lambda: "renewed")
    assert used == ["first", "renewed", "renewed"]


def test_only_a_single_item_exceeds_the_weight_of_a_batch() -> None:
    found = batches([1, 1, 1, 1, 4, 9, 2], lambda item: item, max_items=3, max_weight=5)
    assert list(found) == [[1, 1, 1], [1, 4], [9], [2]]
