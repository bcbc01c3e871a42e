"""Recognises an old translation that lacks a step of its training program, such as a scaler or a threshold.

Up to release 0.8.0, such a translation only stored a warning. Today it fails.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

_MISSING_STEP = re.compile(
    "the target of the training is computed from|one of several models|gives other answers than|mixes the rows of a"
    r"|leaves out .*(thresh|cut_?off|\[(thr|\d+|\w*(mean|std|scale))\]|the attribute).*\. If the answers depend",
    re.IGNORECASE,
)
_CODES, _TRANSFORMER = "the program's own codes", "leaves out the fitted preprocessing"


def missing_step(warnings: Iterable[str], framework: str, *, takes_prepared: bool) -> str:
    """The first stored warning that would fail a translation today; empty if none would.

    `takes_prepared` says whether the translation expects inputs that are already preprocessed.
    """
    gives_scores = framework in ("pytorch", "keras", "tensorflow")  # their networks return scores, not labels
    for warning in warnings:
        has_codes = _CODES in warning and not gives_scores
        lacks_transformer = _TRANSFORMER in warning and not takes_prepared
        if has_codes or lacks_transformer or _MISSING_STEP.search(warning):
            return warning.removeprefix("warning: ")
    return ""
