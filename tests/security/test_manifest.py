"""File lists are checked in linear time, for any depth of folders."""

from __future__ import annotations

import sys
from typing import Any

import pytest

from polyshare.core.domain.manifest import check_together
from polyshare.errors import Invalid, TooLarge


def test_deep_folders_are_checked_in_linear_time() -> None:
    folder = "d/" * 500
    calls = 0

    def count(frame: Any, event: str, argument: Any) -> None:
        nonlocal calls
        calls += event == "c_call"

    sys.setprofile(count)
    try:
        check_together(f"{folder}{number}" for number in range(3000))
    finally:
        sys.setprofile(None)
    assert calls < 20 * 3000


def test_folders_are_counted_once_and_limited(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("polyshare.core.domain.manifest._MOST_FOLDERS", 1000)
    check_together(sorted(f"{number % 990}/d/{number}" if number % 2 else f"e/{number}" for number in range(900)))
    with pytest.raises(TooLarge, match="over 1,000 folders"):
        check_together(f"{number}/" + "d/" * 400 for number in range(3))


@pytest.mark.parametrize("paths", [("a/b", "a"), ("a", "a-b", "a/b/c"), ("A", "a b", "a!", "a/b")])
def test_path_used_as_both_file_and_folder_is_rejected(paths: tuple[str, ...]) -> None:
    with pytest.raises(Invalid, match="is a file"):
        check_together(paths)
