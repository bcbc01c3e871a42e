from __future__ import annotations

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from harness.worlds.ledger_world import Assets
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.ledger.deploy import deploy_contracts
from polyshare.registry.ledger.keys import make_key
from polyshare.verify.ledger.rpc import Nodes
from tests.infra.qbft.anchoring import Anchoring
from tests.infra.qbft.network import PROGRAM, Network, network


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    if PROGRAM.exists():
        return
    lacking = [tool for tool in ("go", "gcc") if shutil.which(tool) is None]
    why = f"GoQuorum is not built: make test-qbft builds it{', but needs ' + ' and '.join(lacking) if lacking else ''}"
    for item in items:
        if item.path.parent == Path(__file__).parent:
            item.add_marker(pytest.mark.skip(reason=why))


@pytest.fixture(scope="module")
def running() -> Iterator[Network]:
    """Four validators; each test must make sure that those it needs are running."""
    with network() as started:
        yield started


@pytest.fixture
def anchoring(running: Network, tmp_path: Path) -> Iterator[Anchoring]:
    running.start_all()
    owner, writer = make_key(tmp_path / "owner.key"), make_key(tmp_path / "writer.key")
    with Nodes(running.urls) as nodes:
        root = deploy_contracts(nodes, owner, [writer.address])
        catalogue = SqlCatalogue(f"sqlite:///{tmp_path}/catalogue.db")
        yield Anchoring(running, nodes, writer, root, Assets(root), catalogue)
        catalogue.close()
