"""Runs the program of an evaluation in its own environment."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from harness.translation import workshop
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.runner.translation.pipeline import Translated


def command(made: Translated, data: Path, out: Path, **parameters: object) -> list[str]:
    """The command that writes out/evaluation.json."""
    out.mkdir()
    rules = read_certificate(made.certificate).rules()
    options = {"rules": rules, "parameters": parameters, "by": None, "least_rows": 1, "blind": False}
    (out / "options.json").write_text(json.dumps(options))
    programs = workshop.prepare("uv:gate").programs
    assert programs is not None
    paths = {"model": made.model.parent, "data": data, "options": out / "options.json", "out": out}
    flags = [f"--{name}={path}" for name, path in paths.items()]
    return [str(programs.parent / "venv" / "bin" / "python"), str(programs / "evaluate.py"), *flags]


def evaluated(made: Translated, data: Path, out: Path, **parameters: object) -> Any:
    workshop.run("uv:gate", *command(made, data, out, **parameters)[1:])
    return json.loads((out / "evaluation.json").read_bytes())
