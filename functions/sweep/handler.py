"""sweep: finishes work that a crash or a lost event interrupted."""

from polyshare.context import Ports
from polyshare.events import SWEEP_DUE, Event
from polyshare.operations.recovery.sweep import send_again
from polyshare.operations.recovery.sweep import sweep as run
from polyshare.web.function import Function


def due(ports: Ports, event: Event) -> None:
    """Sweep on the timer's event; any other event is a dead letter from the broker."""
    if event.type == SWEEP_DUE:
        run(ports)
    else:
        send_again(ports, event)


function = Function("sweep", on_event=due, timed=True)
sweep = function.serve
