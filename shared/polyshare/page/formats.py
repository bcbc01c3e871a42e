"""Dates, metrics and names of assets, as the pages write them."""

from __future__ import annotations

import time
from collections.abc import Iterable
from typing import Any

from polyshare.core.domain.assets import Reference

_HEADLINES = ("accuracy", "f1", "r2", "rmse", "auc", "roc_auc", "mae", "balanced_accuracy", "loss")


def date(at: float | None) -> str:
    return "" if at is None else time.strftime("%Y-%m-%d %H:%M", time.gmtime(at))


def headlines(names: Iterable[str]) -> list[str]:
    """Sort the names of metrics for display: the usual scores come first, and the scores of the training rows last.

    Baselines, previous values and counts of rows are left out.
    """

    def rank(name: str) -> tuple[bool, int, str]:
        bare = name.removeprefix("validation_").removeprefix("test_")
        return name.startswith("train_"), _HEADLINES.index(bare) if bare in _HEADLINES else len(_HEADLINES), name

    return sorted((name for name in names if not name.endswith(("_rows", "_baseline", "_previous"))), key=rank)


def label(asset: Any, family: Iterable[Any] = ()) -> str:
    """Return an asset's name for display.

    A translation has no name, so it is named after its model, which is looked up among the related assets in `family`.
    """
    if asset.name:
        return str(Reference(organisation=asset.organisation, name=asset.name, version=asset.version))
    if asset.kind != "translation":
        return f"{asset.kind.replace('_', ' ')} {asset.id[-8:]}"
    known = {one.address: one for one in family}
    own = known.get(getattr(asset, "address", None), asset)
    model = next((known.get(address) for address in getattr(own, "parents", ())), None)
    named = label(model) if model and model.id else getattr(asset, "translation_of", None)
    return f"ONNX of {named}" if named else f"ONNX translation {asset.id[-8:]}"
