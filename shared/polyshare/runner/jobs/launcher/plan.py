"""The launcher's instructions for a training of contract revision 3 or later."""

from __future__ import annotations

import json
import re
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import TypedDict

from . import install

_SANDBOX_PATH = re.compile(r"(?<![\w/.-])/opt/(ml|polyshare)(?![\w.-])")
FILE = "plan.json"
# The launcher writes these lists of paths to the output folder. It writes the last two only if it took the model from
# the working folder.
WORK_LIST = "polyshare-work.json"  # the files that the program left, apart from the model
TAKEN = "polyshare-taken.json"  # the checkpoints that the model doesn't need
UNRECOGNISED = "polyshare-unrecognised.json"  # the files that joined the model only because none is a known model


class RegisteredResult(TypedDict):
    """The result of the training that a run repeats: by path, each file's digest as sha256:HEX."""

    model: dict[str, str]
    spare: dict[str, str]  # the checkpoints that the training left out of its model


@dataclass(frozen=True)
class LaunchPlan:
    program: str
    arguments: list[str]  # the user's literal ones
    library: str | None  # the environment's package `polyshare`; None if the training is not observed
    wall_seconds: float
    memory_bytes: int
    revision: int
    restored: list[str] = field(default_factory=list)  # files of an earlier attempt or training, the oldest first
    registered: RegisteredResult | None = None  # only in a repetition

    def write(self, file: Path) -> None:
        file.write_text(json.dumps(asdict(self)))

    @classmethod
    def read(cls, file: Path) -> LaunchPlan:
        """Read a plan. In a sandbox without mounts, paths such as /opt/ml are replaced by the real ones."""
        return cls(**json.loads(_SANDBOX_PATH.sub(lambda found: install.ROOT + found[0], file.read_text())))
