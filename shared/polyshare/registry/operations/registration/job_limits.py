"""Computes a job's limits from the request, the operator's settings and the inputs' size. See `runner.jobs.sizing`."""

from __future__ import annotations

from collections.abc import Collection
from functools import cache
from typing import Any

import sqlalchemy as sa

from polyshare.core.api import Evaluate, RegisterModel, Translate
from polyshare.core.domain.assets import Action, Kind
from polyshare.core.domain.limits import size_limit, time_limit
from polyshare.errors import Invalid
from polyshare.registry.catalogue.statements import in_list, one_of
from polyshare.registry.catalogue.tables import assets, files, parents
from polyshare.registry.settings import Settings
from polyshare.runner.jobs import LIMIT_OPTIONS, estimate_limits

_JOBS = {
    RegisterModel: (Action.TRAIN, "a training"),
    Translate: (Action.TRANSLATE, "a translation"),
    Evaluate: (Action.EVALUATE, "an evaluation"),
}
_UNCOMPRESSED = ("csv", "tsv", "txt", "json", "jsonl", "ndjson", "npy")
_EXPANSION = 10  # assumed for a dataset's other files: gzip, zip, Parquet, xlsx, images, and packs of them


def requested(
    connection: sa.Connection, settings: Settings, body: RegisterModel | Translate | Evaluate, inputs: Collection[str]
) -> dict[str, float]:
    """The limits in a job's request: the caller's, else the operator's. Raises Invalid above the operator's maxima."""
    action, job = _JOBS[type(body)]
    allowed = maxima(settings, action)
    seconds = settings.job_seconds or _estimate(connection, inputs)["wall_seconds"]
    limits: dict[str, float] = {"wall_seconds": min(seconds, allowed.get("wall_seconds", seconds))}
    if isinstance(body, RegisterModel):
        limits |= settings.job_limits
    limits |= chosen(body)
    for name, value in limits.items():
        if value > allowed.get(name, value):
            raise Invalid(
                f"{job} can have at most {allowed[name]} "
                f"{name.replace('_', ' ')} here, not {value}: "
                f"lower {LIMIT_OPTIONS.get(name, 'POLYSHARE_JOB_LIMITS')}"
                f', or ask the operator to raise "{name}" in POLYSHARE_JOB_MAXIMA'
            )
    return limits


def chosen(body: RegisterModel | Translate | Evaluate) -> dict[str, float]:
    """The limits that the caller has set. Raises Invalid."""
    wanted = {"wall_seconds": time_limit(body.seconds), "memory_bytes": size_limit("memory", body.memory)}
    if not isinstance(body, Evaluate):
        wanted["disk_bytes"] = size_limit("disk", body.disk)
    if isinstance(body, RegisterModel):
        wanted |= {"cpus": body.cpus, "gpus": body.gpus}
    return {name: value for name, value in wanted.items() if value is not None}


def maxima(settings: Settings, action: Action) -> dict[str, int]:
    """The operator's maxima. A translation always gets the smallest defaults, which its converters need."""
    least = estimate_limits(0) if action is Action.TRANSLATE else {}
    if least and settings.job_seconds:
        least["wall_seconds"] = settings.job_seconds
    return {name: max(int(most), least.get(name, 0)) for name, most in settings.job_maxima.items() if most is not None}


def estimates(connection: sa.Connection, asset: str) -> dict[str, int]:
    """The limits that suit the inputs of an asset's job."""
    return _estimate(connection, connection.scalars(sa.select(parents.c.parent).where(parents.c.asset == asset)).all())


def _estimate(connection: sa.Connection, inputs: Collection[str]) -> dict[str, int]:
    return estimate_limits(int(connection.scalar(_expanded_size(), {"inputs": inputs}) or 0))


@cache
def _expanded_size() -> sa.Select[Any]:
    suffixes = (sa.func.lower(files.c.path).endswith(f".{suffix}") for suffix in _UNCOMPRESSED)
    size = sa.case((sa.or_(assets.c.kind != Kind.DATASET, *suffixes), files.c.size), else_=files.c.size * _EXPANSION)
    query = sa.select(sa.func.sum(size)).join_from(files, assets, files.c.asset == assets.c.id)
    return query.where(in_list(files.c.asset, "inputs"), one_of(files.c.part, ("content", "result")))
