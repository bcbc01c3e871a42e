from __future__ import annotations

from pathlib import Path

import pytest

from harness.servers.served import FunctionHost, make_host


@pytest.fixture
def host(slow: None, tmp_path: Path) -> FunctionHost:
    return make_host(tmp_path)
