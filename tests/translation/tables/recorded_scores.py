"""Checks that a recorded score agrees with the saved model's score on fresh rows and machines, or has a warning.

`--trainer boosting --seeds 17` repeats one case.
"""

from __future__ import annotations

import argparse
import json
import math
import re
import sys
import tempfile
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

import numpy as np

from harness.samples.parcels import write
from harness.seed import SEED
from tests.translation.tables import fleets
from tests.translation.tables.fleets import FRESH_PARTS, LAYOUTS, TARGET
from tests.translation.tables.residents import Residents

_ORACLE = Path(__file__).with_name("native_answers.py")
_FOREST = {"estimator": "random_forest", "n_estimators": 20}
_NETWORK = {"hidden_layer_sizes": [32], "learning_rate_init": 0.01, "max_iter": 30}
_CATBOOST = {"estimator": "catboost", "depth": 4, "border_count": 32}
# The parameters of each trainer, and whether the target has classes. Their number shares no factor with the layouts'.
_TRAININGS: dict[str, list[tuple[dict[str, object], bool]]] = {
    "sklearn": [(_FOREST, True), (_FOREST, False), ({}, True), ({"estimator": "k_neighbors"}, False), ({}, False)],
    "boosting": [
        (_CATBOOST | {"iterations": 100, "eval_metric": "PRAUC"}, True),
        ({"estimator": "xgboost", "eval_metric": "map"}, True),
        ({"estimator": "lightgbm"}, False),
        (_CATBOOST | {"iterations": 100, "eval_metric": "Kappa"}, True),
        ({"estimator": "xgboost"}, False),
        ({"estimator": "lightgbm", "boosting_type": "dart", "n_estimators": 40}, True),
        (_CATBOOST, False),
    ],
    **{name: [(_NETWORK, True), (_NETWORK, False)] for name in ("torch", "tensorflow", "jax")},
}
_DOUBT = re.compile(r"^warning: .*(too high|unsteady|says little|holds only)", re.MULTILINE)
_NO_SCORE = re.compile(r"^warning: there is no validation score.*", re.MULTILINE)
_SLACK = 0.04  # the saved model has learnt from more rows than those of the folds
_STANDARD_ERRORS = 3
MAX_EXCUSED = 0.25  # the share of the cases that may pass by a warning or a refusal


@dataclass(frozen=True)
class Outcome:
    """A score that `agrees` can still have a warning. One that is `excused` disagrees, and has a warning."""

    kind: Literal["agrees", "excused", "refused", "fault"]
    detail: str
    warning: str = ""


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.translation.tables.recorded_scores", description=__doc__)
    parser.add_argument("--cases", type=int, default=180, help="the number of cases of each trainer")
    parser.add_argument("--first", type=int, default=SEED, help="the first seed; by default TEST_SEED, or 0")
    parser.add_argument("--trainer", choices=list(_TRAININGS), nargs="+", default=["sklearn", "boosting"])
    parser.add_argument("--seeds", type=int, nargs="+", help="run only these seeds")
    options = parser.parse_args()
    seeds = options.seeds or range(options.first, options.first + options.cases)
    found = []
    for trainer in options.trainer:
        with Residents() as residents:
            outcomes = play(trainer, seeds, residents)
        print(f"uv:{trainer}: {summary(outcomes)}", flush=True)
        found += problems(outcomes)
    print(*found, sep="\n")
    return int(bool(found))


def play(trainer: str, seeds: Iterable[int], residents: Residents) -> list[Outcome]:
    """Consecutive seeds take the layouts and the trainer's parameters in turn."""
    outcomes = []
    for seed in seeds:
        with tempfile.TemporaryDirectory() as folder:
            outcomes.append(_play(trainer, seed, residents, Path(folder)))
    return outcomes


def summary(outcomes: list[Outcome]) -> str:
    kinds = Counter(one.kind for one in outcomes)
    warnings = Counter(one.warning for one in outcomes if one.warning)
    counts = f"{kinds['agrees']} agree, {kinds['excused']} excused, {kinds['refused']} refused, {kinds['fault']} faults"
    return f"{len(outcomes)} datasets, {counts}; {warnings.total()} with a warning: {dict(warnings)}"


