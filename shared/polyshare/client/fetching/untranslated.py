"""Says why an asset has no ONNX translation, and gives the next step that works in its state."""

from __future__ import annotations

from polyshare.core.api import AssetDocument
from polyshare.core.domain.assets import Kind, State


def why_untranslated(document: AssetDocument, ref: str) -> str:
    """The message for an asset without a translation. `ref` is the asset's name as the user wrote it."""
    if document.kind == Kind.DATASET.label:
        return f"{ref} is a dataset, not a model"
    if document.state == State.FAILED:
        return f"{ref} failed, so it has no ONNX translation ({document.reason}). For more, run polyshare status {ref}"
    if document.revoked is not None:
        return f"{ref} has no ONNX translation, and was revoked ({document.revoked.reason}): use another version"
    return f"{ref} has no ONNX translation yet: run polyshare translate {ref} --wait"
