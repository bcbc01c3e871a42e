"""Computes the keys under which CatBoost keeps its statistics of categories.

A model has no names of categories, only their hashes. The key of a combination of values is a chain of the step
key ← M · (key + M · value), modulo 2⁶⁴. This is a sum with one term for each value, so a graph can look the terms up.
"""

from __future__ import annotations

import json
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import catboost
import numpy as np

MODULUS = 2**58  # we keep only these bits of a key, so that a sum of terms can't overflow an int64
UNKNOWN = 2**32 + 1  # stands for an unknown category: no hash is so large

_MULTIPLIER = 0x4906BA494954CB65
_MAX_SUMS = 20_000_000  # that `are_sums` holds in memory


def exported(model: catboost.CatBoost, pool: catboost.Pool | None = None) -> dict[str, Any]:
    """A model as CatBoost's JSON. It includes the hashes of the categories in the `pool`."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "model.json")
        model.save_model(str(path), format="json", pool=pool)
        return dict(json.loads(path.read_text("utf-8")))


def of_names(names: Sequence[str]) -> dict[str, int]:
    """The signed hash of each name. CatBoost reveals hashes only in the export of a model, so this trains one."""
    model = catboost.CatBoostRegressor(1, cat_features=[0], verbose=0, allow_writing_files=False, thread_count=1)
    model.fit([["a"], ["b"]], [0, 1])
    found: dict[str, int] = {}
    while left := [[name] for name in names if name not in found]:  # an export has only one name for each hash
        listed = exported(model, catboost.Pool(left, cat_features=[0]))["features_info"]["cat_features_hash"]
        hashes = {one["value"]: int(np.uint32(one["hash"]).astype(np.int32)) for one in listed}
        if hashes.keys() <= found.keys():
            raise ValueError("CatBoost does not export the hashes of some categories")
        found |= hashes
    return found


def terms(choices: Sequence[Sequence[int]]) -> list[np.ndarray]:
    """For each element of a combination, the term that each of its possible values adds to the key."""
    found = []
    for position, values in enumerate(choices):
        factor = pow(_MULTIPLIER, len(choices) - position + 1, MODULUS)
        found.append(np.array([value * factor % MODULUS for value in values], dtype=np.int64))
    return found


def are_sums(keys: np.ndarray, choices: Sequence[np.ndarray]) -> bool | None:
    """Whether each key is a sum of one term from each choice; None if there are too many sums to try.

    The search meets in the middle: it adds the terms of some choices, and subtracts the others from the keys.
    """
    sums = np.zeros(1, dtype=np.int64)
    rests = keys
    for choice in sorted(choices, key=len, reverse=True):
        if min(sums.size, rests.size) * len(choice) > _MAX_SUMS:
            return None
        if sums.size <= rests.size:
            sums = np.add.outer(sums, choice) % MODULUS
        else:
            rests = np.subtract.outer(rests, choice) % MODULUS
    return bool(np.isin(rests, sums).reshape(len(keys), -1).any(axis=1).all())
