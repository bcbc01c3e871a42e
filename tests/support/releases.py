"""Earlier releases, taken from the git history and run with this checkout's Python packages."""

from __future__ import annotations

import fcntl
import os
import subprocess
import tempfile
from pathlib import Path

from tests.support.paths import ROOT

RELEASES = {  # the commit that released each format
    1: "298dfcf2e5e770ffd55c2377dba8984285aa3f9f",
    2: "2ee372d9c5afbdbc438b8173f1ac55e6842118b3",
    3: "c5caf86dd05f0145030c786c488ce53ab679faa2",
    4: "e2ef6e92486fe5ad1997608c9dfaf2db5f41ea51",
}
_SANDBOX_REPAIRS = {
    # At nice 19, jobs starve beside other tests.
    '_OUTSIDE, "19",': '_OUTSIDE, "0",',
    # conda's Python lacks this function.
    'os.memfd_create("polyshare", os.MFD_CLOEXEC)': '__import__("ctypes").CDLL(None).memfd_create(b"polyshare", 1)',
    # The checkout, and so CI's Python, may be below /tmp.
    "folder.mkdir(mode=0o700)": "folder.mkdir(); folder.chmod(0o711)",
    "for mount in ordered:\n": "for mount in ordered:\n            for one in Path(mount.inside).parents[-2::-1]:"
    ' yield from ("--perms", "0755", "--dir", str(one))\n',
}
# Formats 1 and 2 compile all packages anew for each environment. This checkout links the bytecode that others have.
_WRITE_BYTECODE = (
    'subprocess.run([sys.executable, "-I", "-c", "import pathlib, sys; from polyshare.sandbox import installer;'
    ' installer.write_bytecode(pathlib.Path(sys.argv[1]))", building], check=True)'
)
_CHANGES = {  # by file; each release has only some of these files and texts
    "**/bubblewrap.py": _SANDBOX_REPAIRS,
    "jobs/environment.py": {
        '"--link-mode", "copy"': '"--link-mode", "hardlink", "--cache-dir", str(home.parent / ".packages")',
        '"--compile-bytecode", ': "",
        "wheels = _wheels(next(": f"{_WRITE_BYTECODE}; wheels = _wheels(next(",
    },
    "sandbox/installer.py": {"_compile(python, packages)": _WRITE_BYTECODE},
}


def checkout(commit: str) -> Path:
    """The files of a commit, in .make/releases."""
    folder = ROOT / ".make" / "releases" / commit[:7]
    folder.parent.mkdir(parents=True, exist_ok=True)
    with folder.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            archive = _archive(commit)
            draft = Path(tempfile.mkdtemp(dir=folder.parent))
            subprocess.run(["tar", "-x", "-C", draft], input=archive, timeout=120, check=True)
            _change(draft)
            draft.rename(folder)
    return folder


def environ(commit: str) -> dict[str, str]:
    """Variables that make `python` and `polyshare` run a release: `Machine(home, **environ(RELEASES[2]))`."""
    folder = checkout(commit)
    return {"PYTHONPATH": f"{folder / 'shared'}{os.pathsep}{folder}"}


def _change(folder: Path) -> None:
    """The only changes to a release. They concern the set-up of its jobs, not what it stores or answers."""
    for pattern, replacements in _CHANGES.items():
        for path in folder.glob(f"shared/polyshare/{pattern}"):
            text = path.read_text()
            for old, new in replacements.items():
                text = text.replace(old, new)
            path.write_text(text)


def _archive(commit: str) -> bytes:
    done = subprocess.run(["git", "-C", ROOT, "archive", commit], capture_output=True, timeout=120, check=False)
    if done.returncode:
        raise RuntimeError(
            f"the git history has no release {commit[:7]} ({done.stderr.decode().strip()}):"
            " use a full clone, or run git fetch --unshallow"
        )
    return done.stdout
