"""The launcher starts a program in a package as its author does."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from harness.paths import CACHE
from harness.samples import wheels
from harness.samples.parcels import write
from polyshare.core.domain.channels import PACKAGES
from polyshare.runner.jobs import contract, launcher
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.choose import choose_sandbox
from polyshare.runner.sandbox.run import HOME, Run

SHOW = "; print(VALUE)"
PKG = {"pkg/__init__.py": "", "pkg/model.py": "VALUE = 'found'"}
ITSELF = {"__init__.py": "", "model.py": "VALUE = 'found'"}


def inside(folder, files):
    return {f"{folder}/{path}": text for path, text in files.items()}


SOURCES = {
    "relative": (PKG, "pkg/train.py", "from .model import VALUE"),
    "absolute": (PKG, "pkg/train.py", "from pkg.model import VALUE"),
    "sibling": (PKG, "pkg/train.py", "from model import VALUE"),
    "relative and sibling": (PKG, "pkg/train.py", "from . import model; from model import VALUE"),
    "python -m pkg": (PKG, "pkg/__main__.py", "from .model import VALUE"),
    "subfolder": (PKG, "pkg/cli/train.py", "from ..model import VALUE"),
    "no __init__": ({"pkg/model.py": "VALUE = 'found'"}, "pkg/train.py", "from .model import VALUE"),
    "src": (inside("src", PKG), "src/pkg/train.py", "from .model import VALUE; assert __package__ == 'pkg'"),
    "src is the package": (inside("src", ITSELF), "src/train.py", "import src.model; from .model import VALUE"),
    "project in a folder": (inside("ml/src", PKG), "ml/scripts/train.py", "from pkg.model import VALUE"),
    "source is the package": (ITSELF, "train.py", "from .model import VALUE"),
    "source imports itself": (ITSELF, "train.py", "from pumps.model import VALUE"),
    "module named like the package": (PKG | {"pkg/pkg.py": ""}, "pkg/train.py", "from pkg.model import VALUE"),
    "module named like a standard one": (
        PKG | {"pkg/statistics.py": ""},
        "pkg/train.py",
        "from statistics import mean; from pkg.model import VALUE",
    ),
    "package named like an installed one": (inside("click", ITSELF), "click/train.py", "from click.model import VALUE"),
    "script with a fallback": (
        PKG | {"pkg/__init__.py": "import absent"},
        "pkg/train.py",
        "try: from .model import VALUE\nexcept ImportError: from model import VALUE",
    ),
    "script that prepares its package": (
        PKG | {"pkg/__init__.py": "import os; os.environ['READY']"},
        "pkg/train.py",
        "import os; os.environ['READY'] = '1'\nfrom pkg.model import VALUE",
    ),
}


def launch(tmp_path, files, program, **parameters):
    code = write(tmp_path / "code", files)
    variables = {"HOME": tmp_path, "SM_MODULE_DIR": code, "SM_OUTPUT_DIR": tmp_path, "SM_HPS": json.dumps(parameters)}
    variables["PYTHONPATH"] = Path(launcher.__file__).parents[4]
    command = [sys.executable, "-m", launcher.__name__, "source", program]
    return subprocess.check_output(command, env=os.environ | variables, cwd=tmp_path, text=True).splitlines()


@pytest.mark.slow
@pytest.mark.parametrize("name", SOURCES)
def test_program_finds_its_modules(tmp_path, name):
    files, program, imports = SOURCES[name]
    assert launch(tmp_path, files | {program: imports + SHOW}, program)[-1] == "found"


def test_module_gets_its_options_and_can_spawn_workers(tmp_path):
    options = "import argparse; parser = argparse.ArgumentParser(); parser.add_argument('--epochs')"
    program = (
        "import multiprocessing\nfrom .options import parser\nif __name__ == '__main__':\n"
        "    with multiprocessing.get_context('spawn').Pool(1) as pool:\n"
        "        print(pool.apply_async(int, [parser.parse_args().epochs]).get(30))"
    )
    files = inside("src/pkg", {"__init__.py": "", "options.py": options, "train.py": program})
    assert launch(tmp_path, files, "src/pkg/train.py", epochs=5) == ["polyshare: python -m pkg.train --epochs 5", "5"]


@pytest.mark.slow
@pytest.mark.parametrize("last", [False, True])
def test_packages_that_come_last_only_fill_gaps(tmp_path, last):
    layout = contract.JobFolders(tmp_path / "job")
    layout.make()
    write(layout.channel(PACKAGES), wheels.channel(tmp_path))
    wheels.make(layout.channel(PACKAGES), "joblib")
    prepared = environment.prepare_environment(environment.resolve_environment("uv:sklearn"), CACHE)
    command = "python", "-c", "import greeting, joblib; print(hasattr(joblib, 'dump'))"
    run = Run(prepared, command, environ={"HOME": HOME}, log=layout.work / "log")
    choose_sandbox("uv:").run(contract.with_packages(run, layout, last=last))
    assert run.log.read_text() == f"{last}\n"
