"""`python -m benchmarks [NAME …]`: measures polyshare and its peers in the same run.

Exits with 1 if a ratio is worse than the recorded one.
"""

from __future__ import annotations

import argparse
import json
import sys
import time

from benchmarks.measure import Row, run_alone
from benchmarks.verdicts import entries_of, read_record, verdict, write_record
from harness.paths import ROOT

BENCHES = (
    "hashing",
    "upload",
    "azure_store",
    "small_files",
    "updates",
    "deliveries",
    "hub",
    "interfaces",
    "anchor",
    "functions",
    "reads",
    "submissions",
    "register",
    "inbox",
    "growing_folder",
    "path",
    "pages",
    "proofs",
    "check",
    "translation",
    "pretrained",
    "predict",
    "run_tables",
    "images",
    "windows",
    "standalone",
    "evaluate",
    "tables",
    "growth",
    "jobs",
    "observer",
    "edit_loop",
    "serve",
    "serve_rate",
    "waiting",
)
LAST_RUN = ROOT / ".make/benchmarks"  # a file with the rows of each benchmark


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"of {', '.join(BENCHES)}; all where none is named")
    parser.add_argument("--record", action="store_true", help="measure nothing, but record the last run's figures")
    chosen = parser.parse_args()
    unknown = set(chosen.names) - set(BENCHES)
    if unknown:
        parser.error(f"there is no bench {', '.join(sorted(unknown))}: there are {', '.join(BENCHES)}")
    names = chosen.names or BENCHES
    if chosen.record:
        record_last_run(names)
    else:
        measure(names)


def measure(names: list[str]) -> None:
    record, rows, verdicts = read_record(), [], []
    LAST_RUN.mkdir(parents=True, exist_ok=True)
    try:
        for name in names:
            started = time.monotonic()
            print(f"{name} …", file=sys.stderr, flush=True)
            measured, earlier = run_alone(name), record.get(name, {})
            print(f"{name}: {time.monotonic() - started:.0f} s", file=sys.stderr, flush=True)
            (LAST_RUN / f"{name}.json").write_text(json.dumps(measured))
            rows += measured
            verdicts += [verdict(row, earlier) for row in measured]
    finally:  # also print the results from before a failure
        print(aligned(rows, [found.text for found in verdicts]))
    if any(found.fails for found in verdicts):
        sys.exit(1)


def record_last_run(names: list[str]) -> None:
    record = read_record()
    for name in names:
        file = LAST_RUN / f"{name}.json"
        if not file.exists():
            sys.exit(f"{name} has not run in this checkout: make bench BENCH={name}")
        record[name] = entries_of(json.loads(file.read_text()))
    write_record({name: record[name] for name in BENCHES if name in record})
    print("recorded; make generate updates the manual")


def aligned(rows: list[Row], verdicts: list[str]) -> str:
    """A table for a terminal."""
    fields = ("what", "ours", "peer", "ratio")
    table = [(*fields, "")]
    for row, text in zip(rows, verdicts, strict=True):
        table.append((*("" if row[name] is None else str(row[name]) for name in fields), text))
    widths = [max(map(len, column)) for column in zip(*table, strict=True)]
    return "\n".join("  ".join(map(str.ljust, line, widths)).rstrip() for line in table)


if __name__ == "__main__":
    main()
