"""`make test-changed` finds the tests outside CI that cover a folder."""

import pytest

from harness.paths import ROOT
from tools.suites.catalogue import SUITES
from tools.suites.changed import SUBJECTS, code_of, covering, files_of


def test_a_file_or_folder_gets_the_tests_and_suites_of_its_subjects():
    assert covering(["shared/polyshare/registry/format_1"]) == (["tests/releases/test_format_1.py"], [])
    tests, suites = covering(["shared/polyshare/client/auth/browser.py"])
    assert "tests/e2e/test_old_pickles.py" in tests
    assert suites == ["keycloak", "arm64", "windows"]
    assert "qbft" in covering(["shared"])[1]


def test_a_changed_test_covers_itself_and_prose_needs_no_test():
    assert covering(["tests/e2e/test_curl.py", "SECURITY.md"]) == (["tests/e2e/test_curl.py"], [])


def test_a_helper_gets_the_tests_around_it():
    assert "tests/e2e/page/test_browser.py" in covering(["tests/e2e/conftest.py"])[0]
    assert covering(["harness/machines/machine.py"])[0] == covering(["tests"])[0]
    assert "qbft" in covering(["tests/infra/qbft/network.py"])[1]


def test_each_package_belongs_to_a_subject():
    library = ROOT / "shared/polyshare"
    covered = {code for subject in SUBJECTS.values() for code in code_of(subject)}
    modules = [module for module in library.rglob("*.py") if module.name != "__init__.py"]
    assert [module for module in modules if covered.isdisjoint((module, *module.parents))] == []


def test_each_exhaustive_test_covers_some_code():
    assert covering(["shared"])[0] == covering(["tests"])[0]


@pytest.mark.parametrize("subject", SUBJECTS.values(), ids=SUBJECTS)
def test_a_subject_names_only_code_tests_and_suites_that_exist(subject):
    assert [part for part in code_of(subject) if not part.exists()] == []
    assert [pattern for pattern in subject.get("tests", ()) if not files_of({"tests": [pattern]})] == []
    assert set(subject.get("suites", ())) <= SUITES.keys()
