"""The marks by which the registry knows that a translation doesn't give its program's answers."""

from __future__ import annotations

OTHER_ANSWERS = "other_answers"  # a field of a checkpoint's or a smaller model's translation, if its examples differ
REFUTES = "refutes"  # a field of a translation that failed its examples: the digest of its ONNX file
REFUTED = "the examples of its owner refute it"  # the reason of a revocation
