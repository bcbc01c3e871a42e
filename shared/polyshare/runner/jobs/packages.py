"""Lists the packages of a job, and warns of requirements that are not installed.

A job's own packages are a dataset of wheels in its input folder PACKAGES. polyshare's client adds a lock file to them.
Wheels that were collected with pip have none.
"""

from __future__ import annotations

import hashlib
import platform
import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import msgspec

from polyshare.core.api import Environment
from polyshare.core.domain import decoding, requirements
from polyshare.core.domain import wheel_names as wheels
from polyshare.core.domain.channels import PACKAGES
from polyshare.core.domain.wheel import Wheel
from polyshare.errors import Invalid, NotFound
from polyshare.runner.jobs import outputs
from polyshare.runner.jobs.folders import JobFolders
from polyshare.runner.jobs.launcher.install import LOCK
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.run import Prepared
from polyshare.toolkit.model_files import content

_BY_NAME = re.compile(r"\w[^/@]*")  # a wheel doesn't show whether it came from a required URL, path or file


def describe_here(image: str) -> Environment:
    """The facts to resolve requirements for jobs on a machine like this one. Raises Invalid or NotFound."""
    if not image.startswith("uv:"):
        raise Invalid("only uv: environments take packages: set image to one, such as uv:sklearn")
    glibc = int((platform.libc_ver()[1] or "2.28").split(".")[1])
    known = max((minor for minor in (28, *range(31, 41)) if minor <= glibc), default=17)  # versions that uv knows
    target = f"{platform.machine()}-manylinux_2_{known}"
    return Environment(platform.python_version(), target, environment.versions(image), environment.omitted(image))


def installed(prepared: Prepared, layout: JobFolders) -> tuple[Wheel, ...]:
    """The wheels of a run: those in the lock of the job's packages, and the environment's others. Raises Invalid."""
    data = content.head(layout.channel(PACKAGES) / LOCK, 1024**2) if layout.has_lock else None
    try:
        own = (
            _unlocked(layout.channel(PACKAGES), prepared)
            if data is None
            else decoding.decode(data, requirements.Lock).wheels
        )
    except (msgspec.MsgspecError, UnicodeError) as error:
        raise Invalid(f"{LOCK} of the packages can't be read: {error}") from error
    by_name = {wheel.name: wheel for wheel in (*prepared.wheels, *own)}
    return tuple(by_name[name] for name in sorted(by_name))


def _unlocked(folder: Path, prepared: Prepared) -> tuple[Wheel, ...]:
    """Lists wheels that have no lock. Only the sandbox opens them, so each gets the hash of its whole file."""
    if prepared.image:  # an oci: image installs nothing
        return ()
    found = []
    for path in sorted(folder.rglob("*.whl")):
        name, version = wheels.name_and_version(path.name)
        with path.open("rb") as file:
            found.append(Wheel(name, version, hashlib.file_digest(file, "sha256").hexdigest()))
    return tuple(found)


def not_installed(code: Path, reference: str) -> list[str]:
    """For a job without packages: a warning if its source requires more than its environment is known to have."""
    data = outputs.read_small(code, requirements.FILE, 1024**2)
    if data is None:
        return []
    try:
        lines = requirements.read(code / requirements.FILE, inside=code).lines
    except Invalid:
        lines = requirements.lines_of(data)
    return unmet_warnings(lines, reference, "was not")


def unmet_warnings(lines: Sequence[str], reference: str, verb: str, added: Mapping[str, str] = {}) -> list[str]:
    """A warning if an environment is not known to meet these requirements. `verb` is "was not" or "won't be".

    `added` has the versions of the job's own wheels.
    """
    if reference.startswith("oci:"):
        return [f"{requirements.FILE} {verb} installed: an oci: image must contain its packages"]
    versions = {}
    with suppress(NotFound):
        versions = environment.versions(reference)
    if added:
        versions = {**versions, **added}
        lines = [line for line in lines if _BY_NAME.fullmatch(line)]
    unmet = requirements.without_passwords(", ".join(line for line in lines if not _is_met(line, versions)))
    advice = (
        "to install it, use polyshare model add --requirements FILE, or send its wheels (docs/http.md#add-packages)"
    )
    return [f"{requirements.FILE} {verb} installed ({unmet[:300]}): {advice}"] if unmet else []


def _is_met(line: str, versions: Mapping[str, str]) -> bool:
    # Late, because only a training with uninstalled requirements needs this library.
    from packaging.requirements import Requirement
    from packaging.utils import canonicalize_name

    try:
        wanted = Requirement(line.partition(" --hash")[0].strip())
        if wanted.marker and not wanted.marker.evaluate():
            return True
    except (ValueError, KeyError):
        return line.startswith("-") and not re.match("-r|--requirement|-e|--editable", line)
    name = canonicalize_name(wanted.name)
    version = versions.get(name) or versions.get(f"{name}-cpu")
    return version is not None and not wanted.url and version in wanted.specifier
