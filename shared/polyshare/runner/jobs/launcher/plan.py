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
WORK_LIST = "polyshare-work.json"  # the launcher's answer, in the output folder: the other files that the program left
TAKEN = "polyshare-taken.json"  # likewise, if it took the model from the working folder: the spare checkpoints
UNRECOGNISED = "polyshare-unrecognised.json"  # and the files that it took, only because none is a known model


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
    restored: list[str] = field(default_factory=list)  # the working folder's state, the oldest file first
    registered: RegisteredResult | None = None  # only in a repetition

    def write(self, file: Path) -> None:
        file.write_text(json.dumps(asdict(self)))

    @classmethod
    def read(cls, file: Path) -> LaunchPlan:
        """In a sandbox without mounts, the plan gets the real paths."""
        return cls(**json.loads(_SANDBOX_PATH.sub(lambda found: install.ROOT + found[0], file.read_text())))
