"""`make costs`: runs pytest, and prints the CPU time of each test and the branches that only it takes.

The first test that uses a fixture pays for it. Sandboxes count for the CPU time, but not for the branches.
"""

import json
import shutil
import subprocess
import sys
import time
from collections import Counter, defaultdict
from contextlib import suppress

import psutil

from tools.costs import probes

_PAUSE = 0.4  # seconds between two samples


def main():
    shutil.rmtree(probes.FOLDER, ignore_errors=True)
    probes.FOLDER.mkdir(parents=True)
    try:
        branches = probes.install()
        with subprocess.Popen([sys.executable, "-m", "pytest", "-p", "tools.costs.plugin", *sys.argv[1:]]) as run:
            samples = list(_sample_while(run))
    finally:
        probes.remove()
    _report(samples, len(branches))
    sys.exit(run.returncode)


def _sample_while(run):
    """Yield the time, a worker's number, and the CPU seconds that its processes have used since the last sample."""
    before = {}
    while run.poll() is None:
        now = dict(_processes())
        inherited = Counter()  # a parent's time includes the children that it has waited for
        for pid in before.keys() - now.keys():
            _, heir, seconds = before[pid]
            while heir in before and heir not in now:
                heir = before[heir][1]
            inherited[heir] += seconds
        for pid, (worker, _, seconds) in now.items():
            counted = before[pid][2] if pid in before else 0
            yield time.time(), worker, max(0, seconds - counted - inherited[pid])
        before = now
        time.sleep(_PAUSE)


def _processes():
    """Yield the id of each process of a worker, with the worker's number, the parent's id and the CPU seconds."""
    for process in psutil.process_iter():
        with suppress(psutil.Error):
            limit, _ = process.rlimit(psutil.RLIMIT_MSGQUEUE)
            if worker := limit % probes.WORKERS:
                yield process.pid, (worker, process.ppid(), sum(process.cpu_times()[:4]))


def _report(samples, branch_count):
    used_by_worker = defaultdict(list)
    for moment, worker, used in samples:
        if used:
            used_by_worker[worker].append((moment, used))
    seconds, taken = Counter(), defaultdict(set)
    for file in probes.FOLDER.glob("tests-*.jsonl"):
        for test in map(json.loads, file.read_text().splitlines()):
            function = test["id"].partition("[")[0]
            of_worker = used_by_worker[test["worker"]]
            seconds[function] += sum(used for moment, used in of_worker if test["began"] < moment <= test["ended"])
            taken[function].update(test["branches"])
    takers = Counter(branch for branches in taken.values() for branch in branches)
    print("CPU seconds, branches that no other test takes, test")
    for function, cost in reversed(seconds.most_common()):
        print(f"{cost:7.1f} {sum(takers[branch] == 1 for branch in taken[function]):4d}  {function}")
    print(f"{seconds.total():.0f} s in all; {len(takers)} of {branch_count} branches")


if __name__ == "__main__":
    main()
