"""Recognises a decision threshold that a program has saved beside its model.

It searches the text, because a .txt file has no syntax, and a user's image may have no parser for YAML or TOML.
"""

from __future__ import annotations

import re
from pathlib import Path

from polyshare.toolkit.model_files import content

SET_ASIDE = "threshold-set-aside.txt"  # in the observer's folder of a model, if a work file has a threshold
THRESHOLD = re.compile(r"thresh|cut_?off|(?<![a-z])thr(?![a-z])")
_SETTING = re.compile(rf"\b((best|decision|optimal|anomaly)_)?({THRESHOLD.pattern})(old)?\"?\s*[:=]\s*-?[\d.]")
_SETTINGS = (".json", ".yaml", ".yml", ".toml", ".txt")
_MAX_BYTES = 4096


def has_threshold(path: Path) -> bool:
    """Whether a small file is named as a threshold, or has one among its settings."""
    if not content.is_file(path) or path.stat().st_size > _MAX_BYTES or path.suffix == ".py":
        return False
    if THRESHOLD.search(path.name.lower()):
        return True
    return path.suffix in _SETTINGS and bool(_SETTING.search(content.head(path).decode(errors="replace").lower()))
