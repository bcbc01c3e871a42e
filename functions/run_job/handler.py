"""run_job: starts jobs whose inputs are ready, and stops cancelled ones."""

from polyshare.core.events import JOB_CANCELLED, Event
from polyshare.registry.context import Ports
from polyshare.registry.operations.jobs.attempts import start_ready
from polyshare.registry.operations.jobs.cancel import stop_runs
from polyshare.registry.web.function import EventFunction


def ready(ports: Ports, event: Event) -> None:
    """Start the jobs of registered or anchored assets and of their children, if their inputs are ready."""
    if event.type == JOB_CANCELLED:
        stop_runs(ports, event.assets)
    else:
        start_ready(ports, event.assets)


function = EventFunction("run_job", on_event=ready)
run_job = function.serve
