"""Real data as numpy arrays, for environments without pandas and scikit-learn. See real_data.py for their packages."""

from __future__ import annotations

import csv
import gettext
import json
from typing import Any

import numpy as np

from harness.paths import DATA

TABLES = {"wine": "wine_data.csv", "iris": "iris.csv", "cancer": "breast_cancer.csv"}


def split(*arrays: Any) -> list[Any]:
    """Three quarters of the rows of each array, and the rest as fresh rows: known, fresh, known, fresh, …"""
    order = np.random.default_rng(0).permutation(len(arrays[0]))
    cut = len(order) * 3 // 4
    return [array[rows] for array in arrays for rows in (order[:cut], order[cut:])]


def table(name: str) -> tuple[Any, Any]:
    """The rows and the classes of a table of scikit-learn."""
    path = DATA / "sklearn" / "datasets" / "data" / TABLES[name]
    rows = np.loadtxt(path, delimiter=",", skiprows=1, dtype=np.float32)
    return rows[:, :-1], rows[:, -1].astype(np.int64)


def digits() -> tuple[Any, Any]:
    """Images of 8×8 numbers from 0 to 16, and their digits."""
    rows = np.loadtxt(DATA / "sklearn" / "datasets" / "data" / "digits.csv.gz", delimiter=",", dtype=np.float32)
    return rows[:, :-1].reshape(-1, 8, 8), rows[:, -1].astype(np.int64)


def cars() -> tuple[Any, Any, Any]:
    """Horsepower, weight and displacement; the origin (0 to 2) and the number of cylinders; miles per gallon."""
    with (DATA / "vega_datasets" / "_data" / "cars.json").open() as file:
        rows = [one for one in json.load(file) if None not in one.values()]
    origins = sorted({one["Origin"] for one in rows})
    numbers = [[one["Horsepower"], one["Weight_in_lbs"], one["Displacement"]] for one in rows]
    codes = [[origins.index(one["Origin"]), one["Cylinders"]] for one in rows]
    return np.float32(numbers), np.int64(codes), np.float32([[one["Miles_per_Gallon"]] for one in rows])


def weather(days: int) -> tuple[Any, Any, Any]:
    """Windows of the highest temperatures of so many days with their months, and the temperature of the day after."""
    with (DATA / "vega_datasets" / "_data" / "seattle-weather.csv").open() as file:
        rows = list(csv.DictReader(file))
    heat = np.lib.stride_tricks.sliding_window_view(np.float32([one["temp_max"] for one in rows]), days + 1)
    months = np.lib.stride_tricks.sliding_window_view(np.int64([one["date"][5:7] for one in rows]), days + 1)
    return heat[:, :-1].copy(), months[:, :-1].copy(), heat[:, -1:].copy()


def messages(*languages: str) -> tuple[list[str], Any]:
    """Messages of Django in these languages, and the place of each message's language in the list."""
    found = {}
    for number, language in enumerate(languages):
        for path in sorted((DATA / "django").rglob(f"locale/{language}/LC_MESSAGES/django.mo")):
            with path.open("rb") as file:
                catalogue = vars(gettext.GNUTranslations(file))["_catalog"]
            found |= {text: number for key, text in sorted(catalogue.items(), key=str) if key and len(text) > 8}
    return list(found), np.int64(list(found.values()))


def characters(texts: list[str], length: int) -> Any:
    """The texts as tokens from 1 to 127, padded with 0."""
    tokens = np.zeros((len(texts), length), dtype=np.int64)
    for row, text in zip(tokens, texts, strict=True):
        codes = [1 + ord(letter) % 127 for letter in text.lower()[:length]]
        row[: len(codes)] = codes
    return tokens
