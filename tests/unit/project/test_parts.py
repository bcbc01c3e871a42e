"""The tests of one part import no part above it, not even through the harness."""

import ast
from functools import cache

import pytest

from harness.paths import ROOT

# The samples of the toolkit's tests use values of the core.
LEVELS = {
    "toolkit": 0,
    "core": 0,
    "verify": 1,
    "runner": 2,
    "client": 3,
    "registry": 3,
    "page": 4,
    "stack": 4,
    "cli": 5,
}


@cache
def imported_by(file):
    names = set()
    for node in ast.walk(ast.parse(file.read_bytes())):
        if isinstance(node, ast.ImportFrom):
            names |= {node.module, *(f"{node.module}.{alias.name}" for alias in node.names)}
        elif isinstance(node, ast.Import):
            names |= {alias.name for alias in node.names}
    return names


def with_helpers(files):
    found, waiting = set(), list(files)
    while waiting:
        file = waiting.pop()
        if file.is_file() and file not in found:
            found.add(file)
            waiting += [ROOT / f"{name.replace('.', '/')}.py" for name in imported_by(file)]
    return found


@pytest.mark.parametrize("part", LEVELS)
def test_the_tests_of_a_part_import_no_higher_part(part):
    higher = tuple(f"polyshare.{other}." for other, level in LEVELS.items() if level > LEVELS[part])
    files = with_helpers((ROOT / "tests/unit" / part).rglob("*.py"))
    assert files
    assert {file for file in files for name in imported_by(file) if f"{name}.".startswith(higher)} == set()
