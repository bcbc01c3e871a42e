"""The fixture `stack`: one registry for each worker, which all tests share that don't stop it.

An idle registry uses about 4% of a core. So the files that use it run first, and it stops after them. TEST_STORE
puts its files on one of `stores.KINDS` instead of the embedded store.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from harness.machines.machine import Machine

_SETTINGS = {
    "POLYSHARE_HUNG_SECONDS": "86400",  # the purge of a settled erasure would stop the store during another test
    "POLYSHARE_FAILED_SIGN_IN_LIMIT": "0",  # generated requests have many failed sign-ins
}
_RUNNING = pytest.StashKey["Machine"]()
_FILES = pytest.StashKey[set[Path]]()


@pytest.fixture(scope="session")
def shared_machine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    from harness.machines.machine import Machine  # late, because all tests load this module
    from harness.servers.stores import emulating

    with ExitStack() as started:
        settings = dict(_SETTINGS)
        if kind := os.environ.get("TEST_STORE"):
            settings |= started.enter_context(emulating(kind, tmp_path_factory.mktemp(kind))).environ("shared")
        machine = Machine(tmp_path_factory.mktemp("stack"), **settings)
        yield machine
        machine.discard()


@pytest.fixture(scope="module")
def stack(slow: None, shared_machine: Machine, pytestconfig: pytest.Config) -> Machine:
    if _RUNNING not in pytestconfig.stash:
        shared_machine.up()
        pytestconfig.stash[_RUNNING] = shared_machine
    return shared_machine


@pytest.hookimpl(trylast=True)  # after the selection by markers
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Function]) -> None:
    files = {item.path for item in items if "stack" in item.fixturenames}
    items.sort(key=lambda item: item.path not in files)
    config.stash[_FILES] = files


def pytest_runtest_setup(item: pytest.Item) -> None:
    stash = item.config.stash
    if _RUNNING in stash and item.path not in stash[_FILES]:
        stash[_RUNNING].discard()
        del stash[_RUNNING]
