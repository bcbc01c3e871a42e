"""Writes made-up hourly readings of two greenhouses: spring.csv to learn from, and the later summer.csv."""

import csv
import math
import random
from datetime import datetime, timedelta

START = datetime.fromisoformat("2025-05-01")
chance = random.Random(0)  # noqa: S311

weather = {"north": 0.0, "south": 0.0}
for name, hours in (("spring.csv", range(744)), ("summer.csv", range(744, 1100))):
    with open(name, "w", newline="") as file:
        table = csv.writer(file)
        table.writerow(["at", "house", "temperature", "humidity"])
        for hour in hours:
            for house, earlier in weather.items():
                weather[house] = 0.95 * earlier + chance.gauss(0, 0.3)
                warmth = 5 * math.sin(2 * math.pi * hour / 24) + weather[house]
                humidity = 65 - 2 * warmth + chance.gauss(0, 0.3)
                table.writerow([START + timedelta(hours=hour), house, round(22 + warmth, 2), round(humidity, 2)])
