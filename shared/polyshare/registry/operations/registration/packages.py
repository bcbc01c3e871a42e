"""The checks of a job's own packages at its registration. The functions never open a wheel, or ask an index."""

from __future__ import annotations

from collections.abc import Iterable

from polyshare.core.domain import wheel_names as wheels
from polyshare.errors import Invalid


def check_packages(paths: Iterable[str]) -> None:
    """Raises Invalid unless a job can install the wheels among these files. The job itself checks a client's lock."""
    from polyshare.runner.jobs import LOCK  # late: that module would slow the function's start

    listed = list(paths)
    if LOCK in listed:
        return
    files: dict[str, str] = {}
    for path in listed:
        if not path.endswith(".whl"):
            continue
        name, _ = wheels.name_and_version(path.rpartition("/")[2])
        if files.setdefault(name, path) != path:
            raise Invalid(f"{files[name]} and {path} are the same package: download the wheels to an empty folder")
