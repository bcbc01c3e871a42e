"""The page docs/reference/translation-matrix.md shows the recorded results, with the stale and the failed ones."""

from __future__ import annotations

import json

import pytest

from harness.translation import declared
from harness.translation.measurement import measuring
from polyshare.runner.sandbox import environment
from tools import translation_matrix

AGREES = {"verdict": "agrees", "max_difference": 0.0, "deterministic": True, "dynamic_batch": True}


@pytest.fixture(scope="module")
def today():
    return {
        "translator": environment.resolve_environment("uv:translator-sklearn"),
        "gate": environment.resolve_environment("uv:gate"),
    }


def shown(results, title="scikit-learn"):
    """The cells of the table row that starts with `title`."""
    (line,) = [line for line in translation_matrix.render(results).splitlines() if line.startswith(f"| {title}")]
    return line.strip("| ").split(" | ")


def test_matrix_is_complete() -> None:
    assert translation_matrix.missing() == []


def test_matrix_page_is_up_to_date() -> None:
    assert translation_matrix.PAGE.read_text() == translation_matrix.page(), "run make generate"


def test_declared_refusals_match_recorded_refusals() -> None:
    recorded = translation_matrix.results()
    for name, model in declared.models().items():
        if "failed" not in recorded[name]:
            assert ("refused" in recorded[name]) == (model.refused is not None), name


def test_result_is_current_only_with_both_of_todays_digests(today) -> None:
    current = AGREES | {"environments": today}
    assert shown({"archive": current})[-1] == "current"
    assert shown({"archive": AGREES})[-1] == "stale"
    assert shown({"archive": current, "binary_svc": AGREES})[-1] == "1 stale"
    for role, reference in today.items():
        earlier = today | {role: reference[:-64] + "0" * 64}
        assert shown({"archive": AGREES | {"environments": earlier}})[-1] == "stale"


def test_failure_replaces_the_earlier_result_and_is_shown(tmp_path) -> None:
    with measuring("archive", tmp_path) as measured:
        measured.values |= AGREES

    def convert_to_other_bytes():
        with measuring("archive", tmp_path) as measured:
            measured.values |= AGREES | {"deterministic": False}
            raise AssertionError("other bytes")

    with pytest.raises(AssertionError):
        convert_to_other_bytes()
    result = json.loads((tmp_path / "archive.json").read_text())
    assert result["failed"] == "AssertionError: other bytes"
    assert shown({"archive": result})[-2:] == ["no", "**1 failed**, stale"]


def test_failure_before_any_value_is_shown_in_each_table() -> None:
    results = {key: {"failed": "TranslationFailed", "environments": {}} for key in ("archive", "wine_forest", "minilm")}
    assert shown(results)[-2] == "unknown"
    for title in ("scikit-learn", "`uv:translator-sklearn`", "sentence-transformers"):
        assert shown(results, title)[-1] == "**1 failed**, stale"


def test_real_model_counts_for_the_translator_that_converted_it(today) -> None:
    result = {"verdict": "agrees", "rows": 45, "wrong": 0, "environments": today}
    assert shown({"wine_forest": result}, "`uv:") == ["`uv:translator-sklearn`", "1", "0", "45", "0", "current"]
