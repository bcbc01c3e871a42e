"""A clean table is varied as people vary it. At every door, each row gets its clean answer, or the cause is named.

The clean answers are computed without the reader. `pytest -s` shows the numbers of answers and of refusals.
"""

import datetime
import io
import random
from collections import Counter
from dataclasses import dataclass, field

import numpy as np
import openpyxl
import pytest

from harness.predictions.doors import Doors, Refusal
from harness.predictions.models import certify
from harness.samples.echo_model import weighted_model
from harness.samples.parcels import read, text, write
from harness.seed import SEED
from polyshare.toolkit.inference.evaluation.failure import Failure

COVERS = ("Basic", "Partial", "Total")
WEIGHTS = np.array([2.0, 10, 20, 60, 100, 0.5])  # heat, the covers, discount, speed
TABLES = 90
START = datetime.datetime(2025, 1, 6)
OF_READINGS = np.array([2.0, 0.1, 0.5, 0, 30, 1, 24])  # pm1_0, power, traffic, no, yes, balance, days


def clean_rows(chance, count):
    rows = []
    for cover in sorted(chance.choices(COVERS, k=count)):
        heat, discount, speed = round(chance.uniform(20, 90), 1), chance.randrange(30), chance.randrange(900, 1500)
        answer = np.dot([heat, *(cover == one for one in COVERS), discount / 100, speed], WEIGHTS)
        rows.append({"heat": heat, "cover": cover, "discount": f"{discount}%", "speed": speed, "y": round(answer, 2)})
    return rows


@dataclass
class Sheet:
    """A row is a dict, and any other line a list. `causes` are the words with which the file may be refused."""

    lines: list
    names: list = field(default_factory=lambda: ["heat", "cover", "discount", "speed", "y"])
    top: list = field(default_factory=list)
    units: dict = field(default_factory=dict)
    separators: tuple = (",", ",")  # of the first lines, and of the others
    is_merged: bool = False
    causes: list = field(default_factory=list)

    @property
    def rows(self):
        return [line for line in self.lines if isinstance(line, dict)]

    def padded(self, *cells):
        return [*cells, *[""] * (len(self.names) - len(cells))]

    def file(self, chance):
        body = [self.names, *filter(None, [self.units]), *self.lines]
        grid = [[line.get(name, "") for name in self.names] if isinstance(line, dict) else line for line in body]
        grid = [*self.top, *grid]
        if self.is_merged:
            return "a.xlsx", workbook(grid, self.names.index("cover"))
        change = chance.randrange(len(self.top) + 3, len(grid))
        parts = zip((grid[:change], grid[change:]), self.separators, strict=True)
        return "a.csv", "".join(text(part, None, delimiter=separator) for part, separator in parts).encode()


def workbook(grid, column):
    """Equal covers in neighbouring rows are merged."""
    book, file = openpyxl.Workbook(), io.BytesIO()
    for cells in grid:
        book.active.append([cell if cell != "" else None for cell in cells])
    covers = [cells[column] if len(cells) > column else "" for cells in grid]
    starts = [at for at, cover in enumerate(covers) if not at or cover != covers[at - 1]]
    for start, end in zip(starts, [*starts[1:], len(grid)], strict=True):
        if covers[start] in COVERS and end - start > 1:
            book.active.merge_cells(start_row=start + 1, end_row=end, start_column=column + 1, end_column=column + 1)
    book.save(file)
    return file.getvalue()


def other_order(sheet, chance):
    chance.shuffle(sheet.names)


def further_column(sheet, chance):
    sheet.names.insert(chance.randrange(len(sheet.names)), "day")
    for at, row in enumerate(sheet.rows):
        row["day"] = str(datetime.date(2025, 1, 1) + datetime.timedelta(at))


def same_unit(sheet, chance):
    sheet.units = {"heat": chance.choice(["°C", "deg C", "Celsius", "[degC]"]), "speed": "RPM", "y": "kW"}


def other_unit(sheet, chance):
    sheet.units = {"heat": chance.choice(["°F", "degF"]), "speed": "rpm", "y": "kW"}
    for row in sheet.rows:
        row["heat"] = round(row["heat"] * 1.8 + 32, 2)
    sheet.causes.append("unit")


def error_code(sheet, chance):
    chance.choice(sheet.rows)["heat"] = chance.choice([-999, -9999, -99, -127, 999.9, 9999, 32767, 65535, 3.4e38])
    sheet.causes.append("error code")


