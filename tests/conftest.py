"""Fixtures shared by several folders.

They import the library only when a test requests them, so that the tests of one part load no other part.
"""

from __future__ import annotations

import functools
import gc
import os
import re
import shutil
import signal
import sqlite3  # noqa: F401  # before any wheel loads the system's libstdc++, which is too old for conda-forge's SQLite
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

import httpx
import hypothesis
import py_ecc  # noqa: F401
import pytest

from harness.machines.shared_stack import (  # noqa: F401
    pytest_collection_modifyitems,
    pytest_runtest_setup,
    shared_machine,
    stack,
)
from harness.paths import BIN, CACHE, STARTUP
from harness.seed import SEED
from harness.skips import pytest_make_collect_report, pytest_runtest_makereport  # noqa: F401
from harness.variants import pytest_pycollect_makeitem  # noqa: F401
from tools.suites import resume

if TYPE_CHECKING:
    from playwright.sync_api import Browser

    from harness.servers import job_platform, postgres_server
    from harness.servers.postgres_server import MakeDatabase
    from polyshare.runner.jobs.steps import Workspace

# By default, the garbage collector runs after 700 new objects, and takes a large part of the tests' time.
gc.set_threshold(50_000)

# eth_account, which some tests import themselves, imports py_ecc, which raises the limit to 100,000: deeply
# nested JSON would then overflow the stack.
sys.setrecursionlimit(1000)

os.environ["PATH"] = f"{BIN}{os.pathsep}{os.environ['PATH']}"  # as in the Makefile
os.environ.setdefault("ORT_DISABLE_TELEMETRY", "1")  # likewise
os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")  # further threads spin after each import of NumPy
os.environ.setdefault("PYTHONPATH", str(STARTUP))

# A script's background jobs ignore SIGINT, and the processes that tests interrupt would inherit that.
signal.signal(signal.SIGINT, signal.default_int_handler)

hypothesis.settings.register_profile("seeded", derandomize=not SEED, deadline=None)
hypothesis.settings.load_profile("seeded")


ALL_SLOW = re.compile(r"(?m)^pytestmark = \[?\s*pytest\.mark\.(slow|exhaustive)")
BROWSERS = ("chromium-headless-shell", "chromium", "chromium-browser", "google-chrome")  # the first needs the least CPU
DATABASES = ["sqlite", pytest.param("postgresql", marks=pytest.mark.slow)]


@pytest.fixture(scope="session")
def slow() -> None:
    """A fixture that starts a server, uses a sandbox or installs an environment requests this one.

    Its tests then get the marker `slow`, so `make test` leaves them to `make test-slow`.
    """


@pytest.hookimpl(tryfirst=True)  # before Hypothesis reads its option
def pytest_configure(config: pytest.Config) -> None:
    if SEED:
        config.option.hypothesis_seed = SEED
    resume.register(config)


def pytest_itemcollected(item: pytest.Function) -> None:
    if "slow" in item.fixturenames:
        item.add_marker(pytest.mark.slow)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """The quick tests skip the files that are slow as a whole, whose imports take each worker many seconds."""
    is_quick_run = config.option.markexpr.startswith("not slow")
    if is_quick_run and collection_path.match("test_*.py") and ALL_SLOW.search(collection_path.read_text("utf-8")):
        return True
    return None


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Say why tests were skipped on a machine without namespaces, such as a container."""
    reasons = [str(report.longrepr) for report in terminalreporter.stats.get("skipped", ())]
    if count := sum(bool(re.search("namespaces|small disk", reason)) for reason in reasons):
        terminalreporter.write_line(f"{count} tests were skipped because this machine refuses namespaces or mounts")
    if count := sum("ssh-keygen" in reason for reason in reasons):
        terminalreporter.write_line(f"{count} tests of signatures were skipped because ssh-keygen is not installed")


def pytest_collection_finish() -> None:
    """Speed up the parts that the collected tests use."""
    if "polyshare.registry" in sys.modules:
        from harness.worlds import quick_catalogues

        quick_catalogues.install()
    if {"polyshare.registry", "polyshare.runner"} & sys.modules.keys():
        from polyshare.runner.sandbox import definitions

        # Each registered job hashes its environment, and the library does not change during a run.
        definitions.library_files = functools.cache(definitions.library_files)
    gc.freeze()  # otherwise each full collection would search the imported modules for a second


@pytest.fixture(scope="module")
def browser(slow: None) -> Iterator[Browser]:
    """The system's Chromium. It ends with each module, because Playwright occupies the thread's event loop."""
    from playwright.sync_api import sync_playwright

    programs = [path for name in BROWSERS if (path := shutil.which(name))]
    if not programs:
        pytest.skip("there is no Chromium: install your system's package")
    with (
        sync_playwright() as driver,
        driver.chromium.launch(executable_path=programs[0], args=["--no-sandbox"]) as opened,
    ):
        yield opened


@pytest.fixture
def platform() -> Iterator[job_platform.Platform]:
    """The platform services that a job's steps use."""
    from harness.servers import job_platform

    with job_platform.serving() as running:
        yield running


@pytest.fixture
def client() -> Iterator[httpx.Client]:
    with httpx.Client(trust_env=False) as open_client:
        yield open_client


@pytest.fixture
def place(slow: None, tmp_path: Path) -> Workspace:
    from polyshare.runner.jobs.steps import Workspace

    work = tmp_path / "work"
    work.mkdir()
    return Workspace(work, CACHE)


@pytest.fixture(scope="session")
def postgres(slow: None) -> Iterator[postgres_server.Server]:
    """A PostgreSQL server shared by all tests, with the migrated database `migrated` as a template."""
    from harness.servers import postgres_server
    from polyshare.registry.catalogue.migrate import upgrade

    with postgres_server.server() as running:
        running.make_database("migrated")
        upgrade(running.url("migrated"))
        yield running


@pytest.fixture(params=DATABASES)
def database(request: pytest.FixtureRequest, tmp_path: Path) -> str:
    """The URL of a new migrated database, for each kind of database."""
    if request.param == "sqlite":
        return f"sqlite:///{tmp_path}/catalogue.sqlite"
    running: postgres_server.Server = request.getfixturevalue("postgres")
    return running.make_database(template="migrated")


@pytest.fixture(params=DATABASES)
def empty_database(request: pytest.FixtureRequest, tmp_path: Path) -> MakeDatabase:
    """Creates empty databases of one kind and returns their URLs."""
    if request.param == "sqlite":
        numbers = iter(range(100))
        return lambda: f"sqlite:///{tmp_path}/{next(numbers)}.sqlite"
    running: postgres_server.Server = request.getfixturevalue("postgres")
    return running.make_database
