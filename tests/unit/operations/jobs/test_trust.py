"""Whose code a job runs. All doors register their jobs through these operations."""

from dataclasses import replace

from polyshare.catalogue.assets import get_asset
from polyshare.operations.jobs.trust import trust_in
from tests.support.world import ALICE, World

COLLEAGUE = replace(ALICE, subject="colleague")
CODE = {"train.py": b"print()"}


def trust(world, asset):
    with world.ports.catalogue.reading() as connection:
        return trust_in(connection, get_asset(connection, asset.id), ALICE.subject)


def test_source_belongs_to_its_first_registrant():
    world = World()
    dataset = world.dataset(caller=COLLEAGUE).id
    own = world.model(dataset, source={"train.py": b"pass"})
    world.clock.time += 1
    theirs = [world.model(dataset, source=code, caller=COLLEAGUE) for code in (CODE, {"train.py": b"pass"})]
    world.clock.time += 1
    copy = world.model(dataset, source=CODE)
    assert [bool(trust(world, one)) for one in (own, *theirs, copy)] == [True, False, False, False]


def test_inputs_can_be_other_peoples_code():
    world = World()
    dataset = world.dataset().id
    inputs = {
        "base": world.model(dataset, caller=COLLEAGUE).id,
        "python-packages": world.dataset({"a-1-py3-none-any.whl": b"a"}, caller=COLLEAGUE).id,
    }
    world.settle()
    for role, asset in inputs.items():
        assert not trust(world, world.model(dataset, inputs={role: asset}))
    tuned = world.model(dataset, inputs={"base": world.imported({"model.pkl": b"a"}).id})
    assert trust(world, tuned)["imported"] == "base"