def without_percent_signs(sheet, chance):
    for row in chance.choice([sheet.rows, sheet.rows[-1:]]):
        row["discount"] = max(1, int(row["discount"][:-1]))
    sheet.causes += ["percentage without its sign", "unit"]


def shares(sheet, _):
    for row in sheet.rows if not sheet.causes else ():
        row["discount"] = int(row["discount"][:-1]) / 100


def one_row_of_the_cover_total(sheet, _):
    totals = [row for row in sheet.lines if row["cover"] == "Total"]
    sheet.lines = [row for row in sheet.lines if row not in totals[1:]]


def title(sheet, chance):
    sheet.top = [chance.choice([sheet.padded("Pumps of the north"), ["Pumps of the north"]]), sheet.padded()]


def second_block(sheet, chance):
    heading = chance.choice([sheet.padded("South"), sheet.padded("Pumps of the south"), ["Pumps of the south"]])
    at = chance.randrange(2, len(sheet.lines) - 1)
    sheet.lines[at:at] = [heading, sheet.names]


def comment(sheet, chance):
    sheet.lines.insert(chance.choice([1, len(sheet.lines)]), sheet.padded("# checked by Eva"))


def footnote(sheet, _):
    sheet.lines += [[], sheet.padded("Source: the plant's log")]


def other_separator(sheet, chance):
    sheet.separators = (chance.choice(";\t|"),) * 2


def changing_separator(sheet, chance):
    sheet.separators = tuple(chance.sample(",;\t", 2))
    sheet.causes.append("separator")


def merged_cells(sheet, _):
    sheet.is_merged = True


# In this order: those of the cells, those of the lines, those of the file.
VARIATIONS = (
    one_row_of_the_cover_total, other_order, further_column, same_unit, other_unit, error_code, without_percent_signs,
    shares, title, second_block, comment, footnote, other_separator, changing_separator, merged_cells,
)  # fmt: skip


def clean_readings(chance, count):
    """A gateway's export, whose cells have their units."""
    rows = []
    for _ in range(count):
        dust, power, traffic = round(chance.uniform(2, 30), 1), chance.randrange(400, 1500), chance.randrange(2, 90)
        is_open, balance = chance.random() < 0.5, chance.randrange(5, 40)
        at = START + datetime.timedelta(hours=chance.randrange(100))
        days = (at - datetime.datetime(1970, 1, 1)) / datetime.timedelta(1)
        answer = np.dot([dust, power, traffic, not is_open, is_open, balance, days], OF_READINGS)
        cells = f"{dust} µg/m³", f"{power} W", f"{traffic} MB/s", "yes" if is_open else "no", balance, str(at)
        rows.append(dict(zip(READINGS, [*cells, round(answer, 2)], strict=True)))
    return rows


def number_in(cell):
    return float(cell.split()[0])


def some(sheet, chance):
    """All rows, a few, or one."""
    return chance.sample(sheet.rows, chance.choice([len(sheet.rows), 5, 1]))


def other_prefixes(sheet, chance):
    for row in some(sheet, chance):
        unit, factor = chance.choice([("kW", 1e-3), ("mW", 1e3), ("MW", 1e-6)])
        row["power"] = f"{number_in(row['power']) * factor:.7f} {unit}"


def other_spelling_of_a_unit(sheet, chance):
    for row in some(sheet, chance):
        row["pm1_0"] = f"{number_in(row['pm1_0'])}ug/m3"


def bits(sheet, chance):
    for row in some(sheet, chance):
        row["traffic"] = f"{8 * number_in(row['traffic'])} Mb/s"
    sheet.causes.append("unit Mb/s")


def truth_values(sheet, chance):
    words = chance.choice([("false", "true"), ("FALSE", "TRUE"), ("0", "1"), ("N", "Y"), ("off", "on")])
    for row in some(sheet, chance):
        row["open"] = words[row["open"] == "yes"]


def refund(sheet, chance):
    row, amount = chance.choice(sheet.rows), chance.choice([-100, -200, -500, -1000])
    row["y"] += amount - row["balance"]
    row["balance"] = amount


def infinity(sheet, chance):
    chance.choice(sheet.rows)["balance"] = chance.choice(["inf", "-inf", "Infinity"])
    sheet.causes.append("no finite number")


def times_in_utc(sheet, chance):
    for row in some(sheet, chance):
        row["at"] = f"{datetime.datetime.fromisoformat(row['at']) - datetime.timedelta(hours=1):%Y-%m-%dT%H:%M}Z"
    sheet.causes.append("zone UTC")


