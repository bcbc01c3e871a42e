from __future__ import annotations

import pytest


def pytest_itemcollected(item: pytest.Item) -> None:
    """Under pytest 9.2, all operations of Schemathesis have one id, and pytest-xdist would run only the first."""
    if item.path.name == "test_schemathesis.py":
        item._id = item.parent.id.child(item.name)
