"""A table of people, with values that one row has and values that many rows share."""

import numpy as np
import pandas as pd

LOWEST_SALARY = 21377


def staff(rows=120):
    random = np.random.default_rng(0)
    number = np.arange(rows)
    years = random.uniform(1, 30, rows).round(3)
    table = {
        "id": number,
        "name": [f"Person{at}" for at in number],
        "salary": [LOWEST_SALARY, *random.integers(40_000, 90_000, rows - 1)],
        "years": years,
        "grade": number % 5 + 1,
        "team": np.array(["sales", "stores", "works"])[number % 3],
        "town": np.where(number < 3, "Ulm", np.where(number % 2, "Bonn", "Kiel")),
        "hired": (np.datetime64("2001-02-03") + random.permutation(rows) * 37).astype(str),
        "note": [f"{('works well', 'often late')[at % 2]} with colleague{at}" for at in number],
        "leaves": (years + random.normal(0, 5, rows) < 12).astype(int),
    }
    return pd.DataFrame(table)
