"""Extends `polyshare model import`, so that a path that starts with mlflow:// imports from an MLflow registry."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from polyshare.cli.extension import Plain
from polyshare.cli.options import pairs
from polyshare.cli.output import Output, echo, with_json
from polyshare.core.domain.assets import reference_of


@click.command()
@with_json
def import_from_mlflow(
    out: Output, plain: Plain, path: Path | str, metadata: tuple[str, ...], all_formats: bool, **options: Any
) -> int | None:
    """mlflow://NAME imports all versions of a model from the MLflow registry that MLFLOW_TRACKING_URI names;
    mlflow:// imports all models.
    """
    if not str(path).startswith("mlflow://"):
        return plain()
    fields = pairs(metadata, "--meta")
    versions = []
    with out.client() as client:
        from polyshare.client.integrations import import_versions  # late: MLflow is optional

        for registered in import_versions(client, str(path), metadata=fields, progress=out.progress, **options):
            versions.append(registered)
            out.note(f"registered {reference_of(registered)}")
    out.answer(versions, lambda: echo(f"{len(versions)} versions imported"))
    return None
