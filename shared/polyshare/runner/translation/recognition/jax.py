"""Recognises a model of JAX or Flax: a Python file that imports one of them."""

from __future__ import annotations

import re
from pathlib import Path

from polyshare.toolkit.model_files import content

# Not \s, which matches line ends too: the time would grow with the square of the number of empty lines.
_IMPORTS = re.compile(rb"^[ \t]*(import|from)[ \t]+(jax|flax)\b", re.MULTILINE)


def recognises(path: Path) -> bool:
    return path.suffix == ".py" and _IMPORTS.search(content.head(path)) is not None
