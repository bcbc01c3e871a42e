"""Reads CatBoost's counters (CTRs): statistics of the target for each category, or each combination of values."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

import numpy as np

from polyshare.toolkit.programs.translators.boosting.catboost_hashes import MODULUS
from polyshare.toolkit.programs.translators.common.harness import Unsupported

_EMPTY_BUCKET = 2**64 - 1  # the export lists it among the keys


@dataclass(frozen=True)
class Counts:
    """The counts from training. Their first row is for an unknown key, and a row for each of the `keys` follows."""

    keys: np.ndarray
    rows: np.ndarray
    denominator: int  # of frequencies

    @classmethod
    def of(cls, exported: dict[str, Any]) -> Counts:
        """Read an entry of `ctr_data` in CatBoost's JSON."""
        stride = exported["hash_stride"]
        entries = np.array(exported["hash_map"], dtype=object).reshape(-1, stride)
        by_key = {int(key) % MODULUS: row for key, *row in entries if int(key) != _EMPTY_BUCKET}
        keys = sorted(by_key)
        rows = np.array([[0] * (stride - 1), *(by_key[key] for key in keys)], dtype=float)
        return cls(np.array(keys, dtype=np.int64), rows, exported["counter_denominator"])

    def values(self, counter: dict[str, Any]) -> np.ndarray:
        """A counter's value for each row, computed in float32 as CatBoost does. Raises Unsupported."""
        good, total = self._fraction(counter["ctr_type"], counter["target_border_idx"])
        numerator = good.astype(np.float32) + np.float32(counter["prior_numerator"])
        denominator = total.astype(np.float32) + np.float32(counter["prior_denomerator"])  # CatBoost's spelling
        return (numerator / denominator + np.float32(counter["shift"])) * np.float32(counter["scale"])

    def _fraction(self, kind: str, border: int) -> tuple[np.ndarray, np.ndarray]:
        if kind in ("BinarizedTargetMeanValue", "FloatTargetMeanValue"):
            return self.rows[:, 0], self.rows[:, 1]
        if kind in ("Counter", "FeatureFreq"):
            return self.rows[:, 0], np.array(self.denominator)
        if kind == "Buckets":
            return self.rows[:, border], self.rows.sum(axis=1)
        if kind == "Borders":
            return self.rows[:, border + 1 :].sum(axis=1), self.rows.sum(axis=1)
        raise Unsupported(f"CatBoost's counters of the type {kind} are not supported: train with the default ones")
