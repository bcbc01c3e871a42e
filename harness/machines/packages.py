"""Virtual environments for tests whose packages are large, or don't fit the other dependencies."""

from __future__ import annotations

import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

from harness.paths import ROOT


def python(name: str) -> Path:
    """The interpreter of an environment with the packages of requirements/<name>.txt. It is kept for later runs."""
    requirements = ROOT / "requirements" / f"{name}.txt"
    lock = hashlib.sha256(requirements.read_bytes()).hexdigest()[:16]
    folder = ROOT / ".make" / "packages" / f"{name}-{lock}"
    if not folder.exists():
        uv, part = ROOT / ".venv/bin/uv", folder.with_name(f"{folder.name}.{os.getpid()}")
        subprocess.run([uv, "venv", "-q", "--python", sys.executable, part], check=True, timeout=60)
        install = [uv, "pip", "install", "-q", "--python", part, "--require-hashes", "--no-deps", "-r", requirements]
        subprocess.run(install, check=True, timeout=1200)
        for old in folder.parent.glob(f"{name}-*"):
            if old != part:
                shutil.rmtree(old, ignore_errors=True)
        part.rename(folder)
    return folder / "bin" / "python"
