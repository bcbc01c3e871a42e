from __future__ import annotations

import pytest

from polyshare.core.domain.job import Job
from polyshare.errors import Invalid
from polyshare.runner.sandbox.limits import Limits


def test_job_repr_hides_the_token() -> None:
    assert "hush" not in repr(Job("a", 1, "train", "http://x", "hush", 0))


def test_missing_limits_have_defaults() -> None:
    assert Limits.from_json({"wall_seconds": 5, "memory_bytes": 10}) == Limits(wall_seconds=5, memory_bytes=10)


@pytest.mark.parametrize(
    "document", [{"memory": 1}, {"files": "many"}, {"files": True}, {"cpus": 0}, {"wall_seconds": -1}]
)
def test_invalid_limits_are_refused_by_name(document: dict[str, object]) -> None:
    with pytest.raises(Invalid, match=next(iter(document))):
        Limits.from_json(document)
