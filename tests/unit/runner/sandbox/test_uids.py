"""Unused uids for jobs, also for root of a container, who has few."""

from __future__ import annotations

from pathlib import Path

from polyshare.runner.sandbox.isolation.uids import nobodys_uid


def test_each_job_has_its_own_uid_in_a_container(tmp_path: Path) -> None:
    own = tmp_path / "uid_map"
    own.write_text("         0     100000      65536\n")
    found = {nobodys_uid(own) for _ in range(20)}
    assert len(found) > 10, "the kernel counts the processes of a uid together"
    assert all(30_000 < uid < 65_536 for uid in found)
    own.write_text("         0       1000          1\n")
    assert nobodys_uid(own) == 0
