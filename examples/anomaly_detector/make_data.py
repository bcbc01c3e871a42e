"""Writes made-up readings of a pump: healthy.csv to learn from, and inspected.csv with some known faults."""

import csv
import random

chance = random.Random(0)  # noqa: S311


def reading(*, fault: bool) -> list[float]:
    """A worn bearing gets warmer and vibrates more."""
    wear = chance.uniform(1, 4) if fault else 0
    load = chance.gauss(0, 1)
    temperature = 60 + 3 * load + chance.gauss(0, 1) + 4 * wear
    vibration = 2 + 0.2 * load + chance.gauss(0, 0.2) + 0.5 * wear
    current = 11 + load + chance.gauss(0, 0.3)
    return [round(value, 2) for value in (temperature, vibration, current)]


for name, rows, share_of_faults in (("healthy.csv", 1000, 0), ("inspected.csv", 600, 0.05)):
    with open(name, "w", newline="") as file:
        table = csv.writer(file)
        table.writerow(["temperature", "vibration", "current", "fault"])
        for _ in range(rows):
            fault = chance.random() < share_of_faults
            table.writerow([*reading(fault=fault), int(fault)])
