"""Earlier releases, taken from the git history and run with this checkout's Python packages.

A test that calls `checkout` or `environ` must be marked slow: `make test` also runs where there is no history.
"""

from __future__ import annotations

import fcntl
import os
import subprocess
import tempfile
from pathlib import Path
from typing import NamedTuple

from harness.paths import ROOT, STARTUP

RELEASES = {  # the commit that released each format
    1: "298dfcf2e5e770ffd55c2377dba8984285aa3f9f",
    2: "2ee372d9c5afbdbc438b8173f1ac55e6842118b3",
    3: "c5caf86dd05f0145030c786c488ce53ab679faa2",
    4: "e2ef6e92486fe5ad1997608c9dfaf2db5f41ea51",
    5: "068187acd89e616ba74ef55b3f60609b6276c17a",
    6: "9944be19d773c6463da11f93764048fa1058ae99",
    7: "2ac6c9760618e67df7b290142ca0afd5ef538575",
    8: "bb008ceefb1f7447a50901328d6f67a8f595851d",
    9: "865695ffa01c545fdf23d2d4458dcfa01b357650",
}
SINCE_FORMAT_2 = [number for number in RELEASES if number > 1]  # `up` migrates their data


class Patch(NamedTuple):
    """A replacement of text in a file of some releases."""

    formats: tuple[int, ...]
    file: str  # a pattern below shared/polyshare
    old: str
    new: str


_BUBBLEWRAP = "*/bubblewrap.py"
_MEMFD_CREATE = '__import__("ctypes").CDLL(None).memfd_create(b"polyshare", 1)'
_EACH_MOUNT = "for mount in ordered:\n"
_CREATE_PARENTS = (
    "            for parent in Path(mount.inside).parents[-2::-1]:"
    ' yield from ("--perms", "0755", "--dir", str(parent))\n'
)
_LINK_PACKAGES = '"--link-mode", "hardlink", "--cache-dir", str(home.parent / ".packages")'
_WRITE_BYTECODE = (
    'subprocess.run([sys.executable, "-I", "-c", "import pathlib, sys; from polyshare.runner.sandbox import installer;'
    ' installer.write_bytecode(pathlib.Path(sys.argv[1]))", building], check=True)'
)
# The only changes to a release. They concern the set-up of its jobs, not what it stores or answers.
PATCHES = (
    # At nice 19, jobs starve beside other tests.
    Patch((1, 2), _BUBBLEWRAP, '_OUTSIDE, "19",', '_OUTSIDE, "0",'),
    # conda's Python lacks this function.
    Patch((1, 2), _BUBBLEWRAP, 'os.memfd_create("polyshare", os.MFD_CLOEXEC)', _MEMFD_CREATE),
    # The checkout, and so CI's Python, may be below /tmp.
    Patch((1, 2), _BUBBLEWRAP, "folder.mkdir(mode=0o700)", "folder.mkdir(); folder.chmod(0o711)"),
    Patch((1, 2), _BUBBLEWRAP, _EACH_MOUNT, _EACH_MOUNT + _CREATE_PARENTS),
    # Copying and compiling all packages for each environment is slow. Link the files that other environments have.
    Patch((1,), "jobs/environment.py", '"--link-mode", "copy"', _LINK_PACKAGES),
    Patch((1,), "jobs/environment.py", '"--compile-bytecode", ', ""),
    Patch((1,), "jobs/environment.py", "wheels = _wheels(next(", f"{_WRITE_BYTECODE}; wheels = _wheels(next("),
    Patch((2,), "sandbox/installer.py", "_compile(python, packages)", _WRITE_BYTECODE),
)


def checkout(commit: str) -> Path:
    """The files of a release, with its patches, in .make/releases."""
    folder = ROOT / ".make" / "releases" / commit[:7]
    folder.parent.mkdir(parents=True, exist_ok=True)
    with folder.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            archive = _archive(commit)
            draft = Path(tempfile.mkdtemp(dir=folder.parent))
            subprocess.run(["tar", "-x", "-C", draft], input=archive, timeout=120, check=True)
            for patch in PATCHES:
                if commit in (RELEASES[number] for number in patch.formats):
                    _apply(patch, draft)
            draft.rename(folder)
    return folder


def environ(commit: str) -> dict[str, str]:
    """Variables that make `python` and `polyshare` run a release: `Machine(home, **environ(RELEASES[2]))`."""
    folder = checkout(commit)
    return {"PYTHONPATH": os.pathsep.join(map(str, (folder / "shared", folder, STARTUP)))}


def _apply(patch: Patch, folder: Path) -> None:
    paths = list(folder.glob(f"shared/polyshare/{patch.file}"))
    matches = sum(path.read_text().count(patch.old) for path in paths)
    if matches != 1:
        raise RuntimeError(f"a patch must match once, but {patch.old!r} occurs {matches} times in {patch.file}")
    for path in paths:
        path.write_text(path.read_text().replace(patch.old, patch.new))


def _archive(commit: str) -> bytes:
    done = subprocess.run(["git", "-C", ROOT, "archive", commit], capture_output=True, timeout=120, check=False)
    if done.returncode:
        raise RuntimeError(
            f"the git history has no release {commit[:7]} ({done.stderr.decode().strip()}):"
            " use a full clone, or run git fetch --unshallow"
        )
    return done.stdout
