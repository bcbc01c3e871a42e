"""Download a model version from the MLflow registry that MLFLOW_REGISTRY_URI or MLFLOW_TRACKING_URI names."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from urllib.parse import quote

import mlflow
from mlflow import MlflowClient
from mlflow.exceptions import MlflowException

from polyshare.client.integrations.mlflow import metadata
from polyshare.errors import NotFound, Unavailable

SCHEME = "mlflow://"


def download(source: str, folder: Path) -> tuple[Path, dict[str, Any]]:
    """Download mlflow://NAME/VERSION. Returns its folder and its metadata."""
    name, _, version = source.removeprefix(SCHEME).rpartition("/")
    with mlflow_errors(source):
        registry = MlflowClient()
        found, model = registry.get_model_version(name, version), registry.get_registered_model(name)
        uri = f"models:/{name}/{version}"
        if re.search("[/?#@;]", name):  # such a URI would be split elsewhere
            uri = registry.get_model_version_download_uri(name, version)
        path = mlflow.artifacts.download_artifacts(uri, dst_path=str(folder))
    further = {
        "origin": version_page(found.name, found.version),
        "description": found.description,
        metadata.CREATED: found.creation_timestamp,
        metadata.RUN_LINK: found.run_link,
        metadata.MODEL: metadata.write_model(model.description, model.tags),
    }
    return Path(path), metadata.metadata_of(registry, found.run_id, found.tags, further)


def version_page(model: str, number: int) -> str:
    """The page of a model version."""
    return f"{registry_address()}/#/models/{quote(model, safe='')}/versions/{number}"


def registry_address() -> str:
    """The address of the MLflow registry, without credentials."""
    return re.sub("//[^/@]*@", "//", mlflow.get_registry_uri().partition("?")[0])


@contextmanager
def mlflow_errors(source: str) -> Iterator[None]:
    try:
        yield
    except MlflowException as error:
        kind = NotFound if error.error_code == "RESOURCE_DOES_NOT_EXIST" else Unavailable
        raise kind(f"{source}: {error.message}") from error
    except OSError as error:
        raise Unavailable(f"{source}: {error}") from error
