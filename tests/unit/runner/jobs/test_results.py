"""Each value of metrics.json is kept or named."""

from __future__ import annotations

import json
import math
from pathlib import Path
from typing import Any

import pytest

from polyshare.core.domain.metadata import check_fields
from polyshare.runner.jobs import results
from polyshare.runner.jobs.contract import JobFolders


def fields(work: Path, text: str) -> dict[str, Any]:
    layout = JobFolders(work)
    layout.make()
    (layout.output / "metrics.json").write_text(text, "utf-8-sig")
    return check_fields(results.metadata(layout))


def test_numbers_are_kept_and_other_values_named(tmp_path: Path) -> None:
    metrics = {"accuracy": "0.93", "auc": math.nan, "low": -math.inf, "flos": 3.2e17, "history": [0.5] * 20_000}
    metrics |= {"test": {"f1": 0.91, "n": 1}, "test_n": 2, "\ud800": 1}
    assert fields(tmp_path, json.dumps(metrics)) == {
        "metric_accuracy": 0.93,
        "metric_auc": "nan",
        "metric_low": "-inf",
        "metric_flos": "3.2e+17",
        "metric_test_f1": 0.91,
        "metric_test_n": 2,
        "metrics_left_out": "history (not a number); \\ud800 (invalid name); test_n (repeated name)",
    }


def test_scores_by_class_do_not_displace_the_overall_score(tmp_path: Path) -> None:
    found = fields(tmp_path, json.dumps({str(label): {"f1": 1} for label in range(200)} | {"accuracy": 0.5}))
    assert found["metric_accuracy"] == 0.5
    assert found["metrics_left_out"].endswith("and 58 more (over 128 metrics)")


@pytest.mark.parametrize("text", ['{"loss": ', "[1]", "{}" + " " * 2**20], ids=["cut off", "list", "large"])
def test_unreadable_file_is_named(text: str, tmp_path: Path) -> None:
    assert "metrics.json can't be read" in fields(tmp_path, text)["metrics_left_out"]


def test_evaluation_joins_the_report_unless_it_is_a_link(tmp_path: Path) -> None:
    layout, report = JobFolders(tmp_path), tmp_path / "report"
    layout.make()
    report.mkdir()
    (tmp_path / "other.json").write_text("{}")
    (layout.output / "evaluation.json").symlink_to(tmp_path / "other.json")
    results.keep_evaluation(layout, report)
    assert not list(report.iterdir())
    (tmp_path / "other.json").replace(layout.output / "evaluation.json")
    results.keep_evaluation(layout, report)
    assert (report / "evaluation.json").read_text() == "{}"


def test_a_long_name_of_a_column_fails_no_training(tmp_path: Path) -> None:
    layout = JobFolders(tmp_path)
    layout.make()
    (layout.output / "scored-on.json").write_text(json.dumps({"validation": f"the latest 9 rows by {'ü' * 2000!r}"}))
    assert check_fields(results.scored_on(layout))["scored_on"].startswith("validation: the latest 9 rows by 'ü")
