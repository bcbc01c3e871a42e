"""Frequent requests need few queries, however many rows they read, and each query is built only once."""

from contextlib import contextmanager

import pytest
import sqlalchemy as sa

from harness.worlds.world import ALICE, BOB, World
from polyshare.registry.operations.reading.fetch_asset import document
from polyshare.registry.operations.reading.lineage import lineage
from polyshare.registry.operations.reading.listing import listing
from polyshare.registry.operations.reading.overview import View, summaries
from polyshare.registry.operations.reading.status import status

REQUESTS = {  # each with its number of queries
    "status": (4, lambda ports, caller, model: status(ports, caller, model)),
    "document": (4, lambda ports, caller, model: document(ports, caller, model)),
    "lineage": (7, lambda ports, caller, model: lineage(ports, caller, model)),
    "list": (4, lambda ports, caller, model: listing(ports, caller)),
    "search by name": (4, lambda ports, caller, model: listing(ports, caller, q=f"{caller.subject}-net")),
    "search by a field": (4, lambda ports, caller, model: listing(ports, caller, where=["framework=onnx"])),
    "page": (4, lambda ports, caller, model: summaries(ports, listing(ports, caller, view=View(True, False)).assets)),
}


@contextmanager
def executed(world):
    statements = []

    def note(connection, statement, *values):
        statements.append(statement)

    sa.event.listen(world.catalogue._engine, "before_execute", note)
    yield statements
    sa.event.remove(world.catalogue._engine, "before_execute", note)


@pytest.fixture(scope="module")
def registry():
    """Alice's model has one dataset and one translation. Bob's has many of both."""
    world = World()
    small = world.imported(name="alice-net", metadata={"framework": "onnx"}, trained_on=[world.dataset().id]).id
    sources = [world.dataset({"a": b"%d" % number}, BOB).id for number in range(6)]
    large = world.imported(caller=BOB, name="bob-net", metadata={"framework": "onnx"}, trained_on=sources).id
    world.post("translate", "/", {"model": small})
    for opset in range(13, 18):
        world.post("translate", "/", {"model": large, "opset": opset}, BOB)
    world.settle()
    return world, small, large


@pytest.mark.parametrize("name", REQUESTS)
def test_the_same_few_statements_answer_any_caller(registry, name):
    (world, small, large), (count, request) = registry, REQUESTS[name]
    with executed(world) as for_small:
        request(world.ports, ALICE, small)
    with executed(world) as for_large:
        request(world.ports, BOB, large)
    assert len(for_small) == len(for_large) == count
    assert list(map(id, for_small)) == list(map(id, for_large))
