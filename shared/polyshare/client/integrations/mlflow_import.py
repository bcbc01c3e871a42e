"""Import models from an MLflow registry: the one that MLFLOW_REGISTRY_URI or MLFLOW_TRACKING_URI names."""

from __future__ import annotations

import logging
import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any
from urllib.parse import quote

import mlflow
from mlflow import MlflowClient
from mlflow.exceptions import MlflowException

from polyshare.api import Registered
from polyshare.client import Client
from polyshare.domain.metadata import check_fields
from polyshare.domain.metrics import as_field
from polyshare.domain.values import read_metadata
from polyshare.errors import Invalid, NotFound, Unavailable

SCHEME = "mlflow://"
_MOST_FIELDS = 200
_log = logging.getLogger(__name__)


def import_versions(client: Client, source: str, name: str | None = None, **options: Any) -> Iterator[Registered]:
    """Import mlflow://NAME/VERSION, all versions of mlflow://NAME, or all models for mlflow://, with their aliases.

    Versions that were imported before are skipped, so the same call continues after an interruption. `options` are
    those of `Client.import_model`.
    """
    model, _, version = source.removeprefix(SCHEME).partition("/")
    with _errors(source):
        found = mlflow.search_model_versions(filter_string=f'name="{model}"' if model else None)
    found = [one for one in found if version in ("", str(one.version))]
    if not found:
        raise NotFound(f"{_registry()} has no {source}")
    for one in sorted(found, key=lambda one: (one.name, int(one.version))):
        own = name or re.sub("[^a-z0-9._-]+", "-", one.name.lower()).strip("._-")
        owner, _, short = own.rpartition("/")
        owner = owner or options.get("organisation") or client.profile.organisation or ""
        known = client.list(organisation=owner, name=short, where=[f"origin={_origin(one)[:200]}"]).assets
        registered = None if known else client.import_model(f"{SCHEME}{one.name}/{one.version}", name=own, **options)
        for alias in MlflowClient().get_model_version(one.name, one.version).aliases:
            client.set_alias(registered.id if registered else known[0].id, alias.lower())
        if registered:
            yield registered


def download(source: str, folder: Path) -> tuple[Path, dict[str, Any]]:
    """Download mlflow://NAME/VERSION. Returns its folder and its metadata."""
    name, _, version = source.removeprefix(SCHEME).partition("/")
    with _errors(source):
        found = MlflowClient().get_model_version(name, version)
        path = mlflow.artifacts.download_artifacts(f"models:/{name}/{version}", dst_path=str(folder))
    return Path(path), {**metadata_of(found.run_id, found.tags, found.description), "origin": _origin(found)}


def metadata_of(run_id: str | None, tags: Mapping[str, str], description: str | None) -> dict[str, Any]:
    """The metadata of a model version: its description and tags, and the metrics, parameters and tags of its run."""
    found: dict[str, Any] = {"description": description, "mlflow_run": run_id}
    if run_id:
        with suppress(MlflowException):  # the run may be deleted
            run = MlflowClient().get_run(run_id).data
            found |= {f"metric_{name}": as_field(value) for name, value in run.metrics.items()}
            found |= {f"parameter_{name}": _number(value) for name, value in run.params.items()}
            tags = {**run.tags, **tags}
    found |= {f"tag_{name}": value for name, value in tags.items() if not name.startswith("mlflow.")}
    found = {name: value for name, value in found.items() if value not in (None, "")}
    fields: dict[str, Any] = {}
    for name, value in list(found.items())[:_MOST_FIELDS]:
        with suppress(Invalid):
            fields |= check_fields({name: value})
    if left := [name for name in found if name not in fields]:
        _log.warning("left out, because they are too many or too long: %s", ", ".join(left))
    return fields


def _number(text: str) -> object:
    """MLflow stores parameters as text."""
    value = read_metadata(text)
    return value if isinstance(value, int | float) else text


def _origin(version: Any) -> str:
    """The page of a model version."""
    return f"{_registry()}/#/models/{quote(version.name, safe='')}/versions/{version.version}"


def _registry() -> str:
    """The address of the MLflow registry, without credentials."""
    return re.sub("//[^/@]*@", "//", mlflow.get_registry_uri().partition("?")[0])


@contextmanager
def _errors(source: str) -> Iterator[None]:
    try:
        yield
    except MlflowException as error:
        kind = NotFound if error.error_code == "RESOURCE_DOES_NOT_EXIST" else Unavailable
        raise kind(f"{source}: {error.message}") from error
