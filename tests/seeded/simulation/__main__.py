"""`python -m tests.seeded.simulation --histories 10000` plays 10,000 seeds on all cores; `--seed S` traces one."""

from __future__ import annotations

import argparse
import multiprocessing
import os
import sys
import time

from harness.seed import SEED
from tests.seeded.simulation.history import Outcome, play

_SHOWN = 30  # lines of a trace


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.seeded.simulation", description=__doc__)
    parser.add_argument("--histories", type=int, default=1000)
    parser.add_argument("--first", type=int, default=SEED, help="the first seed; by default TEST_SEED, or 0")
    parser.add_argument("--seed", type=int, help="replay this history and print its trace")
    parser.add_argument("--workers", type=int, default=os.cpu_count() or 1)
    options = parser.parse_args()
    if options.seed is not None:
        outcome = play(options.seed, log=print)
        print(*outcome.problems or ["all holds"], sep="\n")
        return int(bool(outcome.problems))
    return _play_all(range(options.first, options.first + options.histories), options.workers)


def _play_all(seeds: range, workers: int) -> int:
    begun = time.monotonic()
    done = assets = lost = 0
    failed: list[Outcome] = []
    with multiprocessing.get_context("spawn").Pool(workers) as pool:
        for outcome in pool.imap_unordered(play, seeds, chunksize=8):
            done, assets, lost = done + 1, assets + outcome.assets, lost + bool(outcome.was_lost)
            if outcome.problems:
                failed.append(outcome)
                print(f"\nseed {outcome.seed}:", *outcome.problems[:5], sep="\n  ", flush=True)
            if done % 50 == 0:
                rate = done / (time.monotonic() - begun)
                print(f"\r{done} of {len(seeds)} histories, {rate:.1f} a second", end="", flush=True)
    print(
        f"\n{done} histories, {assets} assets acknowledged, the database lost in {lost}, "
        f"{time.monotonic() - begun:.0f} s, {len(failed)} failed"
    )
    for outcome in sorted(failed, key=lambda failed: failed.seed)[:3]:
        print(f"\nseed {outcome.seed} (python -m tests.seeded.simulation --seed {outcome.seed}):")
        print(*outcome.trace[-_SHOWN:], *outcome.problems, sep="\n")
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main())
