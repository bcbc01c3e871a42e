"""Creates the `Client` that the MLflow plugins use, and converts its errors to MLflow's."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from mlflow.exceptions import MlflowException, get_error_code
from mlflow.protos.databricks_pb2 import INVALID_STATE, RESOURCE_DOES_NOT_EXIST

from polyshare.client import Client
from polyshare.errors import PolyshareError

_CODES = {404: RESOURCE_DOES_NOT_EXIST, 409: INVALID_STATE}  # by HTTP status, where get_error_code has others


@contextmanager
def connect() -> Iterator[Client]:
    """A client with the saved profile, whose errors are MLflow's. It caches files, but never what a reference means."""
    try:
        with Client(cache=True) as client:
            yield client
    except PolyshareError as error:
        raise MlflowException(error.message, _CODES.get(error.status) or get_error_code(error.status)) from error
