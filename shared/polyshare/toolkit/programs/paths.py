"""The folders of a run. A sandbox without mounts has them below a folder of links: see sandbox.isolation.process."""

import os
from pathlib import Path

ROOT = Path(os.environ.get("POLYSHARE_SANDBOX_ROOT", "/"), "opt/ml")


def real(path: str) -> Path:
    """A path from a file of options. The sandbox itself replaces only those in arguments and variables."""
    return ROOT / path.removeprefix("/opt/ml/") if path.startswith("/opt/ml/") else Path(path)
