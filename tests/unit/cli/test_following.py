"""A command that waits keeps its version, even if the name gets a newer one meanwhile."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from harness.worlds.scored_models import add_model, add_rows
from harness.worlds.world_server import WorldServer, serving
from polyshare.cli.find.trainings import _news
from polyshare.client import Client
from polyshare.core.api import Status


@pytest.fixture
def server(tmp_path: Path) -> Iterator[WorldServer]:
    with serving(tmp_path) as server:
        add_model(server.world)
        yield server


def test_log_is_that_of_the_first_version(server: WorldServer) -> None:
    class Overtaken(Client):
        is_running = True

        def status(self, ref: str, **options: Any) -> Status:
            found = super().status(ref, **options)
            if not self.is_running:
                return replace(found, log_tail=f"start\nend of version {found.version}\n")
            self.is_running = False
            add_model(server.world)
            return replace(found, finished=False, log_tail="start\n")

    with Overtaken(server.profile()) as client:
        assert "".join(_news(client, "acme/late")).splitlines() == ["start", "end of version 1"]


def test_evaluation_is_of_the_version_that_it_waited_for(server: WorldServer) -> None:
    class Overtaken(Client):
        def follow(self, ref: str, *, seconds: float | None = None) -> Iterator[Status]:
            yield from super().follow(ref)
            add_model(server.world)

    add_rows(server.world)
    with Overtaken(server.profile()) as client:
        assert client.evaluate("acme/late", "acme/march", wait=True).model == "acme/late@1"
