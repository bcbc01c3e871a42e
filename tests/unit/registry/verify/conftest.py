from __future__ import annotations

from pathlib import Path

import pytest

from harness.fakes.ledger import FakeLedger
from harness.worlds.proven_world import ProvenWorld


@pytest.fixture
def world(tmp_path: Path) -> ProvenWorld:
    return ProvenWorld(tmp_path, FakeLedger())
