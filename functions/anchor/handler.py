"""anchor: writes pending entries to the ledger. It is the only function with the ledger's signing key."""

from polyshare.core.events import Event
from polyshare.registry.context import Ports
from polyshare.registry.operations.registration.anchor import anchor as write_pending
from polyshare.registry.web.function import EventFunction


def run(ports: Ports, event: Event) -> None:
    """Write all pending entries; the event is only a trigger."""
    write_pending(ports)


function = EventFunction("anchor", on_event=run, needs=["ledger_key_file"])
anchor = function.serve
