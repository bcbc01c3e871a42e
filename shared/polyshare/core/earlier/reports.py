"""Derives today's fields from the sentences that a training or a translation stored up to release 0.9.0."""

from __future__ import annotations

from collections.abc import Mapping

from polyshare.toolkit.reports import StoredReport, Topic


def scored_on(report: StoredReport) -> str:
    """The value that the field `scored_on` has today; empty if the report doesn't say."""
    found = []
    for topic, text in report.lines:
        if topic == Topic.VALIDATION and not text.startswith("none"):
            method = text.rpartition("; ")[0] or text
            found.append(f"validation: {method}")
        if topic == Topic.ROWS and text.endswith(" test"):  # such as "120 train, 30 test"
            count = text.split()[-2]
            found.append(f"test: the {count} rows of the test files")
    return "; ".join(found)


def says_checked(result: Mapping[str, object]) -> bool:
    """Whether a translation's result without the field `checked_examples` agreed with examples."""
    return str(result.get("answers")).startswith("checked on")
