"""`make test-release`: runs the suites that CI leaves out, and prints which of them have passed on this commit.

After an interruption or a failure, run it again: it leaves out the suites and tests that passed on the same code.
Two runs with different suites can share a checkout, but the benchmarks need an idle machine.
"""

import argparse
import sys

from harness.paths import ROOT
from tools.suites.catalogue import SUITES
from tools.suites.runs import Suite, changed_since


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"of {', '.join(SUITES)}; all if none is named")
    parser.add_argument("--status", action="store_true", help="only print the results")
    chosen = parser.parse_args()
    if unknown := set(chosen.names) - set(SUITES):
        parser.error(f"there is no suite {', '.join(sorted(unknown))}: there are {', '.join(SUITES)}")

    suites = {name: Suite(ROOT, name, steps) for name, steps in SUITES.items()}
    selected = [suites[name] for name in chosen.names or SUITES]
    if not chosen.status:
        if uncommitted := changed_since(ROOT, "HEAD"):
            parser.error(f"results belong to a commit, so commit these files first: {', '.join(uncommitted)}")
        for suite in selected:
            suite.run()

    for suite in suites.values():
        print(f"{suite.name:<12} {suite.status()}")
    if not all(suite.has_passed() for suite in selected):
        sys.exit(1)


if __name__ == "__main__":
    main()
