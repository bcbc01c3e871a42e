"""The folder for a user's state.

The folder follows XDG on every system, like the cache and the profile. platformdirs would put all three elsewhere on
Windows and macOS.
"""

from __future__ import annotations

import os
from pathlib import Path


def state_folder() -> Path:
    """The folder for the client's lasting state, such as unfinished uploads and ledger checkpoints."""
    return Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state") / "polyshare"
