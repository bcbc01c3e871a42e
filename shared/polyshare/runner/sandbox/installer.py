"""Installing a `uv:` environment on this machine: wheels only, each checked against the hash in its lock."""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import platform
import shutil
import signal
import subprocess
import sys
import sysconfig
import threading
from collections import deque
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict
from pathlib import Path

from polyshare.core.advice.installing import install_extra
from polyshare.core.domain.wheel import Wheel
from polyshare.errors import Unavailable
from polyshare.runner.sandbox.definitions import LOCK
from polyshare.runner.sandbox.run import ignore_log

WHEELS = "wheels.json"  # written last: a folder that has it is complete
PACKAGES = ".packages"  # uv's cache. Environments link to its files; no other program does, so nothing changes them
_SITE_PACKAGES = "venv/lib/python*/site-packages"
_TIMEOUT = 1800  # seconds
_MIN_FREE_BYTES = 64 * 1024**2  # on a full disk CPython truncates bytecode silently


def install(source: Path, home: Path, progress: Callable[[str], None]) -> None:
    """Make `home` from the lock and the programs in `source`, unless another process has just done it."""
    with _exclusive(source):
        if not (home / WHEELS).is_file():
            _install(source, home, progress)


@contextlib.contextmanager
def _exclusive(folder: Path) -> Iterator[None]:
    """Wait until no other process is in this block for the same folder."""
    fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        fcntl.flock(fd, fcntl.LOCK_EX)
        yield
    finally:
        os.close(fd)


def _install(source: Path, home: Path, progress: Callable[[str], None]) -> None:
    building = home.with_name(f".building-{home.name}")
    shutil.rmtree(building, ignore_errors=True)  # of an installation that was killed
    try:
        shutil.copytree(source, building / "programs")
        base = os.path.realpath(sys.executable)
        _uv(["venv", "--quiet", "--python", base, "--no-project", str(building / "venv")])
        sync = ["pip", "sync", "--require-hashes", "--only-binary", ":all:", "--link-mode", "hardlink"]
        sync += ["--cache-dir", str(home.parent / PACKAGES)]
        python = building / "venv" / "bin" / "python"
        _uv([*sync, "--python", str(python), str(source / LOCK)], progress)
        write_bytecode(building)
        wheels = _wheels(_site_packages(building))
        (building / WHEELS).write_text(json.dumps(wheels))
        make_readable(building)
        if shutil.disk_usage(building).free < _MIN_FREE_BYTES:
            raise Unavailable(f"the disk of {home.parent} is full: free some space, then try again")
        os.sync()  # a complete folder is never checked again, not even after a power loss
        building.rename(home)
    except BaseException:
        shutil.rmtree(building, ignore_errors=True)
        raise


def write_bytecode(home: Path) -> None:
    """Compile the packages and programs of an environment in the cache, which jobs can't.

    The packages' tests are left out: they are half of the work and of the disk.
    """
    python, packages = home / "venv" / "bin" / "python", _site_packages(home)
    homes = [wheels.parent for wheels in home.parent.glob(f"[!.]*/{WHEELS}")]
    others = [other for one in homes for other in one.glob(_SITE_PACKAGES)]
    sources = [path.relative_to(packages) for path in packages.rglob("*.py")]
    missing = [
        os.fsencode(packages / source)
        for source in sources
        if "tests" not in source.parts[1:] and not _link_bytecode(source, packages, others)
    ]
    missing += [os.fsencode(program) for program in (home / "programs").rglob("*.py")]
    command = [str(python), "-I", "-m", "compileall", "-qq", "--invalidation-mode", "unchecked-hash", "-i", "-"]
    cores = len(os.sched_getaffinity(0))
    with ThreadPoolExecutor(cores) as pool:  # compileall's own workers take only folders
        shares = [b"\n".join(missing[first::cores]) for first in range(min(cores, len(missing)))]
        list(pool.map(lambda share: subprocess.run(command, input=share, check=False), shares))


def _site_packages(home: Path) -> Path:
    return next(home.glob(_SITE_PACKAGES))


def _link_bytecode(source: Path, packages: Path, others: list[Path]) -> bool:
    """Reuse the bytecode of another environment that links to the same file of uv's cache. False if none does."""
    for other in others:
        with contextlib.suppress(OSError):
            if os.path.samefile(other / source, packages / source):
                bytecode = source.parent / "__pycache__" / f"{source.stem}.{sys.implementation.cache_tag}.pyc"
                (packages / bytecode.parent).mkdir(exist_ok=True)
                os.link(other / bytecode, packages / bytecode)
                return True
    return False


def make_readable(folder: Path) -> None:
    """Let the sandbox's uid read everything in `folder`, whatever our umask is."""
    for base, _, files in os.walk(folder):
        os.chmod(base, 0o755)  # noqa: S103
        for name in files:
            path = os.path.join(base, name)
            if not os.path.islink(path):
                os.chmod(path, 0o755 if os.access(path, os.X_OK) else 0o644)


def find_uv() -> str | None:
    """The program uv of this Python, or else of the PATH."""
    uv = Path(sysconfig.get_path("scripts")) / "uv"
    return str(uv) if uv.exists() else shutil.which("uv")


def _uv(arguments: list[str], progress: Callable[[str], None] = ignore_log) -> None:
    """Run uv and report its progress: downloads of larger packages, and totals."""
    found = find_uv()
    if found is None:
        raise Unavailable(f"uv is not installed: {install_extra('embedded')}")
    environ = {"UV_SYSTEM_CERTS": "1", **os.environ}  # the machine's own certificate store, as pip does
    output: deque[str] = deque(maxlen=20)
    with subprocess.Popen(
        [found, *arguments], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, env=environ
    ) as process:
        assert process.stderr is not None
        timer = threading.Timer(_TIMEOUT, process.kill)
        timer.start()
        try:
            for line in process.stderr:
                output.append(line.strip())
                if not output[-1].startswith("+ "):  # one line per package
                    progress(output[-1])
        finally:
            timer.cancel()
    if process.returncode == -signal.SIGKILL:
        raise Unavailable(f"installing an environment took over {_TIMEOUT} s: is the package index slow?")
    if process.returncode:
        message = " ".join(output)[-600:]
        if "no wheels with a matching Python" in message or "no usable wheels" in message:
            version = ".".join(platform.python_version_tuple()[:2])
            raise Unavailable(
                f"a package of this environment has no wheel for Python {version}: install polyshare with another "
                f"Python version, such as 3.13. uv says: {message}"
            )
        raise Unavailable(f"installing an environment failed: {message}", retry_after=15)


def _wheels(packages: Path) -> list[dict[str, str]]:
    wheels = (asdict(Wheel.of(info, Wheel.own_rows(info))) for info in packages.glob("*.dist-info"))
    return sorted(wheels, key=lambda wheel: wheel["name"])
