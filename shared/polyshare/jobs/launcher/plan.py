"""The launcher's instructions for a training of contract revision 3."""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass
from pathlib import Path

FILE = "plan.json"


@dataclass(frozen=True)
class Plan:
    program: str
    arguments: list[str]  # the user's literal ones
    library: str | None  # the environment's package `polyshare`; None if the training is not observed
    wall_seconds: float
    memory_bytes: int

    def write(self, file: Path) -> None:
        file.write_text(json.dumps(asdict(self)))

    @classmethod
    def read(cls, file: Path) -> Plan:
        return cls(**json.loads(file.read_bytes()))
