"""The search by a part of the name finds the same assets as Python's `in`, in both databases."""

import random

import pytest

from harness.seed import SEED
from harness.worlds.world import ALICE, CAROL, World
from polyshare.registry.operations.reading import listing as module
from polyshare.registry.operations.reading.listing import listing

ODD_TEXTS = ('"', 'a"b', "a%", "%", "a b", "a*", "a OR b", "a/_", "ä", "'", "\\", "name:a")


@pytest.fixture
def world(database):
    world = World(settings={"database": database})
    yield world
    world.catalogue.close()


@pytest.mark.parametrize("few", [500, 2])
def test_any_part_of_a_name_is_found(world, monkeypatch, few):
    monkeypatch.setattr(module, "_FEW_NAMES", few)
    chance = random.Random(SEED)
    names = ["a" + "".join(chance.choices("ab1._-", k=chance.randint(0, 5))) + "b" for _ in range(15)]
    names += names[:3]  # second versions
    for name in names:
        world.dataset({"a": b"1"}, name=name, inline=True)
        world.dataset({"a": b"1"}, CAROL, name=f"{name}1", inline=True)
    parts = {name[start:end] for name in names for start in range(3) for end in range(start + 1, len(name) + 1)}
    for text in (*chance.sample(sorted(parts), 40), "AB", "bbbbbbbb", *ODD_TEXTS):
        found = [asset.name for asset in listing(world.ports, ALICE, q=text).assets]
        assert found == [name for name in reversed(names) if text.lower() in name], text


def test_a_name_is_found_as_it_is_displayed(world):
    world.dataset({"a": b"1"}, name="churn", inline=True)
    for text, count in {"acme/chur": 1, " Acme/Churn@1 ": 1, "acme/": 1, "other/churn": 0, "@": 0, "a'b/c": 0}.items():
        assert len(listing(world.ports, ALICE, q=text).assets) == count, text
    assert listing(world.ports, ALICE, q="other/churn", organisation="acme").assets == []
