"""A file or a folder for each machine is held out as a whole. The parts of one table are validated like that table."""

import numpy as np
import pandas as pd
import pytest

from harness.samples.measurements import csv, drift, meter, ordinary, patients
from harness.samples.parcels import read

pytestmark = pytest.mark.slow

ROWS = 120  # of a machine


def machines(count=12, seed=0, rows=ROWS):
    """Each machine has its own levels and one state, about which the sensors say nothing."""
    random = np.random.default_rng(seed)
    machine = np.repeat(np.arange(count), rows)
    values = random.normal(size=(count, 10))[machine] + random.normal(0, 0.7, (len(machine), 10))
    frame = pd.DataFrame(values.round(3)).add_prefix("s")
    return frame.assign(y=np.where(machine % 2, "worn", "good")), machine


def validation(folder, frame, paths, **parameters):
    """The folds as pairs of the frame's row numbers, the warnings and notices, and the description of the split."""
    parts = {str(path): part for path, part in frame.reset_index(drop=True).groupby(np.array(paths))}
    found, report = read(folder, {path: csv(part) for path, part in parts.items()}, **parameters)
    order = np.concatenate([parts[path].index for path in sorted(parts)])
    folds = found.split.folds(found.train.y, cross_validate=True)
    remarks = [line for line in report.splitlines() if line.startswith(("warning", "notice"))]
    pairs = [(order[fold.trained].tolist(), order[fold.held_out].tolist()) for fold in folds]
    return pairs, "\n".join(remarks), found.split.describe(folds)


def are_apart(folds, machine):
    return bool(folds) and all(set(machine[trained]).isdisjoint(machine[held_out]) for trained, held_out in folds)


@pytest.mark.parametrize(
    ("pattern", "unit"),
    [
        ("press{machine:02}.csv", "file"),
        ("press{machine:02}/{third}.csv", "folder"),
        ("press{machine:02}/week{third}/log.csv", "folder"),
        ("week{third}/press{machine:02}.csv", "set of files with one name (such as 'press00.csv')"),
        ("press{machine:02}_week{third}.csv", "set of files with one prefix (such as 'press00')"),
        ("week{third}_press{machine:02}.csv", "set of files with one part of their path (such as 'press00')"),
    ],
)
def test_machines_are_held_out_by_their_paths(pattern, unit, tmp_path):
    frame, machine = machines()
    paths = [pattern.format(machine=own, third=at % ROWS * 3 // ROWS) for at, own in enumerate(machine)]
    folds, remarks, description = validation(tmp_path, frame, paths)
    assert are_apart(folds, machine)
    assert f"with each {unit.partition(' (')[0]} held out as a whole" in description
    assert "--param split=random" in remarks
    assert "warning" not in remarks


@pytest.mark.parametrize(("count", "rows"), [(4, 200), (8, 3000), (150, 40)])
def test_few_long_and_many_short_files_are_held_out(count, rows, tmp_path):
    frame, machine = machines(count, rows=rows)
    assert are_apart(validation(tmp_path, frame, [f"{own:03}.csv" for own in machine])[0], machine)


@pytest.mark.parametrize("days_between", [0, 1], ids=["machines at one time", "one run after another"])
def test_files_with_times_are_validated_on_later_rows_of_other_files(days_between, tmp_path):
    frame, machine = machines()
    minutes = np.arange(len(frame)) % ROWS + machine * days_between * 24 * 60
    frame.insert(0, "at", pd.Timestamp("2025-01-01") + pd.to_timedelta(minutes, unit="min"))
    paths = [f"{own:02}.csv" for own in machine]
    folds, remarks, _ = validation(tmp_path, frame, paths)
    assert are_apart(folds, machine)
    assert all(minutes[trained].max() < minutes[held_out].min() for trained, held_out in folds)
    assert "--param time=at" in remarks
    folds, remarks, _ = validation(tmp_path, frame, paths, time="at")
    assert not are_apart(folds, machine)
    assert "notice: the score holds only for a known file" in remarks


def test_files_win_over_the_sessions_in_them_and_get_a_warning_beside_other_groups(tmp_path):
    frame, machine = machines()
    paths = [f"{own:02}.csv" for own in machine]
    assert are_apart(validation(tmp_path, frame.assign(session_id=frame.index // 20), paths, target="y")[0], machine)
    remarks = validation(tmp_path, frame.assign(user_id=frame.index % 9), paths, target="y")[1]
    assert "warning: rows of the same file resemble each other" in remarks


def with_classes(frame):
    return frame.assign(y=np.where(frame.y > frame.y.median(), "high", "low"))


TABLES = {
    "independent rows": ordinary(1200),
    "sorted by the target": ordinary(1200).sort_values("y"),
    "sorted by a feature": ordinary(1200).sort_values("a"),
    "sorted by the class": with_classes(ordinary(1200)).sort_values("y"),
    "log": drift(),
    "log without times": drift().drop(columns="at"),
    "daily cycle": meter(),
    "patients": patients(),
    "patients without a column": patients(31, 9).drop(columns="patient"),
}


@pytest.mark.in_ci("-12")
@pytest.mark.parametrize("count", [2, 3, 5, 12, 30])
@pytest.mark.parametrize("name", TABLES)
def test_parts_of_a_table_are_validated_like_the_whole(name, count, tmp_path):
    frame = TABLES[name]
    parts = [f"part-{at * count // len(frame):02}.csv" for at in range(len(frame))]
    assert validation(tmp_path, frame, parts) == validation(tmp_path, frame, ["a.csv"] * len(frame))


def test_files_of_a_class_or_of_a_category_are_no_machines(tmp_path):
    frame = with_classes(ordinary(600))
    assert "at random" in validation(tmp_path, frame, frame.y + ".csv")[2]
    frame = ordinary(600)
    frame.insert(0, "colour", np.array(["red", "green", "blue"])[frame.index % 3])
    frame["y"] += 5 * (frame.index % 3)
    _, remarks, description = validation(tmp_path, frame, frame.colour + ".csv")
    assert "file" not in description
    assert "may be too high" in remarks


@pytest.mark.parametrize("pattern", ["{state}/{machine:02}.csv", "{state}_{machine:02}.csv"])
def test_files_that_are_named_by_their_class_are_held_out_singly(pattern, tmp_path):
    frame, machine = machines()
    frame["s0"] += 3 * (machine % 2)
    paths = [pattern.format(state=state, machine=own) for state, own in zip(frame.y, machine, strict=True)]
    assert "with each file held out" in validation(tmp_path, frame, paths)[2]
