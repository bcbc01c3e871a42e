"""Derives the field `scored_on` from the report of an old training.

Up to release 0.9.0, only a sentence of the report said on which rows the scores were measured.
"""

from __future__ import annotations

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
