"""The list with one row for each name, in each kind of database."""

from harness.worlds.world import ALICE, World
from polyshare.registry.operations.reading.listing import listing
from polyshare.registry.operations.reading.overview import Summary, View, summaries


def test_newest_matching_versions_have_their_summaries(database):
    world = World(settings={"database": database})
    old, _ = (world.dataset(name="d", metadata={"metric_f1": f1, "license": "MIT"}).id for f1 in (0.9, 0.5))
    world.model(old, name="m", parameters={"framework": "scikit-learn"})
    world.settle()
    world.govern("alias", old, {"alias": "best"})
    view = View(per_name=True, translations=False, state="usable", by="name")
    listed = listing(world.ports, ALICE, view=view).assets
    assert [(one.name, one.version) for one in listed] == [("d", 2), ("d", 1), ("m", 1)], "d@1 has an alias"
    found = listing(world.ports, ALICE, where=["f1>0.8"], sort="f1", view=view).assets
    assert summaries(world.ports, found) == {old: Summary({"f1": 0.9}, "MIT", ["best"])}
    world.catalogue.close()
