"""Fixtures for tests of a client: a registry on fakes, and a user who is logged in there."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from harness.worlds.world_server import WorldServer, serving
from polyshare.client import Client


@pytest.fixture
def server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[WorldServer]:
    """A registry on fakes, at which the command line is logged in."""
    with serving(tmp_path / "server") as running:
        monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
        monkeypatch.setenv("POLYSHARE_CONFIG", str(tmp_path / "profile.json"))
        monkeypatch.setenv("POLYSHARE_URL", running.profile().url)
        monkeypatch.setenv("POLYSHARE_TOKEN", running.profile().token)
        yield running


@pytest.fixture
def other(tmp_path: Path) -> Iterator[WorldServer]:
    with serving(tmp_path / "other-server") as running:
        yield running


@pytest.fixture
def alice(server: WorldServer) -> Iterator[Client]:
    with server.client() as client:
        yield client
