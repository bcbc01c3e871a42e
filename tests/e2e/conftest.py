from __future__ import annotations

from pathlib import Path

import pytest


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Schemathesis generates its requests while pytest collects tests, which takes each worker many seconds."""
    return True if collection_path.name == "test_schemathesis.py" and "not slow" in config.option.markexpr else None


def pytest_itemcollected(item: pytest.Item) -> None:
    """Under pytest 9.2, all operations of Schemathesis have one id, and pytest-xdist would run only the first."""
    if item.path.name == "test_schemathesis.py":
        item._id = item.parent.id.child(item.name)
