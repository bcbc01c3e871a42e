"""Reads the paths and the units in the stored descriptions of models."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any


def whole_path(folder: Path, path: Any) -> Any:
    """Returns a path with the prefix model/ if the file exists only there.

    Up to release 0.6.0, paths started inside a model's subfolder named `model`.
    """
    if not isinstance(path, str) or os.path.lexists(folder / path):
        return path
    return f"model/{path}" if os.path.lexists(folder / "model" / path) else path


def are_same_values(old: str, new: str) -> bool:
    """Whether two descriptions of values are equal. Up to data format 9, a unit was stored in lower case."""
    return old in (new, new.lower())
