"""Locates /opt/ml, the folder with a run's inputs and outputs.

A sandbox that can't mount folders provides it below a folder of links: see polyshare.runner.sandbox.isolation.process.
"""

import os
from pathlib import Path

ROOT = Path(os.environ.get("POLYSHARE_SANDBOX_ROOT", "/"), "opt/ml")


def real(path: str) -> Path:
    """The real location of a path that was read from a file of options.

    The sandbox itself rewrites only the paths in arguments and environment variables.
    """
    return ROOT / path.removeprefix("/opt/ml/") if path.startswith("/opt/ml/") else Path(path)
