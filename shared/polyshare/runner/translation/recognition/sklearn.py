"""Recognises the models of scikit-learn: skops archives, pickles and joblib files that name its modules."""

from __future__ import annotations

import re
from functools import lru_cache
from pathlib import Path

from polyshare.toolkit.model_files import content
from polyshare.toolkit.model_files.formats import Format, format_of
from polyshare.toolkit.pickled import versions

_BOOSTERS = re.compile(rb"(xgboost|lightgbm|catboost)\.")  # a module, not a word of a vocabulary
_PACKAGE = re.compile(rb"sklearn\.([a-z_]+)")
_TRANSFORMERS = {b"preprocessing", b"impute", b"decomposition", b"feature_extraction", b"feature_selection"}
_CONTAINERS = {b"compose", b"pipeline", b"utils"}
_MAX_SCHEMA = 8 * 1024 * 1024
_MAX_SEARCHED = 32 * 1024 * 1024


def recognises(path: Path) -> bool:
    """Whether a file has estimators or pipelines, without boosted trees of another package."""
    return _modules(path) is not None and booster(path) is None


def is_transformer(path: Path) -> bool:
    """Whether a file names only scikit-learn's packages of transformers. A pipeline counts if all of it was read."""
    modules = _modules(path) or b""
    packages = set(_PACKAGE.findall(modules))
    if not packages & _TRANSFORMERS or packages - _TRANSFORMERS - _CONTAINERS or _BOOSTERS.search(modules):
        return False
    return b"pipeline" not in packages or len(modules) != content.HEAD


def booster(path: Path) -> str | None:
    """The package of boosted trees in a file's estimators: "xgboost", "lightgbm", "catboost" or None."""
    modules = _modules(path)
    if modules is None:
        return None
    found, about = _BOOSTERS.search(modules), path.stat()
    return found[1].decode() if found else _later_booster(path, (about.st_mtime_ns, about.st_size))


@lru_cache(1)  # each translator asks
def _later_booster(path: Path, _state: tuple[int, int]) -> str | None:
    """Search far into a file for a package of boosted trees: a pipeline's last step can follow a large vocabulary.

    `_state` is only part of the cache's key, so that a changed file is read again.
    """
    with path.open("rb") as file:
        saved = versions.saved_with(file, _MAX_SEARCHED)
    return next((name for name in saved if name in ("xgboost", "lightgbm", "catboost")), None)


def _modules(path: Path) -> bytes | None:
    """The part of a skops archive, pickle or joblib file that names its modules; None for other files."""
    found = format_of(path)
    if found is Format.SKOPS:
        return content.member(path, "schema.json", _MAX_SCHEMA)
    if found is not Format.PICKLE:
        return None
    pickle = content.unpacked_head(path)
    named = b"sklearn." in pickle or b"imblearn." in pickle or _BOOSTERS.search(pickle)
    return pickle if named else None
