"""`python -m tests.seeded.guarantees --histories 10000` plays 10,000 seeds on all cores; `--seed S` traces one."""

import argparse
import multiprocessing
import os
import sys
import time

from harness.seed import SEED
from harness.worlds import quick_catalogues
from tests.seeded.guarantees.history import play

REPORT_EVERY = 50  # histories; `--first` resumes an interrupted run


def main():
    parser = argparse.ArgumentParser(prog="python -m tests.seeded.guarantees", description=__doc__)
    parser.add_argument("--histories", type=int, default=100)
    parser.add_argument("--first", type=int, default=SEED, help="the first seed; by default TEST_SEED, or 0")
    parser.add_argument("--seed", type=int, help="replay this history and print its trace")
    parser.add_argument("--workers", type=int, default=os.cpu_count() or 1)
    options = parser.parse_args()
    if options.seed is not None:
        outcome = play(options.seed)
        print(*outcome.trace, f"{len(outcome.problems)} problems", sep="\n")
        return int(bool(outcome.problems))
    begun, failed = time.monotonic(), 0
    seeds = range(options.first, options.first + options.histories)
    with multiprocessing.get_context("spawn").Pool(
        options.workers, quick_catalogues.install, maxtasksperchild=500
    ) as pool:
        for played, outcome in enumerate(pool.imap(play, seeds), start=1):
            if outcome.problems:
                failed += 1
                print(f"seed {outcome.seed}:", *outcome.problems, sep="\n  ", flush=True)
            if played % REPORT_EVERY == 0 or played == len(seeds):
                seconds = time.monotonic() - begun
                print(f"seeds {seeds.start} to {outcome.seed}: {seconds:.0f} s, {failed} failed", flush=True)
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main())
