"""Small training programs whose own answers are the oracle for their translations.

A module of programs ends in `main(PROGRAMS)`. In a framework's environment, it writes a folder for each program.
"""

from __future__ import annotations

import contextlib
import json
import sys
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np


def main(programs: Sequence[Callable[[], None]]) -> None:
    """Run each program in its model's folder, below the folder on the command line."""
    for program in programs:
        folder = Path(sys.argv[1], program.__name__, "model")
        folder.mkdir(parents=True)
        with contextlib.chdir(folder):
            program()


def describe(**fields: Any) -> None:
    Path("signature.json").write_text(json.dumps(fields))


def record(answers: Mapping[str, Any]) -> None:
    """Save the program's answers, by the names of the translation's outputs."""
    Path("../answers.json").write_text(json.dumps({name: np.asarray(one).tolist() for name, one in answers.items()}))


def check(translated: Any, folder: Path, rows: Any) -> Any:
    """Assert that a translation answers `rows` as the program in `folder` did. Returns the certificate."""
    from polyshare.runner.translation import certificate
    from polyshare.toolkit.inference.predictor import Predictor

    document = certificate.decode_certificate(translated.certificate.read_bytes())
    answers = Predictor(translated.model, document.rules()).predict(rows).outputs
    for name, own in json.loads((folder / "answers.json").read_text()).items():
        if name == "label":
            assert len(set(own)) > 1
            assert answers[name].tolist() == own
        else:
            np.testing.assert_allclose(answers[name].reshape(np.shape(own)), own, rtol=1e-4, atol=1e-5)
    return document
