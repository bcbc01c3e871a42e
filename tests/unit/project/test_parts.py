"""The tests of a part import no part above it, not even through the harness. Few modules know earlier releases."""

import ast
import re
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


def test_only_the_code_for_earlier_data_names_a_release():
    release = re.compile(r"(?<!SQLite )\b(releases? 0\.\d|formats? \d+\b)", re.IGNORECASE)
    library = ROOT / "shared/polyshare"
    others = (file for file in library.rglob("*.py") if not {"earlier", "format_1", "migrations"} & {*file.parts})
    naming = {str(file.relative_to(library)) for file in others if release.search(file.read_text())}
    assert naming == {  # these refuse or convert a whole registry
        "cli/operate/check.py",
        "cli/operate/upgrade.py",
        "cli/table.py",
        "registry/catalogue/migrate.py",
        "stack/folder/formats.py",
        "stack/folder/migration.py",
        "stack/upgrade.py",
    }
