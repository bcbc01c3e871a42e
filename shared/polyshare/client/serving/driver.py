"""Runs the steps of a `Follower`, which keeps the model of `serve` or `fetch --watch` current, in threads.

`poll` runs them at a fixed interval. `Listener` runs them when the registry sends a hint, an unproven notice of a
change, and on a slow timer in case the registry hides a change. A copy is a downloaded version, a recall is its
revocation, and a fleet is the many devices that follow the same reference.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any, NoReturn

from polyshare.client.calls import queries
from polyshare.client.calls.connection import Connection
from polyshare.client.fetching.copies import CopiedRegistry
from polyshare.client.serving.follower import Follower
from polyshare.client.serving.schedule import Schedule, between
from polyshare.core.api import Hint
from polyshare.core.transport.connections import Aborted
from polyshare.errors import PolyshareError, Unavailable

_TICK_SECONDS = 0.25
_PROOF_SECONDS = 3600.0  # between two proofs without a hint
_PROOFS_PER_MAX_AGE = 3  # so that one or two can fail
_FIRST_RECALL_RETRY_SECONDS = 1.0
_LAST_RETRY_SECONDS = 300.0
_WAIT_SECONDS = 48, 55  # the range of a long poll: many load balancers close a connection that is silent for 60
_RECONNECT_SECONDS = 5.0, 10.0, 20.0  # the longest pause after one, two and more failed waits
_log = logging.getLogger("polyshare")


def poll(follower: Follower[Any], interval: float) -> NoReturn:
    """Get proofs every `interval` seconds, and keep no request open in between."""
    for step in (follower.check_recall, follower.follow):
        _start(partial(_repeat, step, interval))
    _repeat(follower.tick, _TICK_SECONDS)


class Listener:
    """Keeps one request open, which the registry answers when something changes.

    While it gets no hints, for example because its token was revoked, it gets proofs every `interval` seconds.
    """

    def __init__(self, follower: Follower[Any], registry: CopiedRegistry, ref: str, interval: float) -> None:
        self._follower, self._policy, self._ref, self._interval = follower, registry.policy, ref, interval
        self._connection = Connection(registry.connection.profile)  # its own, so that only the wait is interrupted
        self._connections = self._connection.endpoint.connections
        self._contract: str | None = None  # of the copy that the open request is about
        self._hint: Hint | None = None
        self._failures = 0
        period = _proof_period(registry.policy.max_age, interval)
        last_retry = min(period, _LAST_RETRY_SECONDS)
        self._follows = Schedule(period, interval, last_retry)
        self._recalls = Schedule(period, _FIRST_RECALL_RETRY_SECONDS, last_retry)

    def run(self) -> NoReturn:
        _start(partial(self._recalls.repeat, lambda: self._follower.check_recall(self._hint)))
        _start(partial(self._follows.repeat, self._follower.follow))
        _start(partial(_repeat, self._listen, 0))
        _repeat(self._tick, _TICK_SECONDS)

    def _tick(self) -> None:
        self._follower.tick()
        if self._contract_in_use() != self._contract:
            self._connections.abort()

    def _listen(self) -> None:
        self._contract = self._contract_in_use()
        self._connections.resume()
        began = time.monotonic()
        try:
            if self._failures:  # first ask without waiting, which needs no long-poll slot and no long proxy timeout
                self._ask(0)
            self._ask(round(between(*_WAIT_SECONDS)))
        except Exception as error:  # the follower must outlive any failure
            with suppress(Aborted):  # another copy is in use now
                self._connections.pause(0)
                self._bridge(error, has_waited=time.monotonic() - began > _RECONNECT_SECONDS[0])
        else:
            if self._failures:
                _log.info("recovered: waiting for changes again")
            self._failures = 0
            time.sleep(max(0, began + _TICK_SECONDS - time.monotonic()))  # whatever the registry answers

    def _ask(self, seconds: int) -> None:
        known = self._hint
        since = known.cursor if known and known.contract == (self._contract or "") else None
        hint = queries.hint(self._connection, self._ref, self._contract, since, seconds) or known
        if hint is None:
            raise Unavailable("the registry sent no hint")
        self._hint = hint
        if known is None or hint.target != known.target:
            self._follows.run_within(hint.spread)
        copy = self._follower.in_use()
        if copy is None:
            return
        if self._policy.is_recall(copy, hint):
            self._recalls.run_within(0)
            if hint is not known:  # let the fleet's requests for proofs reach the registry first
                time.sleep(between(0, min(hint.spread / 5, _RECONNECT_SECONDS[-1])))
        elif self._policy.is_too_old(copy.proven_at):  # such as after an outage
            self._recalls.run_within(self._interval)

    def _bridge(self, error: Exception, *, has_waited: bool) -> None:
        """Pause after a failed wait. Pauses are random, so that a fleet doesn't return all at once."""
        if not self._failures:
            _log.warning("can't wait for changes: %s", error, exc_info=not isinstance(error, PolyshareError))
        self._failures = 1 if has_waited else self._failures + 1
        is_outage = isinstance(error, Unavailable) and self._hint is not None
        if is_outage:
            longest = _RECONNECT_SECONDS[min(self._failures, len(_RECONNECT_SECONDS)) - 1]
            self._connections.pause(between(1, longest))
        else:
            self._hint = None
            self._recalls.run_within(0)
            self._follows.run_within(0)
            self._connections.pause(self._interval)

    def _contract_in_use(self) -> str | None:
        copy = self._follower.in_use()
        return copy.document.address if copy else None


def _proof_period(max_age: float | None, interval: float) -> float:
    """The seconds between two proofs without a hint."""
    if not max_age:
        return _PROOF_SECONDS
    needed = max(interval, max_age / _PROOFS_PER_MAX_AGE)
    return min(needed, _PROOF_SECONDS)


def _start(loop: Callable[[], object]) -> None:
    threading.Thread(target=loop, name="follower", daemon=True).start()  # an executor would delay the exit


def _repeat(step: Callable[[], object], seconds: float) -> NoReturn:
    while True:
        step()
        time.sleep(seconds)
