"""Readiness probes name the missing requirements but not the cause."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from harness.worlds.http_world import HttpWorld, Reply, application
from polyshare.registry.context import Ports
from polyshare.registry.web import FUNCTIONS
from polyshare.registry.web.function import readiness


@pytest.fixture
def http(tmp_path: Path) -> HttpWorld:
    application.cache_clear()  # each keeps its readiness for a while
    world = HttpWorld(tmp_path)
    (tmp_path / "writer.key").write_text("0x01")
    change_settings(world, ledger_key_file=str(tmp_path / "writer.key"))
    return world


def change_settings(http: HttpWorld, **settings: Any) -> None:
    http.use(settings=replace(http.world.ports.settings, **settings))


def ready(http: HttpWorld, function: str = "register_dataset") -> Reply:
    return http.call(function, "GET", "/readyz", caller=None)


@pytest.mark.parametrize("function", FUNCTIONS)
def test_functions_are_ready_when_requirements_are_met(http: HttpWorld, function: str) -> None:
    assert (ready(http, function).status, ready(http, function).body) == (200, b"ready")
    assert http.call(function, "GET", "/healthz", caller=None).status == 200


def test_missing_requirements_are_named_without_details(http: HttpWorld, tmp_path: Path) -> None:
    change_settings(http, trust_root={}, event_token_file=str(tmp_path / "no-such-token"))
    reply = ready(http)
    assert (reply.status, reply.body) == (503, b"waits for trust_root, event_token_file")
    assert str(tmp_path).encode() not in reply.body
    assert http.call("register_dataset", "GET", "/healthz", caller=None).status == 200


def test_only_anchor_requires_the_ledger_key(http: HttpWorld) -> None:
    change_settings(http, ledger_key_file="")
    assert ready(http, "anchor").body == b"waits for ledger_key_file"
    assert ready(http, "prove").status == 200


def test_anchor_needs_no_key_file_with_a_kms(http: HttpWorld) -> None:
    change_settings(http, ledger_key_file="", ledger_kms_key="alias/writer")
    assert readiness.Readiness(["ledger_key_file"]).lacking(lambda: http.world.ports) == []


def test_function_becomes_ready_again_after_a_repair(http: HttpWorld, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(readiness, "CACHE_SECONDS", 3600)
    whole = http.world.ports.settings
    change_settings(http, trust_root={})
    assert ready(http).status == 503
    http.use(settings=whole)
    assert ready(http).status == 503
    monkeypatch.setattr(readiness, "CACHE_SECONDS", 0)
    assert ready(http).status == 200


def test_function_waits_for_a_database_migration(http: HttpWorld, tmp_path: Path) -> None:
    import sqlite3

    def say(revision: str) -> None:
        with sqlite3.connect(tmp_path / "catalogue.db") as connection:
            connection.execute("UPDATE alembic_version SET version_num = ?", (revision,))

    say("0000")
    assert ready(http).body == b"waits for database"
    say("9999")  # a newer release is being deployed
    assert ready(http, "govern").status == 200


def test_readiness_checks_are_cached(http: HttpWorld) -> None:
    looked: list[Ports] = []
    cached = readiness.Readiness([])

    def ports() -> Ports:
        looked.append(http.world.ports)
        return looked[-1]

    assert [cached.lacking(ports) for _ in range(5)] == [[]] * 5
    assert len(looked) == 1
