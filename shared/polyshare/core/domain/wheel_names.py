"""Checks the wheels of `pip download` by their file names, which state their Python and their platform."""

from __future__ import annotations

import platform
import sys
from collections.abc import Iterable
from contextlib import suppress
from functools import cache

from polyshare.errors import Invalid


def name_and_version(file: str) -> tuple[str, str]:
    """Raises Invalid unless the file is a wheel that jobs can install. They have the platform of this process."""
    from packaging.utils import parse_wheel_filename  # late: few requests have wheels

    try:
        name, version, _, tags = parse_wheel_filename(file)
    except ValueError as error:
        raise Invalid(f"{file[:200]} is not a wheel: {_advice()}") from error
    if _supported_tags().isdisjoint(tags):
        raise Invalid(f"{file[:200]} is for another Python or platform than this registry's jobs: {_advice()}")
    return name, str(version)


def versions(paths: Iterable[str]) -> dict[str, str]:
    """The versions of the wheels among these files, by package name."""
    from packaging.utils import parse_wheel_filename

    found = {}
    for path in paths:
        with suppress(ValueError):
            name, version, _, _ = parse_wheel_filename(path.rpartition("/")[2])
            found[str(name)] = str(version)
    return found


@cache
def _supported_tags() -> frozenset[object]:
    from packaging.tags import sys_tags

    return frozenset(sys_tags())


def _advice() -> str:
    python = f"{sys.version_info.major}.{sys.version_info.minor}"
    platforms = " ".join(f"--platform {name}_{platform.machine()}" for name in ("manylinux_2_28", "manylinux2014"))
    options = f"--only-binary=:all: --python-version {python} {platforms}"
    return f"fill an empty folder with pip download -r requirements.txt -d wheels {options}"
