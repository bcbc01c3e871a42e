"""Rows of Python's values give exactly the inputs and the notices of the same rows in a file."""

import datetime
import json
import random

import numpy as np
import pytest

from harness.samples.echo_model import echo_model
from harness.seed import SEED
from polyshare.toolkit.inference import Predictor, Refused

WAVES = [
    {"column": "at", "time": cycle, "wave": wave, "cycles": cycles}
    for cycle in ("hour", "weekday", "month")
    for wave in ("sin", "cos")
    for cycles in (1, 2)
]
ENCODING = [
    {"column": "mass", "missing": 4.5, "bounds": [0, 900]},
    {"column": "share", "unit": "%"},
    *({"column": "town", "equals": one} for one in ("Graz", "Köln", "NA", "7", "True", " odd")),
    {"column": "at", "time": "days", "missing": 19754.0, "order": "dmy", "offsets": ["+01:00"], "years": [2000, 2001]},
    *WAVES,
    *({"column": "day", "part": part} for part in ("days", "month", "weekday")),
    *({"column": "note", "word": f"w{at}", "idf": 1 + at / 7} for at in range(12)),
]
MISSING = "-999,gone,mass:7,town:Köln"
READING = {"parameters": {"missing": MISSING}, "columns": ["mass", "share", "town", "at", "day", "note", "id"]}
MODELS = {
    "encoded": ({"X": ("float64", len(ENCODING))}, {"encoding": ENCODING, "reading": READING, "target": "late"}),
    "encoded in float32": ({"X": ("float32", len(ENCODING))}, {"encoding": ENCODING}),
    "by column": (
        {"mass": ("float32", 1), "count": ("int32", 1), "town": ("string",), "at": ("string", 1)},
        {"texts": {"town": [{"spellings": {"NA": ""}, "empty": "e"}], "at": [{"dates": True}]}, "reading": READING},
    ),
    "texts": ({"X": ("string", 2)}, {"texts": {"X": [{"column": "town"}, {"column": "note"}]}}),
}
ODD = [
    None, "", "NA", "gone", -999, -999.0, True, 7, 7.0, -0.0, 1.234, 1.234e-5, 1e39, 2**31, 2**53 + 1, np.nan,
    np.inf, "1.234", "3,5", "graz", " Graz", " odd", "W1, w2!", "w1 é", "a\0", "\ud800", {"a": 1}, "2024-02-30",
    "2024-03-01", "2024-03-01T00:00", "2024-03-01 24:00", "2024-03-01T23:59:59.999999", "2024-03-01T10:00+02:00",
    "01/02/2024", "0001-01-01 01:00", "1969-12-31T05:00:07.5Z", "9999-12-31T23:59:59.999999",
]  # fmt: skip


def rows_of(chance, columns):
    names = [*columns, *chance.sample(["id", "late", "other", "MASS", "", " x", "0"], chance.randrange(3))]
    names = [name.title() if chance.random() < 0.05 else name for name in chance.sample(names, len(names))]
    return [{name: cell_of(chance, name.lower()) for name in names} for _ in range(chance.choice([1, 1, 2, 3]))]


def cell_of(chance, column):
    if chance.random() < 0.08:
        return chance.choice(ODD)
    moment = datetime.datetime(1960, 1, 1) + datetime.timedelta(seconds=chance.uniform(0, 3e9))
    return {
        "mass": chance.choice([round(chance.uniform(-999, 999), 3), chance.randrange(9999), chance.random()]),
        "share": chance.uniform(0, 1.05),
        "count": chance.randrange(-5, 99),
        "town": chance.choice(["Graz", "Köln", "NA", "7"]),
        "at": moment.isoformat(chance.choice("T "), chance.choice(["minutes", "seconds", "microseconds"])),
        "day": str(moment.date()),
        "note": " ".join(f"w{chance.randrange(14)}" for _ in range(chance.randrange(1, 25))),
    }.get(column, chance.choice(["3,5", 1, None]))


def outcome(predict, *arguments):
    try:
        answers = predict(*arguments)
    except Refused:
        return None
    notices = sorted(notice.replace("a.jsonl", "the table") for notice in answers.notices if "notice" in notice)
    return {name: (array.dtype, array.tolist()) for name, array in answers.outputs.items()}, notices


@pytest.mark.slow
@pytest.mark.parametrize("name", MODELS)
@pytest.mark.parametrize("count", [100, pytest.param(2000, marks=pytest.mark.exhaustive)])
def test_objects_and_files_agree(name, count, tmp_path):
    inputs, rules = MODELS[name]
    model, chance = Predictor(echo_model(tmp_path / "m", **inputs), rules), random.Random(f"{SEED} {count}")
    answered = 0
    for _ in range(count):
        rows = rows_of(chance, model.columns)
        found = outcome(model.predict, rows)
        if found and b"ud800" in as_lines(rows):  # in an unused column, which only a file must be able to hold
            continue
        assert found == outcome(model.predict_file, "a.jsonl", as_lines(rows)), rows
        answered += found is not None
    assert answered > count / 5


def as_lines(rows):
    return "\n".join(map(json.dumps, rows)).replace("NaN", "null").encode()


@pytest.mark.parametrize("moment", ["9999-12-31T23:59:59.999999", "2024-03-31T23:59:59.9999999", "2024-03-31T00:00"])
def test_whole_day_is_the_written_one_until_its_last_moment(moment, tmp_path):
    encoding = [{"column": "day", "part": part} for part in ("days", "month", "weekday")]
    model = Predictor(echo_model(tmp_path / "m", X=("float64", 3)), {"encoding": encoding})
    day = datetime.date.fromisoformat(moment[:10])
    expected = [[(day - datetime.date(1970, 1, 1)).days, day.month, day.weekday()]]
    rows = [{"day": moment}]
    assert model.predict(rows).outputs["X_out"].tolist() == expected
    assert model.predict_file("a.jsonl", as_lines(rows)).outputs["X_out"].tolist() == expected
