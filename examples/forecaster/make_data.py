"""Writes made-up hourly readings of a greenhouse: spring.csv to learn from, and the later summer.csv.

Each row has the readings of one hour, which are the targets, and a window with those of the hours before it.
"""

import csv
import math
import random
from datetime import datetime, timedelta

WINDOW = 6  # hours
START = datetime.fromisoformat("2025-05-01")
chance = random.Random(0)  # noqa: S311

readings, weather = [], 0.0
for hour in range(1100):
    weather = 0.95 * weather + chance.gauss(0, 0.3)
    warmth = 5 * math.sin(2 * math.pi * hour / 24) + weather
    readings.append((round(22 + warmth, 2), round(65 - 2 * warmth + chance.gauss(0, 0.3), 2)))

window = [f"{name}_{back}h_before" for back in range(1, WINDOW + 1) for name in ("temperature", "humidity")]
for name, hours in (("spring.csv", range(WINDOW, 744)), ("summer.csv", range(744, len(readings)))):
    with open(name, "w", newline="") as file:
        table = csv.writer(file)
        table.writerow(["at", *window, "temperature", "humidity"])
        for hour in hours:
            earlier = [value for back in range(1, WINDOW + 1) for value in readings[hour - back]]
            table.writerow([START + timedelta(hours=hour), *earlier, *readings[hour]])
