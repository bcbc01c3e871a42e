"""Folders of this checkout that tests, tools and benchmarks use."""

from __future__ import annotations

import hashlib
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
BIN = Path(sys.executable).parent  # the programs that `make setup-dev` installs
HARNESS = ROOT / "harness"
STARTUP = HARNESS / "startup"  # for PYTHONPATH
TRANSLATION = HARNESS / "translation"
VECTORS = ROOT / "tests" / "vectors"
CACHE = ROOT / ".make" / "environments"  # prepared job environments, named by digest and so shared between runs
_LOCK = hashlib.sha256((ROOT / "requirements" / "data.txt").read_bytes()).hexdigest()
DATA = ROOT / ".make" / "data" / _LOCK[:16]  # packages with real data, which workshop.py installs


def make_rules():
    """The text of the Makefile and of the files that it includes."""
    files = ROOT / "Makefile", *ROOT.glob("tools/make/*.mk"), ROOT / "contracts/contracts.mk"
    return "".join(file.read_text("utf-8") for file in files)