def problems(outcomes: list[Outcome]) -> list[str]:
    """The faults. Too many warnings or refusals are one too, since they would hide the others."""
    found = [one.detail for one in outcomes if one.kind == "fault"]
    excuses = [one.detail for one in outcomes if one.kind in ("excused", "refused")]
    if len(excuses) > MAX_EXCUSED * len(outcomes):
        found.append(f"too many cases pass only by a warning or a refusal: {excuses}")
    return found


def _play(trainer: str, seed: int, residents: Residents, folder: Path) -> Outcome:
    name = list(LAYOUTS)[seed % len(LAYOUTS)]
    parameters, classes = _TRAININGS[trainer][seed % len(_TRAININGS[trainer])]
    fleet = fleets.generate(np.random.default_rng(seed), LAYOUTS[name], classes=classes)
    case = f"uv:{trainer}, seed {seed}, {name}, {parameters}"
    _write_inputs(fleet, parameters, folder)

    environment = residents.prepare(f"uv:{trainer}")
    log = folder / "log"
    is_trained = residents.run(environment, [str(environment.programs / "train.py")], log, root=folder)
    if (failure := folder / "output/failure").exists():
        return Outcome("refused", f"{case}: {failure.read_text('utf-8')}")
    if not is_trained or not residents.run(environment, [str(_ORACLE), str(folder)], log):
        return Outcome("fault", f"{case}: crashed: {log.read_text()[-300:]}")

    report = (folder / "output/reader-messages.txt").read_text("utf-8")
    if reason := _NO_SCORE.search(report):
        return Outcome("refused", f"{case}: {reason[0]}")
    recorded, fresh, tolerance = _scores(fleet, folder, classes=classes)
    doubt = _DOUBT.search(report)
    warning = doubt[1] if doubt else ""
    detail = f"{case}: recorded {recorded:.2f}, fresh {fresh:.2f} ± {tolerance:.2f}"
    if doubt and not LAYOUTS[name].has_machines:
        return Outcome("fault", f"{detail}; independent rows get the {doubt[0]}", warning)
    if abs(recorded - fresh) <= tolerance:
        return Outcome("agrees", detail, warning)
    return Outcome("excused" if doubt else "fault", detail, warning)


def _write_inputs(fleet: fleets.Fleet, parameters: dict[str, object], folder: Path) -> None:
    texts = {name: value if isinstance(value, str) else json.dumps(value) for name, value in parameters.items()}
    files = {f"input/data/train/{path}": frame.to_csv(index=False) for path, frame in fleet.files.items()}
    files["input/config/hyperparameters.json"] = json.dumps({"target": TARGET, **texts})
    files["fresh/train/rows.csv"] = files["fresh/test/fresh.csv"] = fleet.fresh.to_csv(index=False)
    write(folder, files)
    (folder / "model").mkdir()
    (folder / "output").mkdir()


def _scores(fleet: fleets.Fleet, folder: Path, *, classes: bool) -> tuple[float, float, float]:
    """The recorded score, the score on the fresh rows, and the difference that chance explains.

    The score is the accuracy, or else R² with the variance of the fresh rows.
    """
    stored = json.loads((folder / "output/metrics.json").read_bytes())
    metrics = {name.removeprefix("optimistic_"): value for name, value in stored.items()}
    answers = np.load(folder / "native.npz")
    true = fleet.fresh[TARGET].to_numpy()
    if classes:
        recorded = metrics["validation_accuracy"]
        of_rows = answers["label"] == true
    else:
        recorded = 1 - metrics["validation_rmse"] ** 2 / true.var()
        of_rows = 1 - (answers["numbers"].ravel() - true) ** 2 / true.var()
    of_parts = of_rows.reshape(FRESH_PARTS, -1).mean(axis=1)
    validated_parts = fleet.parts * metrics["validation_rows"] / metrics["train_rows"]
    standard_error = of_parts.std() * math.sqrt(1 / validated_parts + 1 / FRESH_PARTS)
    return recorded, of_parts.mean(), _SLACK + _STANDARD_ERRORS * standard_error


if __name__ == "__main__":
    sys.exit(main())
