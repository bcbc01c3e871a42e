"""The tests of core/domain/test_values.py on the command line."""

from __future__ import annotations

from polyshare.cli.units import read_seconds


def test_durations() -> None:
    assert set(map(read_seconds, ("5400", "90m", "90min", "90 Minutes", "1.5h", "1h 30m", "01:30:00"))) == {5400}
    assert read_seconds("2w") == 14 * 86_400
    assert set(map(read_seconds, ("", "1:30", "1h30", "5ms", "1month", "-1h", "1,5h", "9" * 400))) == {None}
