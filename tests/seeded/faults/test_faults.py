"""A few fault rounds; `make test-faults` runs a hundred."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.seeded.faults.rounds import run


@pytest.mark.exhaustive
@pytest.mark.timeout(900)
def test_killed_processes_lose_or_duplicate_no_acknowledged_asset(tmp_path: Path) -> None:
    """The second round also deletes the database; the third kills all processes."""
    counts = run(3, 5, tmp_path)
    assert counts["database"] == 1
    assert counts["supervisor"] >= 2
    assert counts["datasets"] >= 3
