from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.served import Platform, make_platform


@pytest.fixture
def platform(slow: None, tmp_path: Path) -> Platform:
    return make_platform(tmp_path)
