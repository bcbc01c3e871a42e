"""Adds the fields that changes in the journal lacked before format 10. It derives them from the changes' texts."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any


def completed_change(document: Mapping[str, Any]) -> Mapping[str, Any]:
    """A stored change, with all fields that its kind has today."""
    if document["change"] == "result" and "is_cancelled" not in document:
        return {**document, "is_cancelled": reads_as_cancelled(document.get("reason"))}
    if document["change"] == "alias" and "by_rule" not in document:
        return {**document, "by_rule": str(document.get("by")).endswith(" (retraining rule)")}
    return document


def reads_as_cancelled(reason: object) -> bool:
    return str(reason).startswith("cancelled by ")
