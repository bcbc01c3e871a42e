"""Pinned environments: `uv:<name>` is a hash-locked Python environment, `oci:<image>` a container image by digest.

The module `sources` finds the files of `uv:` environments by digest, so that a job still runs in the environment that
its record names after an upgrade.
"""

from __future__ import annotations

import fcntl
import functools
import hashlib
import json
import os
import platform
import re
import sys
from collections.abc import Callable
from pathlib import Path

from polyshare.core.domain.wheel import Wheel
from polyshare.core.transport.destinations import Destinations
from polyshare.errors import Invalid, Unavailable
from polyshare.runner.sandbox import gpus, sources
from polyshare.runner.sandbox.definitions import LOCK, NAME, environment_folder, environment_names, pin_environment
from polyshare.runner.sandbox.installer import WHEELS, install
from polyshare.runner.sandbox.isolation import container, host
from polyshare.runner.sandbox.processor import cpu_level
from polyshare.runner.sandbox.run import ENVIRONMENT, PROGRAMS, Mount, Prepared, ignore_log

_IMAGE = re.compile(  # the grammar of distribution/reference, with host and name in lower case
    r"[a-z0-9][a-z0-9._-]*(:[0-9]{1,5}(?=/))?(/[a-z0-9][a-z0-9._-]*)*(:[A-Za-z0-9_][A-Za-z0-9_.-]{0,127})?"
    r"(@sha256:[0-9a-f]{64})?"
)
_PINNED = re.compile(r"(uv|oci):([^@]+)@sha256:([0-9a-f]{64})")


def resolve_environment(reference: str, registries: str | None = None) -> str:
    """Pin an environment by its digest: `uv:sklearn` → `uv:sklearn@sha256:…`, `oci:image:tag` → `oci:image@sha256:…`.

    Tags are resolved by this machine's container engine or, if `registries` is given, by their registry (image_tags).
    Raises Invalid on a malformed reference, NotFound if the environment does not exist, Unavailable if a tag can't be
    resolved now.
    """
    kind, colon, rest = reference.partition(":")
    if not colon or kind not in ("uv", "oci") or not rest or len(reference) > 500 or not reference.isprintable():
        raise Invalid(f"{reference[:200]!r} is not an environment: write uv:<name> (such as uv:sklearn) or oci:<image>")
    if kind == "uv":
        return pin_environment(reference)
    if not _IMAGE.fullmatch(rest):  # neither an option of the engine nor a file of this machine
        raise Invalid(f"{reference[:200]!r} does not name an image: write oci:registry/name:tag or …@sha256:<digest>")
    if _PINNED.fullmatch(reference):
        return reference
    if registries is None:
        digest = container.resolve(rest)
    else:
        from polyshare.runner.sandbox import image_tags  # late: it loads an HTTP client

        digest = image_tags.resolve(rest, registries.split(","))
    name, slash, last = rest.rpartition("/")
    return f"oci:{name}{slash}{last.partition(':')[0]}@{digest}"


def check_pull(reference: str, registries: str, permitted: Destinations) -> None:
    """Raises Invalid if this machine's engine would pull a user's image from an unlisted registry in our network."""
    image = reference.removeprefix("oci:")
    if image == reference or not _IMAGE.fullmatch(image):
        return
    from polyshare.runner.sandbox import image_tags

    try:
        image_tags.check_host(image, registries.split(","), permitted)
    except Invalid:
        if not container.has(image):  # podman names the images that it builds localhost/…
            raise


def digest_of(reference: str) -> bytes:
    """The 32 bytes of a pinned environment's digest; raises Invalid if it isn't pinned."""
    return bytes.fromhex(_parts(reference)[2])


def versions(reference: str) -> dict[str, str]:
    """The packages of a `uv:` environment for this Python and machine. Raises NotFound for one of another release."""
    from packaging.markers import Marker

    lock = (environment_folder(_parts(resolve_environment(reference))[1]) / LOCK).read_text("utf-8")
    pins = re.findall(r"^([\w.-]+)==(\S+)(?: ; ([^\\\n]+))?", lock, re.MULTILINE)
    return {name: version for name, version, marker in pins if not marker or Marker(marker.strip()).evaluate()}


def omitted(reference: str) -> list[str]:
    """Returns the dependencies that a `uv:` environment leaves out on purpose, although its packages require them."""
    file = environment_folder(_parts(resolve_environment(reference))[1]) / "overrides.txt"
    return re.findall(r"^([\w.-]+) ;", file.read_text("utf-8"), re.MULTILINE) if file.is_file() else []


