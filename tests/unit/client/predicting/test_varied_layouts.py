"""Clean rows are stored as databases, loggers and gateways store them. They are read rightly, or the cause is named.

The clean values are computed without the reader. `pytest -s` shows the numbers of right results and of refusals.
"""

import datetime
import itertools
import json
import random
from collections import Counter
from dataclasses import dataclass

import numpy as np
import pandas as pd
import pytest

from harness.predictions.doors import Doors, Refusal
from harness.predictions.evaluator import options
from harness.predictions.models import certify
from harness.samples.echo_model import weighted_model
from harness.samples.parcels import read, text, write, zipped
from harness.samples.warehouses import LOGS
from harness.seed import SEED
from polyshare.toolkit.data.report import Unreadable
from polyshare.toolkit.inference.evaluation.evaluating import evaluate
from polyshare.toolkit.inference.evaluation.failure import Failure
from polyshare.toolkit.inference.evaluation.request import ScoringRequest

WEIGHTS = {"heat": 1.0, "shake": 2.0, "load": 0.5}
ROUNDS = 3  # of each form
START = datetime.datetime(2026, 3, 1)


@dataclass
class Tally:
    """Counts the outcomes. Any but "right" is a fault, unless it is a refusal that names the expected cause."""

    counts: Counter
    faults: list

    def add(self, place, call, cause=None):
        try:
            outcome = "right" if call() else "wrong"
        except (Refusal, Failure, Unreadable) as refusal:
            outcome = f"refused: {cause}" if cause and cause in str(refusal) else str(refusal)
        self.counts[outcome] += 1
        if outcome not in ("right", f"refused: {cause}"):
            self.faults.append(f"{place}: {outcome}")

    def check(self):
        print(dict(self.counts))
        assert not self.faults, "\n".join(self.faults)
        assert self.counts["right"] > self.counts.total() / 3


@pytest.fixture
def tally():
    return Tally(Counter(), [])


@pytest.fixture(scope="module")
def doors(tmp_path_factory):
    folder = tmp_path_factory.mktemp("model")
    rules = read(folder, csv(clean_rows(random.Random(0), 200)))[0].rules
    weighted_model(folder / "model.onnx", "X", np.array(list(WEIGHTS.values())))
    certify(folder, {name: rules[name] for name in ("encoding", "target", "reading")})
    return Doors(folder)


def clean_rows(chance, count):
    rows = [{name: round(chance.uniform(1, 90), 2) for name in WEIGHTS} for _ in range(count)]
    return [row | {"y": round(sum(row[name] * weight for name, weight in WEIGHTS.items()), 3)} for row in rows]


def csv(rows):
    return text([row.values() for row in rows], list(rows[0]))


def are_answers(answers, rows):
    wanted = [row["y"] for row in rows]
    return len(answers) == len(wanted) and np.allclose(sorted(answers), sorted(wanted), rtol=0, atol=0.01)


# Each form returns the files with these rows, and the cause with which they may be refused.


def with_unfinished_files(rows, chance):
    folder = chance.choice(["_temporary/0/task_1", "day=1/_temporary/0", "__magic/job", ".spark-staging-1"])
    return {"part-0.csv": csv(rows), "_SUCCESS": "", f"{folder}/part-0.csv": csv(clean_rows(chance, 9))}, None


def with_a_log(rows, chance):
    kind = chance.choice(list(LOGS))
    removed = pd.DataFrame(clean_rows(chance, 9))
    return {
        "part-1.parquet": pd.DataFrame(rows).to_parquet(),
        "part-0.parquet": removed.to_parquet(),
        LOGS[kind]: "{}",
    }, kind


def by_device(rows, chance):
    name = chance.choice(["dev-0{}/log.csv", "log_dev{}.csv", "test-rig-{}.csv", "eval_board_{}/a.csv", "val{}.csv"])
    return {"hall/log.csv": csv(rows[::3]), name.format(1): csv(rows[1::3]), name.format(2): csv(rows[2::3])}, None


