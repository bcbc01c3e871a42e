"""Finds the decision thresholds that a program has saved beside its model.

It searches the text, because a .txt file has no syntax, and a user's image may have no parser for YAML or TOML.
"""

from __future__ import annotations

import math
import re
import struct
from pathlib import Path

from polyshare.toolkit.model_files import content

# This file in a model's folder `polyshare-observed` shows that the training saved a threshold other than USUAL, but not
# among the model's files.
SET_ASIDE = "threshold-set-aside.txt"
USUAL = 0.5
THRESHOLD = re.compile(r"thresh|cut_?off|(?<![a-z])thr(?![a-z])")
_NUMBER = r"-?\d*\.?\d+(?:e[-+]?\d+)?"
_NAME = rf"\b(?:(?:best|decision|optimal|anomaly|alarm)_)?(?:{THRESHOLD.pattern})(?:old)?"
_SETTING = re.compile(rf"{_NAME}\"?\s*[:=]\s*({_NUMBER})")
_SETTINGS = (".json", ".yaml", ".yml", ".toml", ".txt")
_MAX_BYTES = 4096


def thresholds_in(path: Path) -> list[float]:
    """The thresholds in a small file whose name says "threshold", or whose settings contain some.

    NaN stands for a threshold whose value can't be read.
    """
    if not content.is_file(path) or path.stat().st_size > _MAX_BYTES or path.suffix == ".py":
        return []
    data = content.head(path)
    text = data.decode(errors="replace").lower()
    numbers = _SETTING.findall(text) if path.suffix in _SETTINGS else []
    if numbers or not THRESHOLD.search(path.name.lower()):
        return list(map(float, numbers))
    if "\N{REPLACEMENT CHARACTER}" not in text and (numbers := re.findall(rf"(?<!\w){_NUMBER}", text)):
        return list(map(float, numbers))
    is_usual = any(struct.pack(f"{order}d", USUAL) in data for order in "<>")  # in a pickle or an array
    return [USUAL if is_usual else math.nan]
