"""What an environment contains: packages of the library, and top-level modules that stand for some of their modules."""

import ast
import json
import os
import subprocess
import sys
from functools import cache

import pytest
from packaging.version import Version

from harness.paths import ROOT
from harness.samples.folders import write
from polyshare.runner.sandbox import definitions, environment, sources

TRAINERS = ("sklearn", "boosting", "torch", "tensorflow", "jax")


def module_of(path):
    return path.removesuffix(".py").removesuffix("/__init__").replace("/", ".")


LIBRARY = {module_of(str(path.relative_to(ROOT / "shared"))) for path in ROOT.glob("shared/polyshare/**/*.py")}


def files_of(name):
    return sources.read_definition(definitions.environment_folder(name))


def python(folder, *arguments, **environ):
    done = subprocess.run([sys.executable, "-B", *arguments], cwd=folder, env=os.environ | environ, capture_output=True)
    return (done.stdout + done.stderr).decode()


@cache
def imported_modules(source):
    """The library's modules that a file imports, also inside its functions."""
    names = set()
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            names |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            names |= {node.module, *(f"{node.module}.{alias.name}" for alias in node.names)}
    return (names & LIBRARY) - {"polyshare"}


@pytest.mark.parametrize("name", definitions.environment_names())
def test_environment_contains_every_module_that_its_programs_can_reach(name):
    files = {module_of(path): text for path, text in files_of(name).items() if path.endswith(".py")}
    waiting = {
        module for module in files if module.startswith(("polyshare.toolkit.programs", "polyshare.toolkit.observer"))
    }
    reached = set()
    while waiting:
        module = waiting.pop()
        reached.add(module)
        imported = imported_modules(files[module])
        assert imported - files.keys() == set(), module
        waiting |= imported - reached


@pytest.mark.parametrize("name", TRAINERS)
def test_trainers_keep_the_top_level_modules_of_the_last_release(name):
    by_release = json.loads(sources.RELEASED.read_bytes())
    (reference,) = (one for one in by_release[max(by_release, key=Version)] if one.startswith(f"uv:{name}@"))
    released = {path for path in sources.shipped_definition(reference) if "/" not in path}
    assert released <= files_of(name).keys()


def test_top_level_name_is_the_module_itself(tmp_path):
    environment.copy_files("sklearn", tmp_path)
    program = "import data, polyshare.toolkit.programs.trainers.common.data as own; print(data is own, own.__file__)"
    assert python(tmp_path, "-c", program) == f"True {tmp_path}/polyshare/toolkit/programs/trainers/common/data.py\n"


def test_program_starts_although_the_job_installed_another_polyshare(tmp_path):
    environment.copy_files("gate", tmp_path / "programs")
    write(
        tmp_path / "packages",
        {"polyshare/__init__.py": "", "polyshare/toolkit/__init__.py": "raise SystemExit('other')"},
    )
    said = python(tmp_path, "programs/evaluate.py", "--help", PYTHONPATH=str(tmp_path / "packages"))
    assert said.startswith("usage: evaluate.py")


def test_digest_covers_the_listed_packages_and_modules(tmp_path):
    digests = set()
    for packages, top_level in (
        ([], []),
        (["polyshare.toolkit.pickles"], []),
        (["polyshare.toolkit.pickles"], ["polyshare.toolkit.pickles"]),
    ):
        write(tmp_path, {"requirements.txt": "", "programs.toml": f"packages = {packages}\ntop_level = {top_level}"})
        digests.add(definitions.folder_digest(tmp_path))
    assert len(digests) == 3


def test_misspelt_package_is_an_error(tmp_path):
    write(tmp_path, {"requirements.txt": "", "programs.toml": "packages = ['polyshare.pickels']\ntop_level = []"})
    with pytest.raises(FileNotFoundError, match="pickels"):
        definitions.folder_digest(tmp_path)