def below_keys(rows, chance):
    frame = pd.DataFrame(rows)
    document = chance.choice([rows, frame.to_dict("list"), frame.to_dict("split")])
    for key in chance.sample(["energy", "result", "values"], chance.randrange(1, 4)):
        document = {key: document} | chance.choice([{}, {"unit": "Wh"}, {"page": {"size": 50}}])
    return {"a.json": json.dumps(document)}, None


def below_several_keys(rows, chance):
    north, south = {"values": rows[:10]}, {"values": rows[10:]}
    document = chance.choice([{"north": north, "south": south}, {"meters": [north, south]}, [north, south]])
    return {"a.json": json.dumps(document)}, "values'"


def influx_blocks(rows, chance, names=("result", "table", *WEIGHTS, "y")):
    annotations = [[kind, *["string"] * len(names)] for kind in ("#group", "#datatype", "#default")]
    annotations = annotations[chance.randrange(4) :]
    cut = chance.randrange(1, len(rows))
    lines = []
    for table, (block, own) in enumerate([(rows[:cut], ("result", "table", *WEIGHTS, "y")), (rows[cut:], names)]):
        cells = [["", "", 0, *(row.get(name, table) for name in own[2:])] for row in block]
        lines += [*annotations, ["", *own], *cells, []]
    return {"a.csv": text(lines, None, lineterminator="\r\n")}, None


def influx_blocks_of_other_columns(rows, chance):
    names = chance.choice([("shake", "heat", "load", "y"), ("heat", "shake", "load", "y", "host"), ("heat", "y")])
    return influx_blocks(rows, chance, ("result", "table", *names))[0], "blocks have different columns"


FORMS = (
    with_unfinished_files, with_a_log, by_device, below_keys, below_several_keys, influx_blocks,
    influx_blocks_of_other_columns,
)  # fmt: skip


def try_files(tally, doors, folder, place, files, cause, rows):
    def is_learnt():
        found = read(folder, files)[0]
        features = {feature["column"] for feature in found.rules["encoding"]}
        return are_answers(found.train.y, rows) and features - {"table"} == set(WEIGHTS)

    given = write(folder / f"given {place}", files)
    scores = len(rows), pytest.approx(0, abs=0.01)
    tally.add(f"train, {place}", is_learnt, cause)
    tally.add(f"evaluate, {place}", lambda: doors.evaluate(files) == scores, cause)
    tally.add(f"load, {place}", lambda: are_answers(doors.python(given), rows), cause)
    if len(files) == 1:
        ((name, content),) = files.items()
        tally.add(f"run, {place}", lambda: are_answers(doors.run(name, content), rows), cause)
        if not name.endswith(".zip"):
            tally.add(f"serve, {place}", lambda: are_answers(doors.serve(name, content), rows), cause)


def test_exactly_the_current_rows_are_read_or_the_cause_is_named(doors, tally, tmp_path):
    chance = random.Random(SEED)
    for number, form in itertools.product(range(ROUNDS), FORMS):
        rows = clean_rows(chance, chance.randrange(24, 50))
        files, cause = form(rows, chance)
        if len(files) > 1 and chance.random() < 0.3:
            files = {"a.zip": zipped(files)}
        try_files(tally, doors, tmp_path, f"{form.__name__} {number}", files, cause, rows)
    tally.check()


def messages(rows, chance):
    """Each document with its rows, and the cause with which it may be refused."""
    flat = {name: rows[0][name] for name in WEIGHTS}
    others = chance.sample(["quality", "ts", "min", "q1"], chance.randrange(1, 4))
    nested = {name: dict.fromkeys(others, 1) | {"value": value} for name, value in flat.items()}
    frame = pd.DataFrame(rows).drop(columns="y")
    cause = "is an object with the fields"
    yield nested, rows[:1], cause
    yield flat | {"heat": nested["heat"]}, rows[:1], cause
    yield [flat, nested], rows[:1] * 2, cause
    yield {name: {"value": value} for name, value in flat.items()}, rows[:1], None
    yield flat | {"history": frame.to_dict("records")}, rows[:1], None
    yield flat | {"gateway": {"alarms": [{"code": 3}, {"code": 4}]}}, rows[:1], None
    yield {"payload": flat}, rows[:1], None
    yield frame.to_dict(), rows, None
    yield frame.rename(index="2026-03-1{}T10:00".format).to_dict(), rows, None
    yield frame.rename(index="pump {}".format).to_dict("index"), rows, None


