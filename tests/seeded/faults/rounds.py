"""Real processes under load, killed with kill -9 at random moments, round after round; then all assets are checked.

`python -m tests.seeded.faults --rounds 100 [--seed S]`: no acknowledged asset may be lost or duplicated, each must
reach its final state, and the ledger must have exactly the registered records.
"""

from __future__ import annotations

import random
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path

from harness.machines.machine import PARTS, Machine
from tests.seeded.faults.books import check
from tests.seeded.faults.load import Load

_STUCK = 300.0  # seconds without an acknowledgement that count as a hang


def run(rounds: int, seed: int, folder: Path, say: Callable[[str], None] = print) -> Counter[str]:
    """Returns counts of acknowledged operations and kills. Raises AssertionError that names the violation."""
    chance = random.Random(seed)
    machine = Machine(folder, XDG_STATE_HOME=str(folder / "state"))
    counts: Counter[str] = Counter()
    try:
        url = machine.up()["url"]
        with Load(machine, seed) as load:
            for number in range(rounds):
                _wait_for_progress(load)
                time.sleep(chance.uniform(0, 1.5))
                killed = _strike(machine, chance, number, rounds)
                counts.update(killed)
                assert machine.state["url"].startswith(url), "the stack came back at another address"
                say(f"round {number + 1}/{rounds}: killed {', '.join(killed)}; {load.summary()}")
            load.finish()
        counts.update(load.ledger.counts())
        check(machine, load.ledger, folder, say)
    finally:
        machine.clean()
    return counts


def _strike(machine: Machine, chance: random.Random, number: int, rounds: int) -> list[str]:
    """Kill some or all processes and wait for the stack to recover, sometimes without its database."""
    lose_database = rounds > 1 and number % max(rounds // 4, 2) == 1
    everything = lose_database or number % 10 == 9 or (rounds < 10 and number == rounds - 1)
    named = (*PARTS, "supervisor")
    killed = machine.kill(*(named if everything else chance.sample(named, chance.randint(1, len(named)))))
    if "supervisor" in killed:
        machine.wait_until_dead()
        if lose_database:
            for path in machine.layout.data.glob("catalogue.sqlite*"):
                path.unlink()
            machine.polyshare("rebuild", "--json")
            killed.append("database")
        machine.up()
    return killed


def _wait_for_progress(load: Load) -> None:
    """Wait for a new acknowledgement; otherwise kills would only ever hit starting processes."""
    before, deadline = len(load.ledger.names), time.monotonic() + _STUCK
    while len(load.ledger.names) == before:
        load.raise_unexpected_errors()
        assert time.monotonic() < deadline, f"nothing was acknowledged in {_STUCK:.0f} s: {load.summary()}"
        time.sleep(0.05)
