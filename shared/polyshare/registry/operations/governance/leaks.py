"""Finds the values from the rows of its training data that a model's files contain. Each result is a *finding*.

A training records its findings in its result. If it was not searched, they are inferred from its files.
"""

from __future__ import annotations

from collections.abc import Sequence

from polyshare.core.domain import row_values
from polyshare.core.domain.assets import Kind
from polyshare.core.domain.row_values import Reveal, RowValueFinding
from polyshare.core.domain.saved import (
    was_searched_for_row_values,
    was_searched_for_tables,
)
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.files import file_rows
from polyshare.registry.context import Ports
from polyshare.registry.earlier.row_values import field_of, inferred_findings
from polyshare.registry.operations.governance.following import translations_of
from polyshare.registry.operations.originals import trained_original
from polyshare.registry.operations.readers import recorded_row_values, row_values_of_import
from polyshare.registry.operations.uploads.source_copies import source_copies
from polyshare.registry.operations.uploads.stored_files import StoredFiles, stored_paths


def row_values_of(ports: Ports, model: Asset) -> list[RowValueFinding]:
    """The findings about a model, which hold for its translations and copies too. Other assets have none.

    This can read the store, so it must hold no lock.
    """
    if model.kind != Kind.IMPORTED_MODEL:
        return _of_training(ports, model)
    with ports.catalogue.reading() as connection:
        original = trained_original(connection, model)
        own = row_values_of_import(connection, model)
    return list(dict.fromkeys([*_of_training(ports, original), *own]))


def models_with_rows(ports: Ports, models: Sequence[Asset]) -> list[Asset]:
    """The models that are known to contain whole rows of their data. The caller must hold no lock."""
    return [model for model in models if Reveal.ROWS in row_values.kinds_of(row_values_of(ports, model))]


def _of_training(ports: Ports, model: Asset) -> list[RowValueFinding]:
    if model.training_request is None:
        return []
    findings = recorded_row_values(model)
    if model.source_copies is None:  # they were not compared at its registration
        with ports.catalogue.reading() as connection:
            source = StoredFiles.of_rows(file_rows(connection, model.id, ["source"]))
        findings += row_values.in_source(source_copies(ports, model.id, source))
    if not was_searched_for_row_values(model.run) and not field_of(model, row_values.FIELD):
        with ports.catalogue.reading() as connection:
            translations = translations_of(connection, model.id)
        findings += inferred_findings(ports, model, translations)
    if not was_searched_for_tables(model.run):
        findings += row_values.in_unsearched_tables(stored_paths(ports, model.id))
    return findings
