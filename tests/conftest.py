"""Fixtures shared by several folders."""

from __future__ import annotations

import os
import signal
import sys
from collections.abc import Iterator
from pathlib import Path

import httpx
import hypothesis
import py_ecc  # noqa: F401
import pytest

from polyshare.catalogue.migrate import upgrade
from polyshare.jobs.steps import Place
from tests.support import job_platform, postgres_server, quick_catalogues
from tests.support.machine import Machine
from tests.support.paths import BIN, CACHE
from tests.support.postgres_server import MakeDatabase
from tests.support.skips import pytest_make_collect_report, pytest_runtest_makereport  # noqa: F401

# eth_account, which some tests import themselves, imports py_ecc, which raises the limit to 100,000: deeply
# nested JSON would then overflow the stack.
sys.setrecursionlimit(1000)

os.environ["PATH"] = f"{BIN}{os.pathsep}{os.environ['PATH']}"  # as in the Makefile

# A script's background jobs ignore SIGINT, and the processes that tests interrupt would inherit that.
signal.signal(signal.SIGINT, signal.default_int_handler)

quick_catalogues.install()

hypothesis.settings.register_profile("seeded", derandomize=True, deadline=None)
hypothesis.settings.load_profile("seeded")


@pytest.fixture(scope="session")
def stack(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    """A running stack, shared by all tests that do not stop it.

    Its erasures don't settle: their purge would stop the store during another test, 20 minutes later. Failed sign-ins
    are not limited, because generated requests have many.
    """
    settings = {"POLYSHARE_HUNG_SECONDS": "86400", "POLYSHARE_FAILED_SIGN_IN_LIMIT": "0"}
    machine = Machine(tmp_path_factory.mktemp("stack"), **settings)
    try:
        machine.up()
        yield machine
    finally:
        machine.clean()


@pytest.fixture
def platform() -> Iterator[job_platform.Platform]:
    """The platform services that a job's steps use."""
    with job_platform.serving() as running:
        yield running


@pytest.fixture
def client() -> Iterator[httpx.Client]:
    with httpx.Client(trust_env=False) as open_client:
        yield open_client


@pytest.fixture
def place(tmp_path: Path) -> Place:
    work = tmp_path / "work"
    work.mkdir()
    return Place(work, CACHE)


@pytest.fixture(scope="session")
def postgres() -> Iterator[postgres_server.Server]:
    """A PostgreSQL server shared by all tests, with the migrated database `migrated` as a template."""
    with postgres_server.server() as running:
        running.make_database("migrated")
        upgrade(running.url("migrated"))
        yield running


@pytest.fixture(params=["sqlite", "postgresql"])
def database(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    """The URL of a new migrated database, for each kind of database."""
    if request.param == "sqlite":
        return f"sqlite:///{tmp_path}/catalogue.sqlite"
    running: postgres_server.Server = request.getfixturevalue("postgres")
    return running.make_database(template="migrated")


@pytest.fixture(params=["sqlite", "postgresql"])
def empty_database(request: pytest.FixtureRequest, tmp_path: Path) -> MakeDatabase:
    """Creates empty databases of one kind and returns their URLs."""
    if request.param == "sqlite":
        numbers = iter(range(100))
        return lambda: f"sqlite:///{tmp_path}/{next(numbers)}.sqlite"
    running: postgres_server.Server = request.getfixturevalue("postgres")
    return running.make_database
