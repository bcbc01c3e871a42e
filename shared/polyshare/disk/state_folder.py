"""The folder for a user's state."""

from __future__ import annotations

import os
from pathlib import Path


def state_folder() -> Path:
    """Where the client keeps what it must not forget."""
    return Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state") / "polyshare"
