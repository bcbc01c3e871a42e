"""anvil, the node of the embedded chain: one program from an npm package, downloaded when it is first needed."""

from __future__ import annotations

import platform
from pathlib import Path

from polyshare.core.disk.progress import Progress
from polyshare.core.transport.npm import Package
from polyshare.errors import Misconfigured

VERSION = "1.7.1"
# By machine: the package's name, and its SHA-512 as npm's lock files write it ("integrity").
_PACKAGES = {
    "x86_64": (
        "anvil-linux-amd64",
        "sha512-+XmShybEaxfCrr0OUUZwYEy2OnYZt5pHH9TzBtLv3+VrK0O/ANuNSVEahqNhKHlgX7GRJ59383ofNhxkRWIYTg==",
    ),
    "aarch64": (
        "anvil-linux-arm64",
        "sha512-ykHJmFOGdBR8+9smOKBm9ZZDCCCkLQctiHOAddLvmYx9mPeBDMfq6jP51hKYsO5MG8ClPLSlWe+JpiXPjoXgBQ==",
    ),
}


def find_anvil() -> Path | None:
    """The installed anvil, if there is one."""
    folder = _package().find() if platform.machine() in _PACKAGES else None
    return folder / "anvil" if folder else None


def ensure_anvil(progress: Progress | None = None) -> Path:
    """The installed anvil, downloaded first if needed. Raises Misconfigured or Unavailable."""
    found = find_anvil()
    if found is not None:
        return found
    system, machine = platform.system(), platform.machine()
    if system != "Linux" or machine not in _PACKAGES:
        raise Misconfigured(f"`polyshare up` needs Linux on x86-64 or arm64; this is {system} on {machine}")
    if progress:
        progress.note("downloading anvil, the node of the local ledger (19 MB, once)")
    return _package().install(progress) / "anvil"


def _package() -> Package:
    name, integrity = _PACKAGES[platform.machine()]
    return Package("anvil", f"@foundry-rs/{name}", VERSION, integrity, {"anvil": "bin/anvil"}, mode=0o755)
