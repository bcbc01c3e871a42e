"""The folder for a user's state.

It follows XDG on every system, like the cache and the profile. platformdirs would move them on Windows and macOS.
"""

from __future__ import annotations

import os
from pathlib import Path


def state_folder() -> Path:
    """Where the client keeps what it must not forget."""
    return Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state") / "polyshare"
