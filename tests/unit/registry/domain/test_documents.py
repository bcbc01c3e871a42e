"""The tests of core/domain/test_documents.py that need the registry."""

from __future__ import annotations

from pathlib import Path

import pytest

from harness.worlds.world import ALICE, World
from polyshare.core.domain.metadata import Metadata
from polyshare.registry.operations.reading.listing import listing
from polyshare.runner.translation.model_search import framework_of

CARD = "---\nlicense: mit\nlanguage: no\nversion: 1.10\ntags:\n- tabular\n- café\nconfigs:\n- name: a\n---\n# Parcels\n"
MARKED = ["utf-8-sig", "utf-16"]


def test_card_adds_metadata_unless_the_registrant_set_or_signed_it() -> None:
    world = World()

    def sealed(**metadata: str) -> dict[str, object]:
        asset = world.imported({"README.md": CARD.encode()}, name="a", metadata=metadata)
        return dict(Metadata.from_json(world.get("fetch_asset", f"/{asset.id}").metadata).values())

    assert sealed().items() >= {"licence": "mit", "tags": "tabular, café", "version": 1}.items()
    assert "licence" not in sealed(license="other")
    assert "tags" not in sealed(signature="AAAA")


@pytest.mark.parametrize("encoding", MARKED)
def test_inbox_reads_marker_and_card_with_byte_order_marks(encoding: str) -> None:
    world = World()
    marker = '{"metadata": {"town": "Århus"}}'.encode(encoding)
    world.drop("acme/parcels/", {"README.md": CARD.encode(encoding)}, marker)
    world.settle(sweeps=3)
    assert [one.name for one in listing(world.ports, ALICE, where=["town=Århus", "licence=mit"]).assets] == ["parcels"]


@pytest.mark.parametrize("encoding", MARKED)
def test_signature_with_a_byte_order_mark(encoding: str, tmp_path: Path) -> None:
    (tmp_path / "signature.json").write_text('{"framework": "jax", "model": "model.py"}', encoding)
    (tmp_path / "model.py").write_text("def apply(parameters, x): return x")
    assert framework_of(tmp_path) == "jax"
