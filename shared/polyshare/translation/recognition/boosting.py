"""XGBoost, LightGBM and CatBoost: their own files, and scikit-learn's files with their estimators."""

from __future__ import annotations

from pathlib import Path

from polyshare.translation.recognition import content, sklearn


def package(path: Path) -> str | None:
    """The package of a model file: "xgboost", "lightgbm", "catboost" or None."""
    head = content.head(path)
    if head[:4] == b"CBM1":
        return "catboost"
    if head[:4] == b"binf":  # the binary format of XGBoost before 3.1
        return "xgboost"
    if head[:13] == b"tree\nversion=":
        return "lightgbm"
    # XGBoost's JSON and UBJSON are one object with "learner" and "version".
    start = head[:64].lstrip()
    if start[:1] == b"{" and (b"learner" in start or (b"version" in start and b"learner" in head)):
        return "xgboost"
    return sklearn.booster(path)
