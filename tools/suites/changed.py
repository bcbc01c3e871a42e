"""`make test-changed`: runs the tests outside CI that cover some folders or files, according to subjects.toml."""

import argparse
import subprocess
import sys
import tomllib
from pathlib import Path

from tests.support.paths import ROOT
from tools.suites.catalogue import SUITES
from tools.suites.runs import changed_since

SUBJECTS = tomllib.loads(Path(__file__).with_name("subjects.toml").read_text())
# These take hours, or need a cluster or a builder of images. They are only named.
_LONG_SUITES = {"tables", "simulation", "guarantees", "faults", "images", "cluster", "platform", "upgrade"}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("paths", nargs="*", metavar="PATH", help="folders or files; the changed files if none is named")
    parser.add_argument("--since", default="HEAD", help="the commit that the changed files differ from")
    parser.add_argument("--list", action="store_true", help="only print the tests and suites")
    chosen = parser.parse_args()
    if missing := [path for path in chosen.paths if not (ROOT / path).exists()]:
        parser.error(f"the checkout has no {', '.join(missing)}")

    tests, suites = covering(chosen.paths or changed_since(ROOT, chosen.since))
    short_suites = [name for name in suites if name not in _LONG_SUITES]
    long_suites = [name for name in suites if name in _LONG_SUITES]
    print("exhaustive tests in:", *tests or ["no file"])
    print("suites:", *short_suites or ["none"], flush=True)
    failed = [] if chosen.list else _run(tests, short_suites)
    if long_suites:
        print(f'long suites, which this command leaves out: make test-release SUITES="{" ".join(long_suites)}"')
    if failed:
        sys.exit(f"failed: {', '.join(failed)}")


def covering(paths):
    """The files of tests and the names of suites that cover these paths. A test covers itself."""
    changed = [ROOT / path for path in paths]
    tests, suites = _test_files(changed), set()
    for subject in SUBJECTS.values():
        if any(_overlap(path, part) for path in changed for part in code_of(subject)):
            tests |= files_of(subject)
            suites.update(subject.get("suites", ()))
    return sorted(str(test.relative_to(ROOT)) for test in tests), [name for name in SUITES if name in suites]


def code_of(subject):
    return [ROOT / name[1:] if name.startswith("/") else ROOT / "shared/polyshare" / name for name in subject["code"]]


def files_of(subject):
    return _test_files(path for pattern in subject.get("tests", ()) for path in ROOT.glob(f"tests/{pattern}"))


def _has_exhaustive_tests(file):
    """Whether its text names a marker. tests/infra and tests/systems belong to suites of their own."""
    if file.is_relative_to(ROOT / "tests/infra") or file.is_relative_to(ROOT / "tests/systems"):
        return False
    text = file.read_text("utf-8")
    return "mark.exhaustive" in text or "mark.in_ci" in text


def _test_files(paths):
    """The files with exhaustive tests at or below these paths."""
    paths = list(paths)
    files = ROOT.glob("tests/**/test_*.py")
    return {file for file in files if any(map(file.is_relative_to, paths)) and _has_exhaustive_tests(file)}


def _overlap(first, second):
    return first.is_relative_to(second) or second.is_relative_to(first)


def _run(tests, suites):
    """Returns the names of the parts that failed."""
    failed = []
    if tests and _make("test-exhaustive", f"TESTS={' '.join(tests)}"):
        failed.append("exhaustive")
    for name in suites:
        if any(_make(*step) for step in SUITES[name]):
            failed.append(name)
    return failed


def _make(*arguments):
    return subprocess.run(["make", *arguments], cwd=ROOT, check=False).returncode


if __name__ == "__main__":
    main()
