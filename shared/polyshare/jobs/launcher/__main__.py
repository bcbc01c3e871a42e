"""`launcher python ARGUMENT…` or `launcher source PROGRAM`: install the job's packages, then become that program."""

from __future__ import annotations

import json
import os
import shlex
import sys
from pathlib import Path

from . import arguments, install, package


def main(mode: str, *command: str) -> None:
    installed = Path.home() / ".polyshare"
    install.set_up(installed)
    if mode == "source":
        code = Path(os.environ["SM_MODULE_DIR"])
        line = _source_command(code, code / command[0], installed)
    else:
        line = [sys.executable, *command]
    try:
        os.execv(line[0], line)  # noqa: S606
    except OSError as error:
        sys.exit(f"can't start {line[0]}, or the interpreter in its first line: {error.strerror}")


def _source_command(code: Path, program: Path, installed: Path) -> list[str]:
    start = package.prepare(code, program, installed / ".source")  # before the source's modules are importable
    install.add_to_path(installed, start.first, start.last)
    os.chdir(code)
    os.environ["PWD"] = str(code)
    for file in code.rglob("*"):  # a manifest has no modes
        file.chmod(0o755)
        if file.name == ".polyshare-folder":  # see transport.folder.empty_folders
            file.unlink()
    parameters = json.loads(os.environ["SM_HPS"])
    everything = arguments.as_sagemaker(parameters)
    os.environ["SM_USER_ARGS"] = json.dumps(everything)
    if program.suffix == ".sh":
        shell = [] if program.read_bytes().startswith(b"#!") else ["/bin/sh"]
        return [*shell, str(program), *everything]
    chosen, unused = arguments.choose(start.last, program, parameters)
    if start.module:
        print(f"polyshare: python -m {shlex.join([start.module, *chosen])}", flush=True)
    elif chosen not in ([], ["train"]):
        print(f"polyshare: python {shlex.join([program.name, *chosen])}", flush=True)
    if unused:
        warning = f"{program.name} seems to ignore parameters; declare options, or read SM_HPS: {', '.join(unused)}"
        Path(os.environ["SM_OUTPUT_DIR"], arguments.WARNING).write_text(warning)
    started = ["-m", start.module] if start.module else [str(program)]
    return [sys.executable, *started, *chosen]


if __name__ == "__main__":
    main(*sys.argv[1:])
