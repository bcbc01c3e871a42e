"""The first container of a run's pod: waits until the network is closed, then describes the machine.

A pod may have network for its first moments, until its NetworkPolicy is in force (kubernetes.io: Network Policies, "Pod
lifecycle"). The run's own container starts after this one has succeeded.
"""

from __future__ import annotations

import json
import os
import socket
import sys
from pathlib import Path

from polyshare.core.waiting import polls
from polyshare.runner.sandbox.environment import machine_class, visible_cores

PATIENCE = 60.0  # seconds
_CONNECT = 1.0  # seconds
_FAILURES = 3  # in a row
_TERMINATION_MESSAGE = Path("/dev/termination-log")  # unlike the log, it outlasts an eviction


def can_connect(address: tuple[str, int]) -> bool:
    """Whether a TCP connection succeeds."""
    try:
        socket.create_connection(address, _CONNECT).close()
    except OSError:
        return False
    return True


def wait_until_closed(address: tuple[str, int], patience: float = PATIENCE) -> bool:
    """Wait until several connections in a row have failed. False if that took too long."""
    failed = 0
    for _ in polls(patience, pause=0.05):
        failed = 0 if can_connect(address) else failed + 1
        if failed == _FAILURES:
            return True
    return False


def main() -> None:
    """Try to reach the API server, which every pod with a network can reach."""
    address = os.environ["KUBERNETES_SERVICE_HOST"], int(os.environ["KUBERNETES_SERVICE_PORT"])
    if not wait_until_closed(address):
        sys.exit(
            f"the network of this pod is still open after {PATIENCE:.0f} s: does the cluster enforce NetworkPolicy?"
        )
    _TERMINATION_MESSAGE.write_text(json.dumps(machine_class(int(sys.argv[1]), visible_cores())))


if __name__ == "__main__":
    main()
