"""When the supervisor repeats a measurement."""

from __future__ import annotations

from polyshare.runner.sandbox.supervision.pace import Pace


def test_cheap_measurement_is_repeated_at_once() -> None:
    pace = Pace(100, pause=0)
    pace.record(0.0001, 60)
    assert pace.is_due(1000)


def test_costly_measurement_waits_until_the_limit_may_be_exceeded() -> None:
    pace = Pace(100, pause=0)
    assert pace.is_due(1000)
    pace.record(10.0, 60)
    assert not pace.is_due(970)
    assert not pace.is_due(5000)
    assert pace.is_due(4950), "space that others freed hides no growth"
