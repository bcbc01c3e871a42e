"""Refuses commands that need Linux on Windows and macOS, and tells the user what to do instead."""

from __future__ import annotations

import sys

from polyshare.errors import Misconfigured

_SYSTEMS = {"win32": "Windows", "darwin": "macOS"}
USE_A_REGISTRY = "A registry runs only on Linux. To use your team's, run polyshare join, or polyshare login --url URL."
ASK_THE_OPERATOR = "A registry runs only on Linux, so run this command on the registry's machine."
NO_SANDBOX = "It runs code in a sandbox, which only Linux has."


def require_linux(what: str, explanation: str) -> None:
    """Raises Misconfigured on other systems. Call it before importing code that needs Linux."""
    if sys.platform != "linux":
        linux = "WSL 2" if sys.platform == "win32" else "a virtual machine"
        raise Misconfigured(
            f"{what} needs Linux, and this is {_SYSTEMS.get(sys.platform, sys.platform)}",
            explanation,
            f"For Linux on this machine, install polyshare in {linux}: see docs/install.md.",
        )


def refuse_windows(what: str, explanation: str) -> None:
    """Like `require_linux`, for code that macOS can run too."""
    if sys.platform == "win32":
        require_linux(what, explanation)
