"""Trains, translates and predicts generated tables. `--trainer sklearn --seeds 17 --keep FOLDER` repeats one case."""

from __future__ import annotations

import argparse
import shutil
import sys
import tempfile
from collections import Counter
from pathlib import Path

from harness.seed import SEED
from tests.translation.tables import cases
from tests.translation.tables.journey import Outcome, travel
from tests.translation.tables.residents import Residents

_SHARES = {"sklearn": 0.74, "boosting": 0.2, "torch": 0.02, "tensorflow": 0.02, "jax": 0.02}  # of the cases


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.translation.tables", description=__doc__)
    parser.add_argument("--cases", type=int, default=2000, help="the number of cases of all trainers together")
    parser.add_argument("--first", type=int, default=SEED, help="the first seed; by default TEST_SEED, or 0")
    parser.add_argument("--trainer", choices=list(_SHARES), nargs="+", default=list(_SHARES))
    parser.add_argument("--seeds", type=int, nargs="+", help="run only these seeds")
    parser.add_argument("--keep", type=Path, help="a folder for the files of the cases with faults")
    options = parser.parse_args()
    faults = 0
    for trainer in options.trainer:
        count = round(options.cases * _SHARES[trainer])
        seeds = options.seeds or range(options.first, options.first + count)
        with Residents() as residents:
            outcomes = [_play(trainer, seed, residents, options.keep) for seed in seeds]
        _report(trainer, outcomes)
        faults += sum(one.kind == "fault" for one in outcomes)
    return int(faults > 0)


def _play(trainer: str, seed: int, residents: Residents, keep: Path | None) -> Outcome:
    case = cases.generate(trainer, seed)
    with tempfile.TemporaryDirectory() as folder:
        outcome = travel(case, residents, Path(folder))
        if outcome.kind == "fault":
            print(f"seed {seed}: {case}\n  {outcome.detail[:600]}", flush=True)
            if keep:
                shutil.copytree(folder, keep / f"{trainer}-{seed}", dirs_exist_ok=True)
    return outcome


def _report(trainer: str, outcomes: list[Outcome]) -> None:
    kinds = Counter(one.kind for one in outcomes)
    counts = f"{kinds['agrees']} agree, {kinds['refused']} refused, {kinds['fault']} faults"
    print(f"uv:{trainer}: {len(outcomes)} tables, {counts}", flush=True)
    for cause, count in Counter(one.detail for one in outcomes if one.kind == "refused").most_common():
        print(f"  {count} refused: {cause}", flush=True)


if __name__ == "__main__":
    sys.exit(main())
