"""The launcher's entry point in the sandbox: installs the job's packages, and starts a program.

- `launcher python ARGUMENT…` executes Python. With `python-packages-last`, the environment's own packages win.
- `launcher unpack` only unpacks the packages, for the runner's cache.
- `launcher source PROGRAM` executes a program of the source, as in revision 2 of the contract.
- `launcher scorer PROGRAM` executes the scoring program of an evaluation.
- `launcher plan FILE` runs a program of the source as its child, and then collects the model, since revision 3.
"""

from __future__ import annotations

import json
import os
import shlex
import shutil
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from polyshare.toolkit import import_hook

from . import arguments, child, install, notices, package, repeatable, uncompiled
from .observation import Observation, Uses, observed_models
from .plan import LaunchPlan
from .restored import RestoredFiles
from .working_folder import WorkingFolder

# These copies have names of their own, because the job's requirements can install another polyshare.
_START_REPEATABLE = """\
import _polyshare_import_hook, _polyshare_repeatable
_polyshare_repeatable.install({claims!r}, {revision}, _polyshare_import_hook.after_import)
"""
_START_UNCOMPILED = """\
import _polyshare_uncompiled
_polyshare_import_hook.after_import(["torch"], _polyshare_uncompiled.watch)
"""
_SOURCE_REVISIONS = {"source": 2, "scorer": 7}  # by mode: the rules by which a program gets its parameters


def main(mode: str, *command: str) -> None:
    if mode == install.UNPACK:
        install.unpack_all(Path(install.UNPACKED))
        return
    started = time.monotonic()
    installed = Path.home() / ".polyshare"
    install.set_up(installed, last=mode == install.PACKAGES_LAST)
    if mode == "plan":
        _train(LaunchPlan.read(Path(command[0])), installed, started)
        return
    line = [sys.executable, *command]
    if mode in _SOURCE_REVISIONS:
        line = _source_command(command[0], installed, (), revision=_SOURCE_REVISIONS[mode])
    with _starting(line[0]):
        os.execv(line[0], line)  # noqa: S606


def _train(plan: LaunchPlan, installed: Path, started: float) -> None:
    model, restored = Path(os.environ["SM_MODEL_DIR"]), RestoredFiles(plan.restored, installed)
    line = _source_command(plan.program, installed, plan.arguments, revision=plan.revision)
    _make_repeatable(installed, plan.revision)
    shutil.copyfile(uncompiled.__file__, installed / "_polyshare_uncompiled.py")
    install.at_startup(installed, _START_UNCOMPILED)
    observation = Observation.start(Path(plan.library), installed) if plan.library else None
    inputs = Path(os.environ["SM_INPUT_DIR"], "data")
    working_folder = WorkingFolder(Path.cwd(), inputs, plan.restored, plan.registered)
    restored.touch()
    with _starting(line[0]):
        code = child.run(line)
        if code != 0 and restored.is_in_the_way:
            restored.set_aside()
            code = child.run(line)
    working_folder.reveal_changes()
    if code != 0:
        sys.exit(code)
    try:
        working_folder.keep_model(model, observation.uses() if observation else Uses())
    except OSError as error:
        sys.exit(f"can't keep the model from the working folder: {error}")
    if observation is not None:
        elapsed = time.monotonic() - started
        observation.finish(plan.wall_seconds - elapsed, plan.memory_bytes)
    try:
        working_folder.finish_model(model)
        working_folder.note_rest()
    except OSError as error:
        notices.warn(f"the other files of the working folder can't be kept: {error.strerror}")
    if observation is not None:
        restored.warn_of_unobserved(observed_models(model))


def _make_repeatable(installed: Path, revision: int) -> None:
    claims = installed.with_name(".polyshare-seeds")
    claims.mkdir()
    shutil.copyfile(repeatable.__file__, installed / "_polyshare_repeatable.py")
    shutil.copyfile(import_hook.__file__, installed / "_polyshare_import_hook.py")
    install.at_startup(installed, _START_REPEATABLE.format(claims=str(claims), revision=revision))


@contextmanager
def _starting(program: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        sys.exit(f"can't start {program}, or the interpreter in its first line: {error.strerror}")


def _source_command(name: str, installed: Path, literal: Sequence[str], *, revision: int) -> list[str]:
    code = Path(os.environ["SM_MODULE_DIR"])
    program = code / name
    start = package.prepare(code, program, installed / ".source")  # before the source's modules are importable
    install.add_to_path(installed, start.first, start.last)
    os.chdir(code)
    os.environ["PWD"] = str(code)
    for file in code.rglob("*"):  # a manifest has no modes
        if not file.is_symlink():
            file.chmod(0o755)
        if file.name == ".polyshare-folder":  # see core.disk.folder.empty_folders
            file.unlink()
    parameters = json.loads(os.environ["SM_HPS"])
    everything = arguments.as_sagemaker(parameters)
    os.environ["SM_USER_ARGS"] = json.dumps(everything)
    if program.suffix == ".sh":
        shell = [] if program.read_bytes().startswith(b"#!") else ["/bin/sh"]
        return [*shell, str(program), *literal, *everything]
    if revision >= 6 and parameters and (typos := arguments.misspelt(start.last, program, parameters)):
        name, near = min(typos.items())
        sys.exit(f"{program.name} has no parameter {name}: did you mean {near}? To label a model, use --meta")
    chosen, unused = arguments.choose(start.last, program, parameters, literal, revision=revision)
    if start.module:
        notices.say(f"python -m {shlex.join([start.module, *chosen])}")
    elif chosen not in ([], ["train"]):
        notices.say(f"python {shlex.join([program.name, *chosen])}")
    if unused:  # polyshare.verify.checks.report finds these words
        notices.warn(f"{program.name} seems to ignore parameters; declare options, or read SM_HPS: {', '.join(unused)}")
    started = ["-m", start.module] if start.module else [str(program)]
    return [sys.executable, *started, *chosen]


if __name__ == "__main__":
    main(*sys.argv[1:])
