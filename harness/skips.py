"""With STRICT_SKIPS=1, as in CI, a skipped test fails unless its reason is listed here."""

from __future__ import annotations

import os
import re
from collections.abc import Generator
from typing import TypeVar

import pytest

EXPECTED = (  # patterns for the start of a reason
    # The case does not apply to this database or store; it runs on another one.
    "(on )?SQLite",
    "this server checks no signatures|this store keeps no digests",
    "the embedded stack's folder has one holder",
    "needs the embedded database",
    "the backup has today's layout",
    # Privileges.
    "only root can",
    "we are an ordinary user",
    "a small disk can't be mounted|this user can't mount a small disk",
    "another user can't read this checkout|an ordinary user can start no Python",
    "this machine refuses user namespaces",
    # Hardware and platform.
    "this machine has no (NVIDIA GPU|device file|systemd|Landlock)",
    "OpenVINO's wheels are for x86-64",
    "kserve-storage fails to unpack archives on Python 3.11.3",
    # Programs of the system, which the checkout does not install.
    "there is no (aws|argo) command",
    "no container engine works|no static busybox",
    # The scheduled workflow installs these.
    "litewitness is not built|Keycloak is not here",
    # No package source has this program.
    "POLYSHARE_TEST_NEWER_GETH is not set",
)
Report = TypeVar("Report", pytest.TestReport, pytest.CollectReport)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    return _checked((yield))


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_make_collect_report() -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    return _checked((yield))


def _checked(report: Report) -> Report:
    if os.environ.get("STRICT_SKIPS") == "1" and report.skipped and isinstance(report.longrepr, tuple):
        reason = report.longrepr[2].removeprefix("Skipped: ")
        if not re.match("|".join(EXPECTED), reason):
            report.outcome = "failed"
            report.longrepr = f"unexpected skip: {reason}. Install the missing part, or see harness/skips.py"
    return report
