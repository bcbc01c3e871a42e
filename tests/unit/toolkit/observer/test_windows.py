"""A description of windows must give the program's own inputs and targets, and no other step may get one."""

from functools import partial
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from harness.seed import SEED
from polyshare.toolkit.observer.check.description import Describer
from polyshare.toolkit.observer.notes import InputSamples, LiveAnswers, Notes, SavedModel, SaveLocation, Transformer
from polyshare.toolkit.observer.sample import Sample
from tests.unit.toolkit.observer import test_checks

folder = test_checks.folder
described = partial(test_checks.described, class_count=None)


@pytest.fixture
def table(folder, tmp_path):
    """Three machines that report in turns."""
    (tmp_path / "train.py").write_text("scaler.inverse_transform(answers)")
    random = np.random.default_rng(SEED)
    walks = random.normal(size=(450, 3)).cumsum(0) * [1, 0.01, 50] + [20, 1013, 0]
    table = pd.DataFrame(walks.round(3), columns=[*"abc"]).assign(still=7.5, on=random.integers(2, size=450))
    table = table.assign(rig=[*"xyz"] * 150, at=pd.date_range("2026-01-01", periods=150, freq="10min").repeat(3))
    table["state"] = np.repeat(["idle", "run", "idle", "stop", "run"], 90)
    table.to_csv(folder / "train.csv", index=False)
    return table


def scaled(table, names):
    values = table[names].to_numpy("float32")
    low, span = values.min(0), np.where(np.ptp(values, 0), np.ptp(values, 0), 1)
    scaler = Transformer("MinMaxScaler", Sample.of(values), {"mean": low.tolist(), "std": span.tolist()})
    return table.assign(**dict(zip(names, (values * (1 / span) - low / span).T, strict=True))), scaler


def cut(table, names, rows, targets=("a",), ahead=(1,), stride=1):
    x, y = [], []
    for _, own in table.groupby("rig"):
        inputs, labels = own[names].to_numpy("float32"), own[[*targets]].to_numpy()
        for end in range(rows, len(own) - max(ahead), stride):
            x.append(inputs[end - rows : end])
            y.append(labels[end - 1 + np.array(ahead)])
    return np.array(x), np.array(y)