def try_message(tally, doors, document, rows, cause):
    content = json.dumps(document)
    tally.add(f"load, {content}", lambda: are_answers(doors.python(document), rows), cause)
    tally.add(f"run, {content}", lambda: are_answers(doors.run("a.json", content), rows), cause)
    tally.add(f"serve, {content}", lambda: are_answers(doors.serve("a.json", content), rows), cause)
    if isinstance(document, list):
        lines = "\n".join(map(json.dumps, document))
        tally.add(f"run, {lines}", lambda: are_answers(doors.run("a.jsonl", lines), rows), cause)


def test_one_message_gets_one_answer_or_the_cause_is_named(doors, tally):
    chance = random.Random(SEED)
    for _ in range(ROUNDS):
        for document, rows, cause in messages(clean_rows(chance, chance.randrange(2, 6)), chance):
            try_message(tally, doors, document, rows, cause)
    tally.check()


def long_table(chance):
    """Slowly drifting series, with a row for each series and time. The column `series` has the truth."""
    tags = {
        chance.choice(["sensor_id", "entity", "host"]): [f"T{at}" for at in range(chance.choice([2, 6]))],
        chance.choice(["_field", "register"]): chance.choice([["co", "humidity", "heat"], [40001, 40002]]),
        "site": chance.choice([["north"], ["north", "south"]]),
    }
    is_synchronous = chance.random() < 0.5
    rows = []
    for series, values in enumerate(itertools.product(*tags.values())):
        level = chance.uniform(0, 90)
        for minute in range(40):
            level += chance.gauss(0, 0.05)
            moment = START + datetime.timedelta(minutes=minute, seconds=0 if is_synchronous else chance.uniform(0, 59))
            others = {"signal": chance.randrange(-70, -50), "quality": chance.choice(["good", "fair"])}
            keys = dict(zip(tags, values, strict=True))
            rows.append({"at": moment.isoformat(" ", "milliseconds"), **keys, **others, "y": level, "series": series})
    table = pd.DataFrame(rows)
    orders = [table, table.sort_values("at"), table[::-1], table.sample(frac=1, random_state=0)]
    return chance.choice(orders).reset_index(drop=True), list(tags)


def evaluated_baseline(folder, table, rules):
    """The mean error of the previous value, or None."""
    write(folder, {"data/a.csv": table.drop(columns="series").to_csv(index=False)})
    weighted_model(folder / "model.onnx", "X", np.ones(len(rules["encoding"])))
    certify(folder)
    found = evaluate(folder, folder / "data", ScoringRequest.of(options(rules, task="regression")))
    return found["scores"]["mae"].get("previous")


def test_previous_value_is_that_of_the_same_series_or_absent(tmp_path):
    chance, counts = random.Random(SEED), Counter()
    for number in range(8 * ROUNDS):
        table, tags = long_table(chance)
        in_order = table.sort_values("at").assign(row=lambda rows: rows.index).groupby("series")
        true_error = in_order["y"].diff().abs().mean()
        dropped = chance.choice([[], [], [], tags[1:2]])
        found, _ = read(tmp_path, table.drop(columns=["series", *dropped]).to_csv(index=False), target="y")
        if dropped and table.duplicated("at").mean() < 0.5:
            continue  # nothing shows that the rows are mixed
        if "train" in found.previous:
            previous = found.previous["train"]
            true_rows = in_order["row"].shift(fill_value=-1).sort_index().to_numpy()
            assert (previous == true_rows)[previous >= 0].all(), (number, found.rules["series"])
        counts[f"train: {'right' if found.previous else 'none'}"] += 1
        series = chance.choice([found.rules.get("series"), {"time": "at", "group": tags[0]}])
        error = evaluated_baseline(tmp_path / f"model {number}", table, {**found.rules, "series": series})
        assert error in (None, pytest.approx(true_error, rel=0.05)), (number, series, list(table))
        counts[f"evaluate: {'none' if error is None else 'right'}"] += 1
    print(dict(counts))
    assert counts["train: right"] > 2 * counts["train: none"]
    assert counts["evaluate: right"]
