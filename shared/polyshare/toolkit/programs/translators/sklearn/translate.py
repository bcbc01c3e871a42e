"""Converts a scikit-learn model to ONNX (see harness.translate)."""

from __future__ import annotations

from polyshare.toolkit.programs.translators.common import harness
from polyshare.toolkit.programs.translators.sklearn import estimator_to_onnx


def main() -> None:
    harness.translate(estimator_to_onnx.convert)
