"""sweep: finishes work that a crash or a lost event interrupted."""

import threading
from collections import defaultdict

from polyshare.core.events import SWEEP_DUE, Event
from polyshare.registry.context import Ports
from polyshare.registry.operations.inbox.drops import forward
from polyshare.registry.operations.recovery.outdated import review
from polyshare.registry.operations.recovery.sweep import send_again
from polyshare.registry.operations.recovery.sweep import sweep as run
from polyshare.registry.store.notifications import keys
from polyshare.registry.web.metrics import TimerFunctionWithMetrics

_sweeping: dict[str, threading.Lock] = defaultdict(threading.Lock)  # by `Ports.holder`


def due(ports: Ports, event: Event) -> None:
    """Sweep on the timer's event, unless it carries a notification of the inbox. Other events are dead letters."""
    if event.type != SWEEP_DUE:
        send_again(ports, event)
    elif changed := list(keys(event.subject, event.data)):
        forward(ports, changed)
    else:
        _sweep_unless_busy(ports)


def _sweep_unless_busy(ports: Ports) -> None:
    """A tick doesn't wait for a running sweep: waiting ticks would take the places of scrapes and notifications."""
    lock = _sweeping[ports.holder]
    if not lock.acquire(blocking=False):
        return
    try:
        review(ports)
        run(ports)
    finally:
        lock.release()


function = TimerFunctionWithMetrics("sweep", on_event=due)
sweep = function.serve
