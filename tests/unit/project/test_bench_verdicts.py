"""`make bench` fails for a ratio that got worse than the recorded one."""

import pytest

from benchmarks.__main__ import BENCHES
from benchmarks.measure import Row, row
from benchmarks.verdicts import entries_of, read_record, verdict
from tools import benchmarks

RECORD = entries_of([row("a task", 4.0, 2.0)])


@pytest.mark.parametrize(
    ("measured", "text", "fails"),
    [
        (row("a task", 2.5, 1.0), "recorded: 2.0", False),
        (row("a task", 2.7, 1.0), "WORSE than the recorded 2.0", True),
        (row("a task", 0.5, 1.0), "recorded: 2.0", False),
        (row("a task", 40.0, 20.0), "recorded: 2.0", False),  # a slower machine
        (row("a task", 1.6, 1.0, is_rate=True), "recorded: 2.0", False),
        (row("a task", 1.5, 1.0, is_rate=True), "WORSE than the recorded 2.0", True),
        (row("a task", 9.0, 1.0, is_rate=True), "recorded: 2.0", False),
        (row("a task", 9.0, 1.0, is_noisy=True), "recorded: 2.0; too noisy to compare", False),
        (row("a task", 9.0), "", False),
        (row("a new task", 9.0, 1.0), "not recorded", False),
    ],
)
def test_verdict(measured: Row, text: str, fails: bool) -> None:
    assert verdict(measured, RECORD) == (text, fails)


def test_record_keeps_only_the_figures() -> None:
    assert RECORD == {"a task": {"ours": 4.0, "peer": 2.0, "ratio": 2.0}}


def test_record_has_only_benchmarks_that_exist() -> None:
    assert read_record().keys() <= set(BENCHES)


def test_the_page_shows_the_record() -> None:
    assert benchmarks.PAGE.read_text("utf-8") == benchmarks.page(), "the page is stale: make generate"