def copy_files(name: str, target: Path) -> None:
    """Write the lock and the programs of `uv:<name>`, exactly the files that its digest covers, to a folder."""
    sources.write(sources.read_definition(environment_folder(name)), target)


def prepare_environment(reference: str, cache: Path, progress: Callable[[str], None] = ignore_log) -> Prepared:
    """Make a pinned environment ready on this machine; it can't be removed before this process ends.

    Only wheels with the hashes of the lock are installed, so no package's code runs during installation. Raises
    Unavailable if its files, packages or image can't be fetched now.
    """
    kind, name, _ = _parts(reference)
    if kind == "oci":
        return container.prepare(reference, progress)
    home = home_of(reference, cache)
    if not is_installed(reference, cache):
        source = _source(cache, reference)
        progress(f"installing {name}")
        install(source, home, progress)
    try:
        _lock_installed(home)
        wheels = tuple(Wheel(**item) for item in json.loads((home / WHEELS).read_bytes()))
    except FileNotFoundError as error:
        raise Unavailable(f"{reference} was removed just now: it will be installed again", retry_after=1) from error
    installed = home / "programs"
    mounts = (*host.python_mounts(), Mount(home / "venv", ENVIRONMENT), Mount(installed, PROGRAMS))
    return Prepared(reference, mounts, programs=installed, wheels=wheels)


def is_installed(reference: str, cache: Path) -> bool:
    """Whether a pinned `uv:` environment is ready for this Python."""
    return (home_of(reference, cache) / WHEELS).is_file()


def keep_sources(cache: Path) -> None:
    """Keep the files of this release's environments in the cache, where later releases find them."""
    for name in environment_names():
        reference = pin_environment(f"uv:{name}")
        if not sources.definition_folder(cache, reference).exists():  # each use checks an existing one
            sources.find_definition(cache, reference)


def visible_cores() -> int:
    """The number of cores that this process may use."""
    return len(os.sched_getaffinity(0))


def machine_class(threads: int, cores: int | None = None, *, with_gpus: bool = False) -> dict[str, str]:
    """Returns this machine's *class*: its properties that can change a result. Results are comparable within a class.

    `cores` is the number of cores that a run sees. Libraries size their thread pools by it, so the class includes it if
    it differs from the number of threads.
    """
    threads = min(threads, visible_cores())
    models = gpus.models() if with_gpus else None
    accelerator, driver = models or ("none", "none")
    found = {
        "architecture": platform.machine(),
        "cpu": cpu_level(),
        "threads": str(threads),
        "accelerator": accelerator,
        "driver": driver,
        "python": platform.python_version(),
        "libc": "-".join(platform.libc_ver()),
    }
    if cores not in (None, threads):
        found["cores"] = str(cores)
    return found


def home_of(reference: str, cache: Path) -> Path:
    """The folder in which a pinned `uv:` environment is installed for this Python."""
    _, name, digest = _parts(reference)
    return cache / f"{name}-{digest[:32]}-{_python_tag()}"


def _parts(reference: str) -> tuple[str, str, str]:
    """Kind, name and digest of a pinned environment. The name is checked: it becomes part of a path or a command."""
    pinned = _PINNED.fullmatch(reference)
    valid_name = NAME if reference.startswith("uv:") else _IMAGE
    if pinned is None or not valid_name.fullmatch(pinned[2]):
        raise Invalid(f"{reference[:200]!r} is not pinned by its digest: resolve it first")
    return pinned[1], pinned[2], pinned[3]


def _source(cache: Path, reference: str) -> Path:
    """The folder with an environment's unchanged lock and programs."""
    if folder := sources.find_definition(cache, reference):
        return folder
    raise Unavailable(
        f"{reference} is of another release, and its files are not on this machine: run `polyshare env install "
        f"{_parts(reference)[1]}` of that release here, or copy {sources.definition_folder(cache, reference)} "
        "from a machine that has it. The table in docs/upgrade.md lists the commit of each release"
    )


@functools.cache
def _lock_installed(home: Path) -> int:
    """Keep an installed environment from being removed until this process ends."""
    fd = os.open(home, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    fcntl.flock(fd, fcntl.LOCK_SH)
    return fd


def _python_tag() -> str:
    return f"{sys.implementation.cache_tag}-{hashlib.sha256(os.path.realpath(sys.executable).encode()).hexdigest()[:8]}"
