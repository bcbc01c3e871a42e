"""The folders of a run. A sandbox without mounts has them below a folder of links: see sandbox.isolation.process."""

import os
from pathlib import Path

ROOT = Path(os.environ.get("POLYSHARE_SANDBOX_ROOT", "/"), "opt/ml")
