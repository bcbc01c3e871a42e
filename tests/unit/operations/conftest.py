import pytest

from tests.support.worlds.world import World


@pytest.fixture
def world() -> World:
    return World(seed="operations")
