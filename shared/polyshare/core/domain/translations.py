"""Names of files and metadata fields of a translation, which is a model converted to ONNX.

The standalone files are for devices. The fields say whether a translation agrees with the examples of the training
program's answers.
"""

from __future__ import annotations

from collections.abc import Iterable

from polyshare.core.domain.like import SIGNATURE
from polyshare.core.domain.saved import OBSERVED

STANDALONE = ("standalone.onnx", "standalone.json")  # the model that takes raw columns; its description and test
OTHER_ANSWERS = "other_answers"  # a field of a checkpoint's or a smaller model's translation, if its examples differ
CHECKED_EXAMPLES = "checked_examples"  # a field of a translation that agrees with examples: their number
REFUTES = "refutes"  # a field of a translation that failed its examples: the digest of its ONNX file
REFUTED = "the examples of its owner refute it"  # the reason of a revocation


def without_standalone(paths: Iterable[str]) -> list[str]:
    """Returns the files that polyshare's own predictions use.

    The standalone files are only a second copy of model.onnx.
    """
    found = list(paths)
    return [path for path in found if path not in STANDALONE] if "model.onnx" in found else found


def needs_translation(paths: Iterable[str]) -> bool:
    """Whether a model with these files has a description: the user's, or one that was recorded during its training.

    Only a translation applies the steps in a description, so the model's own ONNX file would give other answers.
    """
    return any(path.startswith((SIGNATURE, OBSERVED)) for path in paths)
