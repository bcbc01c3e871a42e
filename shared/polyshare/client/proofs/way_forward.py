"""Words the advice in the error about a rewritten ledger.

The steps depend on where this client keeps its trust root, and the ledger's last seen state.
"""

from __future__ import annotations

import os

from polyshare.client.profile import Profile
from polyshare.client.proofs.memory import is_memory_saved
from polyshare.core.advice import shell


def way_forward(profile: Profile) -> str:
    """A sentence for the end of an error's message."""
    return f"If its operator confirms a restore from a backup, {_steps(profile)}"


def _steps(profile: Profile) -> str:
    service = os.environ.get("K_SERVICE")  # Knative sets it
    if service and profile.trust_file:  # each new pod begins with the ConfigMap's trust root, and with no memory
        return (
            "run polyshare trust accept on your own machine, apply this Service again with the command that"
            f" printed it, and run kubectl delete pods -l serving.knative.dev/service={service}"
        )
    if is_memory_saved():
        return _accept(profile)
    return f"set XDG_STATE_HOME to a writable folder, {_accept(profile)}, and restart this program"


def _accept(profile: Profile) -> str:
    if profile.trust_file:
        command = f"polyshare trust accept --trust {shell.quote(profile.trust_file)}"
        return f"use this program's user and variables to run {command}"
    if profile.path:
        return "run polyshare trust accept"
    return "set POLYSHARE_URL, save your trust root in FILE, and run polyshare trust accept --trust FILE"
