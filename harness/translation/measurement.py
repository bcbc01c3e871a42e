"""A test's measurement of one model, for docs/reference/translation-matrix.md. `make generate` collects them."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from harness.paths import ROOT
from harness.translation import workshop
from polyshare.runner.sandbox.run import Prepared
from polyshare.runner.translation.translators import GATE

FOLDER = ROOT / ".make" / "translation"
_MAX_FAILURE = 300  # characters


@dataclass
class Measurement:
    """The measured values, and the pinned environments of the translation by role."""

    values: dict[str, Any] = field(default_factory=dict)
    environments: dict[str, str] = field(default_factory=dict)

    def prepare(self, reference: str) -> Prepared:
        """Prepare an environment for a `Workshop`, and note its digest."""
        prepared = workshop.prepare(reference)
        role = "gate" if reference == GATE else "translator"
        self.environments[role] = prepared.reference
        return prepared


@contextmanager
def measuring(name: str, folder: Path = FOLDER) -> Iterator[Measurement]:
    """Save a model's measurement when the block ends. If the block fails, the measurement says why."""
    measurement = Measurement()
    try:
        yield measurement
    except (Exception, pytest.fail.Exception) as error:
        first_line = str(error).partition("\n")[0]
        measurement.values["failed"] = f"{type(error).__name__}: {first_line}"[:_MAX_FAILURE]
        _save(measurement, folder / f"{name}.json")
        raise
    _save(measurement, folder / f"{name}.json")


def _save(measurement: Measurement, path: Path) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps({**measurement.values, "environments": measurement.environments}))
