import pytest

from harness.worlds.world import World


@pytest.fixture
def world() -> World:
    return World(seed="operations")
