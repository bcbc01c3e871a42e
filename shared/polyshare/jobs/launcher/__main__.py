"""`launcher python ARGUMENT…` or `launcher source PROGRAM`: install the job's packages, then become that program."""

from __future__ import annotations

import json
import os
import shlex
import sys
from pathlib import Path

from . import arguments, install


def main(mode: str, *command: str) -> None:
    code = Path(os.environ["SM_MODULE_DIR"]) if mode == "source" else None
    install.set_up(Path.home() / ".polyshare", [code, code / "src"] if code else [])
    line = _source_command(code, code / command[0]) if code else [sys.executable, *command]
    try:
        os.execv(line[0], line)  # noqa: S606
    except OSError as error:
        sys.exit(f"can't start {line[0]}, or the interpreter in its first line: {error.strerror}")


def _source_command(code: Path, program: Path) -> list[str]:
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
    chosen, unused = arguments.choose(code, program, parameters)
    if chosen not in ([], ["train"]):
        print(f"polyshare: python {shlex.join([program.name, *chosen])}", flush=True)
    if unused:
        warning = f"{program.name} seems to ignore parameters; declare options, or read SM_HPS: {', '.join(unused)}"
        Path(os.environ["SM_OUTPUT_DIR"], arguments.WARNING).write_text(warning)
    return [sys.executable, str(program), *chosen]


if __name__ == "__main__":
    main(*sys.argv[1:])
