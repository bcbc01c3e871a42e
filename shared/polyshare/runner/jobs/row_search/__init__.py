"""Searches a trained model's files for values of its data's rows. docs/reference/model-privacy.md lists what it finds.

It reads only the files that the training has left, so it serves every kind of training, and no program can switch it
off. `suspects` and `tables` list the values that may come from rows, and `data` counts the rows that have them. They
read hostile files, so they run in the child process `__main__`. No code of a file runs.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

from polyshare.core.domain.row_values import Reveal, RowValueFinding, from_field

_TIMEOUT = 600  # seconds, on a busy machine
_SMALL_ARROW = {"OMP_NUM_THREADS": "1", "OPENBLAS_NUM_THREADS": "1", "ARROW_DEFAULT_MEMORY_POOL": "system"}
_NOT_SEARCHED = RowValueFinding(Reveal.ROWS, "any values in the model's files, which polyshare could not search")


def find_row_values(
    model: Path,
    channels: Path,
    metrics: Path | None,
    parameters: Mapping[str, str] | None = None,
    source: Mapping[str, Path] | None = None,
) -> list[RowValueFinding]:
    """Returns the findings about values of the data's rows in the folder `model`. A failed search is a finding too.

    `channels` has a folder for each input. The data are parsed with the training's `parameters`. The names in the file
    `metrics` are searched too, because the model's readers see them. So are the tables of the training's source code,
    which `source` has by their paths.
    """
    environ = {name: value for name, value in os.environ.items() if name.startswith(("PYTHON", "LD_"))} | _SMALL_ARROW
    command = [sys.executable, "-P", "-m", __name__, str(model), str(channels), str(metrics or "")]
    tables = {path: str(file) for path, file in (source or {}).items()}
    stated = json.dumps({"parameters": dict(parameters or {}), "source": tables}).encode()
    try:
        done = subprocess.run(command, input=stated, env=environ, capture_output=True, timeout=_TIMEOUT, check=True)
    except (subprocess.SubprocessError, OSError):
        return [_NOT_SEARCHED]
    return from_field(done.stdout.decode())
