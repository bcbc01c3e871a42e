"""A contract's address as the reference of an asset."""

from __future__ import annotations

import pytest

from harness.worlds.world import CAROL, World
from polyshare.core.earlier.format_1 import FORMER_ADDRESS
from polyshare.errors import Invalid, NotFound


def test_address_finds_the_asset_for_its_readers() -> None:
    world = World(seed="addresses")
    dataset = world.dataset()
    assert world.get("fetch_asset", f"/0x{dataset.address[2:].upper()}").id == dataset.id
    with pytest.raises(NotFound):
        world.get("fetch_asset", f"/{dataset.address}", CAROL)
    assert world.govern("revoke", dataset.address, {"reason": "wrong"}).id == dataset.id


def test_registrant_cannot_claim_a_former_address() -> None:
    with pytest.raises(Invalid, match="set by the registry"):
        World(seed="addresses").dataset(metadata={FORMER_ADDRESS: "0x" + "1" * 40})
