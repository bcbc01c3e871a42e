"""The matrix in docs/reference/translation-matrix.md is complete and matches the measured results."""

from __future__ import annotations

from tests.support.translation import declared
from tools import translation_matrix


def test_matrix_is_complete() -> None:
    assert translation_matrix.missing() == []


def test_matrix_page_is_up_to_date() -> None:
    assert translation_matrix.PAGE.read_text() == translation_matrix.page(), "run make generate"


def test_declared_refusals_match_measured_refusals() -> None:
    measured = translation_matrix.results()
    for name, model in declared.models().items():
        assert ("refused" in measured[name]) == (model.refused is not None), name
