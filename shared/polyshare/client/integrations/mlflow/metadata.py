"""Converts MLflow's descriptions, tags, parameters and metrics to an asset's metadata fields, and back."""

from __future__ import annotations

import json
import logging
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from mlflow.exceptions import MlflowException

from polyshare.core.api import AssetDocument
from polyshare.core.domain.metadata import Metadata, check_fields
from polyshare.core.domain.metrics import as_field
from polyshare.core.domain.values import read_metadata
from polyshare.errors import Invalid

RUN, RUN_LINK = "mlflow_run", "mlflow_run_link"
NAME = "mlflow_name"  # of the model, if it is no valid name here
MODEL = "mlflow_model"  # the description and the tags of the registered model, as JSON
CREATED = "mlflow_created"  # of an imported version, in milliseconds; it identifies the version if the address changes
DELETED = "mlflow_deleted"  # marks the placeholder for the number of a deleted version
IS_PROMPT = "mlflow.prompt.is_prompt"  # MLflow's tag for a registered model that is a prompt
_TAG = "tag_"
_MOST_FIELDS = 200
_log = logging.getLogger(__name__)


def metadata_of(
    tracking: Any, run_id: str | None, tags: Mapping[str, str], further: Mapping[str, Any]
) -> dict[str, Any]:
    """The metadata of a model version: its tags, and the metrics, parameters and tags of its run."""
    found = {name: value for name, value in {**further, RUN: run_id}.items() if value}
    found |= {_TAG + name: value for name, value in tags.items()}
    if run_id:
        with suppress(MlflowException):  # the run may be deleted
            run = tracking.get_run(run_id).data
            found |= {f"metric_{name}": as_field(value) for name, value in run.metrics.items()}
            found |= {f"parameter_{name}": _number(value) for name, value in run.params.items()}
            for name, value in run.tags.items():
                if not name.startswith("mlflow."):
                    found.setdefault(_TAG + name, value)
    fields: dict[str, Any] = {}
    for name, value in list(found.items())[:_MOST_FIELDS]:
        with suppress(Invalid):
            fields |= check_fields({name: value})
    if left := [name for name in found if name not in fields]:
        _log.warning("left out, because they are too many or too long: %s", ", ".join(left))
    return fields


def fields_of(document: AssetDocument) -> dict[str, Any]:
    """The metadata of an asset and of its result."""
    fields = Metadata.from_json(document.metadata).values()
    return fields | Metadata.from_json(document.result.metadata).values() if document.result else fields


def tags_of(fields: Mapping[str, Any]) -> dict[str, str]:
    """MLflow's tags for a version: all its fields, and each field `tag_NAME` also under its original NAME."""
    written = {name.removeprefix(_TAG): value for name, value in fields.items() if name.startswith(_TAG)}
    return {name: str(value) for name, value in {**fields, **written}.items()}


def copied(fields: Mapping[str, Any]) -> dict[str, Any]:
    """The fields that a copy of a version keeps."""
    return {
        name: value
        for name, value in fields.items()
        if name in ("description", "licence", RUN, RUN_LINK) or name.startswith((_TAG, "metric_", "parameter_"))
    }


def write_model(description: str | None, tags: Mapping[str, str]) -> str | None:
    """The value of the field MODEL."""
    return json.dumps({"description": description, "tags": tags}, ensure_ascii=False) if description or tags else None


def read_model(value: object) -> tuple[str | None, dict[str, str]]:
    """The description and the tags in the field MODEL."""
    with suppress(ValueError, TypeError, KeyError, AttributeError):  # anyone can register such a field
        about = json.loads(str(value))
        return about["description"], {name: str(text) for name, text in about["tags"].items()}
    return None, {}


def _number(text: str) -> object:
    """The number in a parameter's text, or else the text itself. MLflow stores all parameters as text."""
    value = read_metadata(text)
    return value if isinstance(value, int | float) else text