def dates_without_times(sheet, chance):
    for row in some(sheet, chance):
        row["at"] = row["at"][:10]
    sheet.causes.append("has no time")


def unset_clock(sheet, chance):
    chance.choice(sheet.rows)["at"] = chance.choice(["1970-01-01 00:00:41", "2000-01-01 00:03:00"])
    sheet.causes.append("unset clock")


def row_without_values(sheet, chance):
    chance.choice(sheet.rows[1:-1]).update(dict.fromkeys(READINGS[:-1], ""))
    sheet.causes.append("no value in any column")


def similar_name(sheet, chance):
    """The export has PM10. It spells PM1.0 in another way, or lacks it."""
    names = chance.choice([["pm10", "PM1.0"], ["pm10", "pm1 0"], ["pm10"]])
    sheet.names[: sheet.names.index("power")] = names
    for row in sheet.rows:
        row |= dict.fromkeys(names, row["pm1_0"]) | {"pm10": "99 µg/m³"}
    if len(names) == 1:
        sheet.causes.append("no column 'pm1_0'")


READINGS = ("pm1_0", "power", "traffic", "open", "balance", "at", "y")
VARIATIONS_OF_READINGS = (
    other_prefixes, other_spelling_of_a_unit, bits, truth_values, refund, infinity, times_in_utc, dates_without_times,
    unset_clock, row_without_values, similar_name, other_order, other_separator,
)  # fmt: skip


def sheet_of_pumps(chance, count):
    return Sheet(clean_rows(chance, count))


def sheet_of_readings(chance, count):
    return Sheet(clean_readings(chance, count), list(READINGS))


def trained_doors(folder, training, weights):
    """The features after those that have `weights`, such as the waves of a time, don't count."""
    rules = read(folder, training.file(random.Random(0))[1])[0].rules
    weighted_model(folder / "model.onnx", "X", np.pad(weights, (0, len(rules["encoding"]) - len(weights))))
    certify(folder, {name: rules[name] for name in ("encoding", "target", "reading")})
    return Doors(folder)


def outcomes(doors, name, content, wanted):
    """For each door: "answered", or else its refusal or its wrong result."""

    def same(answers):
        return len(answers) == len(wanted) and np.allclose(answers, wanted, rtol=0, atol=0.02)

    calls = {
        "run": lambda: same(doors.run(name, content)),
        "load": lambda: same(doors.python(write(doors.folder / "new", {name: content}) / name)),
        "serve": lambda: same(doors.serve(name, content)),
        "evaluate": lambda: doors.evaluate({name: content}) == (len(wanted), pytest.approx(0, abs=0.01)),
    }
    for door, call in calls.items():
        try:
            if (door, name) != ("serve", "a.xlsx"):
                yield door, "answered" if call() else "wrong"
        except (Refusal, Failure) as refusal:
            yield door, str(refusal)


def test_each_row_gets_its_clean_answer_or_the_cause_is_named(tmp_path):
    training = Sheet(clean_rows(random.Random(0), 200), units={"heat": "degC", "speed": "rpm", "y": "kW"})
    check_variations(trained_doors(tmp_path, training, WEIGHTS), sheet_of_pumps, VARIATIONS, TABLES, 1 / 3)


def test_each_reading_gets_its_clean_answer_or_the_cause_is_named(tmp_path):
    doors = trained_doors(tmp_path, sheet_of_readings(random.Random(0), 200), OF_READINGS)
    check_variations(doors, sheet_of_readings, VARIATIONS_OF_READINGS, 4 * len(VARIATIONS_OF_READINGS), 1 / 10)


def check_variations(doors, clean_sheet, variations, tables, least_answered):
    chance, counts, faults = random.Random(SEED), Counter(), []
    for number in range(tables):
        sheet = clean_sheet(chance, chance.randrange(24, 50))
        chosen = {variations[number % len(variations)], *chance.sample(variations, chance.randrange(3))}
        for vary in filter(chosen.__contains__, variations):
            vary(sheet, chance)
        for door, outcome in outcomes(doors, *sheet.file(chance), [row["y"] for row in sheet.rows]):
            cause = next((cause for cause in sheet.causes if cause in outcome), None)
            counts[f"refused: {cause}" if cause else outcome] += 1
            if outcome != "answered" and not cause:
                faults.append(f"{door}, {sorted(vary.__name__ for vary in chosen)}: {outcome}")
    print(dict(counts))
    assert faults == []
    assert counts["answered"] > least_answered * counts.total()
