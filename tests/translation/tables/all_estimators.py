"""Translates every classifier, regressor and outlier detector of scikit-learn, and reports the share that agrees."""

from __future__ import annotations

import argparse
import json
import sys
import tempfile
from collections import Counter
from pathlib import Path

from polyshare.runner.translation.pipeline import TranslationFailed
from tests.translation.tables import comparison
from tests.translation.tables.journey import Outcome
from tests.translation.tables.residents import Residents

_FIT = Path(__file__).with_name("fit_estimators.py")


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.translation.tables.all_estimators", description=__doc__)
    parser.add_argument("names", nargs="*", help="only these estimators")
    names = parser.parse_args().names
    with Residents() as residents:
        found = outcomes(residents, names)
    for name, outcome in found.items():
        if outcome.kind != "agrees":
            print(f"{name}: {outcome.kind}: {outcome.detail[:400]}")
    kinds = Counter(one.kind for one in found.values())
    print(f"{len(found)} estimators, {kinds['agrees']} agree, {kinds['refused']} refused, {kinds['fault']} faults")
    return int(kinds["fault"] > 0)


def outcomes(residents: Residents, names: list[str]) -> dict[str, Outcome]:
    """The outcome of these estimators, or of all. An estimator agrees if it does so in each of its tasks."""
    with tempfile.TemporaryDirectory() as folder:
        _run(residents, Path(folder))
        tasks = json.loads(Path(folder, "names.json").read_text())
    return {name: _worst([_translate(residents, name, task) for task in tasks[name]]) for name in names or tasks}


def _worst(found: list[Outcome]) -> Outcome:
    return max(found, key=lambda one: ("agrees", "refused", "fault").index(one.kind))


def _translate(residents: Residents, name: str, task: str) -> Outcome:
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        _run(residents, folder, name, task)
        try:
            made = residents.translate(folder / "model", folder / "data", folder / "translation")
        except TranslationFailed as error:
            is_refused_by_name = f"there is no ONNX conversion of {name}: use " in str(error)
            return Outcome("refused" if is_refused_by_name else "fault", f"{task}: {error}")
        difference = comparison.difference(made, folder / "fresh.csv", folder / "native.npz", has_names=False)
    return Outcome("fault", f"{task}: {difference}") if difference else Outcome("agrees")


def _run(residents: Residents, folder: Path, *arguments: str) -> None:
    log = folder / "fit.log"
    succeeded = residents.run(residents.prepare("uv:sklearn"), [str(_FIT), str(folder), *arguments], log)
    assert succeeded, log.read_text()


if __name__ == "__main__":
    sys.exit(main())
