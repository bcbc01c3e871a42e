"""Conformance statements, which are stored as attestations."""

from __future__ import annotations

from typing import Any

import pytest

from harness.worlds.world import CAROL, World
from polyshare.errors import Invalid, NotFound
from polyshare.registry.operations.recovery.rebuild import rebuild

OUTPUT = {"name": "y", "rows": 9} | dict.fromkeys(
    ("rows_outside", "labels_differ", "max_absolute", "max_relative", "max_ulp"), 0
)


class Translated:
    def __init__(self) -> None:
        self.world = World(seed="conformance")
        self.model = self.world.model(self.world.dataset().id, parameters={"framework": "sklearn"}).id
        self.world.settle()
        self.id = self.world.get("catalogue", f"/{self.model}/lineage").children[0].id

    def conform(self, **changes: Any) -> Any:
        files = {one.path: one.digest for one in self.world.get("fetch_asset", f"/{self.id}").result.content.files}
        hardware = "provider", "runtime", "environment", "device", "driver", "architecture", "cpu"
        statement = {
            "result": "MATCH",
            "reasons": [],
            "hardware": dict.fromkeys(hardware, "some"),
            "onnx": files["model.onnx"],
            "certificate": files["certificate.json"],
            "inputs": {"digest": files["model.onnx"], "as_certified": True, "rows": {"test": 9}},
            "outputs": [OUTPUT],
            "nodes_elsewhere": [],
        }
        return self.world.post("translate", f"/{self.id}/conformance", statement | changes)

    def listed(self, *caller: Any) -> Any:
        return self.world.get("translate", f"/{self.model}/conformance", *caller).conformances


def test_statement_is_one_attestation_and_survives_database_loss_but_not_erasure() -> None:
    it = Translated()
    first, again, second = it.conform(), it.conform(), it.conform(result="MISMATCH", reasons=["labels differ"])
    assert again == first
    it.world.govern("attest", it.id, {"outcome": "MATCH", "machine": {"cpu": "other"}})
    it.world.lose_database()
    rebuild(it.world.ports)
    assert it.listed() == [second, first]
    attestations = it.world.get("fetch_asset", f"/{it.id}").attestations
    assert [one.outcome for one in attestations] == ["MATCH", "MISMATCH", "MATCH"]
    assert attestations[0].detail.endswith(first.id)
    it.world.govern("erase", it.id, {"confirm": it.id})
    assert it.listed() == []


def test_statements_need_read_access() -> None:
    it = Translated()
    it.conform()
    with pytest.raises(NotFound):
        it.listed(CAROL)
    it.world.govern("share", it.model, {"organisation": "other"})
    assert len(it.listed(CAROL)) == 1
    it.world.govern("visibility", it.id, {"visibility": "private"})
    assert it.listed(CAROL) == []


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"onnx": "sha256:" + "0" * 64}, "another model.onnx"),
        ({"result": "MISMATCH"}, "at least one reason"),
        ({"outputs": [OUTPUT | {"rows_outside": 10}]}, "more rows outside"),
    ],
)
def test_inconsistent_statement_is_refused(changes: dict[str, Any], message: str) -> None:
    with pytest.raises(Invalid, match=message):
        Translated().conform(**changes)