def test_any_windows_are_described(table):
    random = np.random.default_rng(SEED)
    for _ in range(20):
        names = random.permutation(["a", *random.permutation(["b", "c", "still", "on"])[: random.integers(5)]]).tolist()
        targets = random.permutation([*"abc"])[: random.integers(1, 3)].tolist()
        rows, first, steps, stride = random.integers([2, 1, 1, 1], [30, 9, 4, 5]).tolist()
        ahead = list(range(first, first + steps))
        is_scaled, by_column, is_flat = random.integers(2, size=3)
        prepared, scaler = scaled(table, ["on", "c", "still", "b", "a"])
        x, y = cut(prepared if is_scaled else table, names, rows, targets, ahead, stride)
        some = random.permutation(len(x))[: len(x) * 4 // 5]
        given = x.transpose(0, 2, 1) if by_column else x
        found = described((given.reshape(len(x), -1) if is_flat else given)[some], y[some], transformers=[scaler])

        signature = found["signature"]
        assert (found["preprocessing"]["takes"], found["target"]["form"]) == ("raw", "column")
        assert signature["window"].pop("by_column", False) == (by_column and len(names) > 1)
        assert signature["window"] == {"rows": rows, "ahead": ahead, "interval": 600}
        assert (signature["columns"], list(signature["target"])) == (names, targets)
        assert (signature["series"]["group"], signature["series"]["time"]) == ("rig", "at")
        assert found["extremes"] == ["MinMaxScaler"] * is_scaled
        none = {"mean": 0, "std": 1}
        (before,), after = signature.get("steps", [none]), signature.get("answer_scale", none)
        raw_x, raw_y = cut(table, names, rows, targets, ahead, stride)
        np.testing.assert_allclose(x * before["std"] + before["mean"], raw_x, atol=2e-3)
        np.testing.assert_allclose((y.reshape(len(y), -1) * after["std"] + after["mean"]).flat, raw_y.flat, atol=2e-3)


STEPS = {
    "newest first": lambda x: x[:, ::-1],
    "every second row": lambda x: x[:, ::2],
    "sorted": lambda x: np.sort(x, axis=1),
    "differences": lambda x: np.diff(x, axis=1),
    "padded": lambda x: np.pad(x, [(0, 0), (1, 0), (0, 0)], "edge"),
    "clipped": lambda x: x.clip(max=np.sort(x[:, 0, 0])[-9]),
    "columns of different times": lambda x: np.stack([x[:, 1:, 0], x[:, :-1, 1]], axis=2),
    "inverted flag": lambda x: x * [1, -1] + [0, 1],
    "inverted flag alone, whose patterns all occur": lambda x: 1 - x[:, :3, 1:],
}


@pytest.mark.parametrize("step", STEPS)
def test_other_steps_are_not_raw(table, step):
    prepared, scaler = scaled(table, ["a"])
    found = described(STEPS[step](cut(prepared, ["a", "on"], 8)[0]), transformers=[scaler])
    assert (found["preprocessing"]["takes"], found["signature"], found["extremes"]) == ("prepared", {}, [])


def test_scaler_for_each_machine_is_not_raw(table):
    parts, scalers = zip(*(scaled(own, ["a"]) for _, own in table.groupby("rig")), strict=True)
    found = described(cut(pd.concat(parts), ["a"], 8)[0], transformers=list(scalers))
    assert found["preprocessing"]["takes"] == "prepared"


def test_equal_column_leaves_a_doubt(table, tmp_path):
    table.assign(planned=table.a).to_csv(tmp_path / "data/train/train.csv", index=False)
    assert "several choices" in described(cut(table, ["a"], 8)[0])["preprocessing"]["reason"]


def test_scaler_of_the_targets_is_undone_whatever_the_source_does(table, tmp_path):
    (tmp_path / "train.py").write_text("")
    prepared, scaler = scaled(table, ["a"])
    found = described(*cut(prepared, ["a"], 8), transformers=[scaler])
    assert ("answer_scale" in found["signature"], found["target"]["form"]) == (True, "column")


def test_step_before_the_scaler_of_the_targets_is_named(table):
    prepared, scaler = scaled(table.assign(y=np.log(table.a + 99)), ["y"])
    found = described(*cut(prepared, ["a"], 8, ["y"]), transformers=[scaler])
    assert (found["signature"]["answer_scale"], found["target"]) == (scaler.scale, {"form": "computed", "column": "a"})


def test_most_frequent_label_of_a_window(table):
    x, labels = cut(table, ["a", "b"], 8, ["state"], ahead=[-4, 0])
    classes, codes = np.unique(labels[:, 0, 0], return_inverse=True)
    encoder = Transformer("LabelEncoder", Sample.of(table.state), classes=classes.tolist())
    signature = described(x, codes, transformers=[encoder])["signature"]
    assert (signature["target"], signature["labels"], signature["series"]["group"]) == ("state", [*classes], "rig")


def test_large_windows_of_a_file_without_a_header(table, tmp_path):
    table = pd.DataFrame(np.random.default_rng(SEED).normal(size=(300, 24)).round(3))
    table = table.assign(rig=table.index // 100, cycle=table.index % 100)
    table.to_csv(tmp_path / "data/train/train.csv", index=False, header=False)
    signature = described(cut(table, list(range(24)), 48, [0])[0])["signature"]
    assert (signature["window"]["rows"], signature["series"]) == (48, {"group": "24", "time": "25"})


def test_flag_that_chose_the_rows_is_no_machine(table):
    found = described(cut(table[table.on == 1].assign(rig=0), ["a"], 8)[0])
    signature = found["signature"]
    assert (signature["window"]["rows"], signature.get("series", {}).get("group")) == (8, None)
    assert "left out some rows by a flag" in found["preprocessing"]["reason"]


def test_detector_that_also_answers_the_other_rows_takes_raw_ones(table):
    learnt, answered = (Sample.of(cut(rows.assign(rig=0), ["a"], 8)[0]) for rows in (table[table.on == 1], table))
    model = SavedModel(
        SaveLocation(Path("model"), b""), 0, InputSamples([learnt]), answered=[LiveAnswers([answered], [], "", False)]
    )
    assert Describer(Notes()).describe(model)["preprocessing"]["takes"] == "raw"


@pytest.mark.parametrize("by", ["site", "meter"])
def test_machines_of_two_columns_can_report_in_turns(table, tmp_path, by):
    table = table.assign(site=np.where(table.rig == "z", "east", "west"), meter=np.where(table.rig == "y", 2, 1))
    table.drop(columns="rig").sort_values(["at", by]).to_csv(tmp_path / "data/train/train.csv", index=False)
    assert sorted(described(cut(table, ["a"], 8)[0])["signature"]["series"]["group"]) == ["meter", "site"]


@pytest.mark.parametrize(("column", "takes"), [("a", "raw"), ("b", "prepared")])
def test_rows_that_were_dropped_for_gaps_in_another_column_make_it_prepared(table, tmp_path, column, takes):
    table.loc[::25, column] = np.nan
    table.to_csv(tmp_path / "data/train/train.csv", index=False)
    found = described(cut(table.dropna(), ["a"], 8)[0])["preprocessing"]
    assert found["takes"] == takes


def test_date_and_time_of_day_can_be_two_columns(table, tmp_path):
    table = table.assign(date=table["at"].dt.strftime("%Y-%m-%d"), hour=table["at"].dt.strftime("%H:%M"))
    table.drop(columns="at").to_csv(tmp_path / "data/train/train.csv", index=False)
    signature = described(cut(table, ["a"], 8)[0])["signature"]
    assert (signature["series"]["day"], signature["series"]["clock"]) == ("date", "hour")
    assert signature["window"]["interval"] == 600


def test_machines_are_found_although_another_file_has_their_numbers(table, tmp_path):
    table = table.sort_values(["rig", "at"]).assign(rig=np.repeat([1, 2, 3], 150))[["rig", "a", "b"]]
    for number, name in enumerate(["train", "more", "others"]):
        (table + np.array([0, number, 0])).to_csv(tmp_path / f"data/train/{name}.csv", index=False, header=False)
    assert described(cut(table, ["a", "b"], 8)[0])["signature"]["series"] == {"group": "0"}


def test_steady_columns_of_windows_are_tied(table, tmp_path):
    table = table.assign(mains=230)
    table.to_csv(tmp_path / "data/train/train.csv", index=False)
    prepared, scaler = scaled(table, ["a", "mains", "still"])
    found = described(cut(prepared, ["still", "a", "mains"], 8)[0], transformers=[scaler])
    assert found["preprocessing"]["tied"] == {"mains": 230, "still": 7.5}


def test_named_model_finds_its_columns_in_a_file_without_a_header(table, tmp_path):
    table[["a", "b", "on", "c"]].to_csv(tmp_path / "data/train/train.csv", index=False, header=False)
    assert described(table[["b", "c"]])["signature"]["reading"]["columns"] == ["0", "b", "2", "c"]


def test_copy_of_the_table_hides_no_target(table, tmp_path):
    table.to_csv(tmp_path / "data/train/whole.csv", index=False)
    prepared, scaler = scaled(table, ["a"])
    assert described(*cut(prepared, ["a"], 8), transformers=[scaler])["signature"]["answer_scale"] == scaler.scale


def test_few_recordings_of_equal_length_are_no_windows(table):
    found = described(cut(table, ["a", "b"], 140, stride=140)[0])
    assert (found["preprocessing"]["takes"], found["signature"]) == ("unknown", {})
