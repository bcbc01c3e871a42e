"""`make test-changed`: runs the tests outside CI that cover some folders or files, according to subjects.toml."""

import argparse
import functools
import subprocess
import sys
import tomllib
from pathlib import Path

from harness.paths import ROOT
from tools.suites.catalogue import SUITES
from tools.suites.runs import changed_since

SUBJECTS = tomllib.loads(Path(__file__).with_name("subjects.toml").read_text())
# These take hours, or need a cluster or a builder of images. They are only named.
_LONG_SUITES = {
    "tables",
    "simulation",
    "guarantees",
    "faults",
    "images",
    "cluster",
    "platform",
    "store-move",
    "upgrade",
}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    source = parser.add_mutually_exclusive_group()
    source.add_argument("paths", nargs="*", default=[], type=_in_checkout, metavar="PATH", help="folders or files")
    source.add_argument("--since", default="HEAD", help="without a PATH, take the files that differ from this commit")
    parser.add_argument("--list", action="store_true", help="only print the tests and suites")
    chosen = parser.parse_args()
    try:
        paths = chosen.paths or changed_since(ROOT, chosen.since)
    except subprocess.CalledProcessError as error:
        parser.error(error.stderr.strip())
    if not paths:
        print(f"no code differs from {chosen.since}")

    tests, suites = covering(paths)
    short_suites = [name for name in suites if name not in _LONG_SUITES]
    long_suites = [name for name in suites if name in _LONG_SUITES]
    _print_list("only CI covers", [path for path in paths if covering([path]) == ([], [])])
    _print_list("exhaustive tests", tests)
    _print_list("suites", short_suites)
    failed = [] if chosen.list else _run(tests, short_suites)
    if long_suites:
        print(f'long suites, which this command leaves out: make test-release SUITES="{" ".join(long_suites)}"')
    if failed:
        sys.exit(f"failed: {', '.join(failed)}")


def covering(paths):
    """The files of tests and the names of suites that cover these paths."""
    changed = [ROOT / path for path in paths]
    tests, suites = _test_files(map(_users_of, changed)), set()
    for subject in SUBJECTS.values():
        if any(_overlap(path, part) for path in changed for part in code_of(subject)):
            tests |= files_of(subject)
            suites.update(subject.get("suites", ()))
    return sorted(str(test.relative_to(ROOT)) for test in tests), [name for name in SUITES if name in suites]


def code_of(subject):
    return [ROOT / name[1:] if name.startswith("/") else ROOT / "shared/polyshare" / name for name in subject["code"]]


def files_of(subject):
    return _test_files(path for pattern in subject.get("tests", ()) for path in ROOT.glob(f"tests/{pattern}"))


def _in_checkout(text):
    path = (ROOT / text).resolve()
    if not path.exists() or not path.is_relative_to(ROOT):
        raise argparse.ArgumentTypeError(f"the checkout has no {text}")
    return path.relative_to(ROOT)


def _users_of(path):
    """A test stands for itself, and a helper of tests for the nearest folder around it. All use the harness."""
    if path.is_relative_to(ROOT / "harness"):
        return ROOT / "tests"
    is_helper = path.is_relative_to(ROOT / "tests") and not path.name.startswith("test_")
    if is_helper and not any(path.rglob("test_*.py")):
        return _users_of(path.parent)
    return path


@functools.cache
def _all_test_files():
    return set(filter(_has_exhaustive_tests, ROOT.glob("tests/**/test_*.py")))


def _has_exhaustive_tests(file):
    """Whether its text names a marker. tests/infra and tests/systems belong to suites of their own."""
    if file.is_relative_to(ROOT / "tests/infra") or file.is_relative_to(ROOT / "tests/systems"):
        return False
    text = file.read_text("utf-8")
    return "mark.exhaustive" in text or "mark.in_ci" in text


def _test_files(paths):
    """The files with exhaustive tests at or below these paths."""
    paths = list(paths)
    return {file for file in _all_test_files() if any(map(file.is_relative_to, paths))}


def _overlap(first, second):
    return first.is_relative_to(second) or second.is_relative_to(first)


def _print_list(title, names):
    if names:
        print(f"{title}:", *names, sep="\n  ", flush=True)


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
