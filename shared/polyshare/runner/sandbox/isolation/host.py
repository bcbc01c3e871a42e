"""The parts of this machine that a `uv:` environment sees, in every sandbox."""

from __future__ import annotations

import os
import sys
from pathlib import Path

from polyshare.runner.sandbox.run import HOME, Mount

_SYSTEM = ("/bin", "/sbin", "/lib", "/lib64", "/lib32")
_ETC = ("ld.so.cache", "ld.so.conf", "ld.so.conf.d", "alternatives", "localtime")


def system_mounts() -> tuple[Mount, ...]:
    """The system's programs and libraries, and the files that are needed to find them."""
    paths = ["/usr", *(name for name in _SYSTEM if not os.path.islink(name)), *(f"/etc/{name}" for name in _ETC)]
    return tuple(Mount(Path(path), path) for path in paths if os.path.exists(path))


def system_links() -> dict[str, str]:
    """The system's folders that are links into /usr, with their targets."""
    return {name: os.readlink(name) for name in _SYSTEM if os.path.islink(name)}


def python_mounts() -> tuple[Mount, ...]:
    """Mounts of the running Python, its standard library and conda's time zones, at the same paths.

    Not of their whole prefix: it can be ~/.local, where the registry keeps its secrets.
    """
    prefixes = {Path(prefix).resolve() for prefix in (sys.base_prefix, sys.base_exec_prefix)}
    outside = sorted(prefix for prefix in prefixes if not prefix.is_relative_to("/usr"))
    folders = [prefix / name for prefix in outside for name in ("bin", "include", "lib", "lib64", "share/zoneinfo")]
    return tuple(Mount(folder, str(folder)) for folder in folders if folder.is_dir())


def scratch_mounts(own: Path) -> tuple[Mount, ...]:
    """Create a run's temporary folder and its home in the folder `own`."""
    mounts = Mount(own / "tmp", "/tmp", True), Mount(own / "home", HOME, True)  # noqa: S108
    for mount in mounts:
        mount.host.mkdir()
        mount.host.chmod(0o711)  # Python may be mounted below it, and starts before the switch of the uid
    return mounts


def accounts(uid: int) -> dict[str, str]:
    """Files of /etc that replace the machine's own, for a job with this uid."""
    return {
        "passwd": f"job:x:{uid}:{uid}::{HOME}:/usr/sbin/nologin\n",
        "group": f"job:x:{uid}:\n",
        "nsswitch.conf": "passwd: files\ngroup: files\nhosts: files\n",
        "hosts": "127.0.0.1 localhost job\n::1 localhost\n",
    }
