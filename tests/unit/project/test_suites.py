"""`make test-release` covers the suites outside CI, resumes them, and reports only results of the current code."""

import re
import subprocess
import sys

import pytest

from harness.paths import ROOT, make_rules
from tools.suites.catalogue import SUITES
from tools.suites.runs import Suite

TESTS = """
import pathlib, pytest

@pytest.mark.parametrize("name", ["first", "second"])
def test_it(name):
    if pathlib.Path(".make/skip").exists() or pathlib.Path(f".make/skip-{name}").exists():
        pytest.skip("a part is missing")
    with open(".make/calls", "a") as calls:
        print(name, file=calls)
    assert not pathlib.Path(f".make/break-{name}").exists()
"""
CONFTEST = "from tools.suites.resume import register as pytest_configure"
MAKEFILE = f"""
export PYTHONPATH := {ROOT}
export PYTEST_DISABLE_PLUGIN_AUTOLOAD := 1
unexport PYTEST_ADDOPTS
build:
\techo build >> .make/calls
check:
\t{sys.executable} -B -m pytest -p no:cacheprovider test_it.py
\ttest ! -e .make/break-last
"""


class Checkout:
    def __init__(self, folder):
        self.folder = folder
        (folder / ".make").mkdir()
        self.git("init")
        self.commit({".gitignore": ".make", "Makefile": MAKEFILE, "conftest.py": CONFTEST, "test_it.py": TESTS})
        self.suite = Suite(folder, "example", [["check"], ["build"]])

    def git(self, *arguments):
        identity = ["-c", "user.name=a", "-c", "user.email=a@example.org", "-c", "commit.gpgsign=false"]
        subprocess.run(["git", *identity, *arguments], cwd=self.folder, capture_output=True, check=True)

    def commit(self, files):
        for name, text in files.items():
            (self.folder / name).write_text(text)
        self.git("add", ".")
        self.git("commit", "-m", "Change")

    def run(self, *switches):
        """Run the suite while these files exist, and return the tests and steps that ran."""
        for name in ("calls", *switches):
            (self.folder / ".make" / name).write_text("")
        self.suite.run()
        for name in switches:
            (self.folder / ".make" / name).unlink()
        return (self.folder / ".make/calls").read_text().split()


@pytest.fixture
def checkout(tmp_path):
    return Checkout(tmp_path)


def test_each_test_target_runs_in_ci_or_is_a_suite():
    rules = make_rules()
    targets = set(re.findall(r"^(test[a-z0-9-]*):.*##", rules, re.MULTILINE))
    in_ci = set(re.findall(r"[\w-]+", (ROOT / ".ci/run").read_text()))
    in_suites = {step[0] for steps in SUITES.values() for step in steps}
    assert targets - in_ci - in_suites == {"test-release", "test-changed"}


def test_help_lists_each_documented_target():
    rules = make_rules()
    shown = subprocess.run(["make", "-s", "help"], cwd=ROOT, capture_output=True, text=True, check=True, timeout=60)
    listed = re.findall(r"^  (\S+)", shown.stdout, re.MULTILINE)
    assert sorted(listed) == sorted(re.findall(r"^(\S+):.*## ", rules, re.MULTILINE))
    assert {"demo", "test", "lint"} <= set(listed[:10])


def test_a_second_run_repeats_only_what_has_not_passed(checkout):
    assert checkout.suite.status() == "not run"
    assert checkout.run("break-second") == ["first", "second", "build"]
    assert checkout.suite.status().startswith("FAILED (tests failed: 1; tests passed: 1;")

    assert checkout.run("break-last") == ["second"]
    assert not checkout.suite.has_passed()

    assert checkout.run() == []
    assert checkout.suite.status().startswith("passed (tests passed: 2;")


def test_a_result_outlives_a_change_of_prose_but_not_of_code(checkout):
    checkout.run()
    checkout.commit({"README.md": "New words."})
    assert checkout.suite.has_passed()

    checkout.commit({"module.py": ""})
    assert not checkout.suite.has_passed()
    assert checkout.suite.status().startswith("not run on this commit (passed on ")
    assert checkout.run() == ["first", "second", "build"]


def test_a_change_of_one_suites_tests_voids_only_its_result(checkout):
    cluster = Suite(checkout.folder, "cluster", [["build"]])
    cluster.run()
    checkout.run()
    assert cluster.has_passed()

    (checkout.folder / "tests/infra/cluster").mkdir(parents=True)
    checkout.commit({"tests/infra/cluster/test_jobs.py": ""})
    assert not cluster.has_passed()
    assert checkout.suite.has_passed()


def test_a_suite_that_skipped_all_its_tests_has_not_passed(checkout):
    checkout.run("skip")
    assert checkout.suite.status().startswith("skipped")
    assert not checkout.suite.has_passed()
    assert "first" in checkout.run()
    assert checkout.suite.has_passed()


def test_a_passed_suite_names_each_test_that_it_skipped(checkout):
    checkout.run("skip-second")
    summary, gap = checkout.suite.status().splitlines()
    assert summary.startswith("passed")
    assert gap == "  no evidence, because it was skipped: test_it.py::test_it[second]"
