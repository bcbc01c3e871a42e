"""The observer's verdicts, each with the input that would make it false."""

from collections import Counter
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from PIL import Image

from harness.seed import SEED
from polyshare.toolkit.observer import failures
from polyshare.toolkit.observer.check.description import Describer
from polyshare.toolkit.observer.notes import (
    ImageSteps,
    InputSamples,
    LiveAnswers,
    Notes,
    SavedModel,
    SaveLocation,
    Transformer,
)
from polyshare.toolkit.observer.sample import Sample
from polyshare.toolkit.observer.watch import saving


@pytest.fixture
def folder(tmp_path, monkeypatch):
    monkeypatch.setenv("SM_INPUT_DIR", str(tmp_path))
    monkeypatch.setenv("SM_MODULE_DIR", str(tmp_path))
    monkeypatch.setenv("SM_CHANNELS", '["train"]')
    (tmp_path / "data/train").mkdir(parents=True)
    return tmp_path / "data/train"


def described(x, y=None, class_count=2, **notes):
    received = InputSamples([Sample.of(x)], target=None if y is None else Sample.of(y))
    model = SavedModel(SaveLocation(Path("model"), b""), 0, received, class_count=class_count)
    if y is not None and np.asarray(y).dtype.kind == "f":  # a perfect model
        model.answered = [LiveAnswers([Sample.of(x)], [np.asarray(y)], "predict", is_of_training=True)]
    return Describer(Notes(**notes)).describe(model)


def columns_of(found):
    return [column["name"] for column in found["signature"].get("columns", ())]


def ratings(folder, rows=2000, width=3, levels=5, noise=0, seed=SEED):
    random = np.random.default_rng(seed)
    table = pd.DataFrame(random.integers(1, levels + 1, (rows, width)), columns=[*"abcdefgh"[:width]])
    score = 2 * table.c - table.a + random.normal(0, noise, rows)
    table["y"] = (score > score.mean()).astype(int)
    table.to_csv(folder / "train.csv", index=False)
    return table


def kilns(folder):
    random = np.random.default_rng(SEED)
    table = pd.DataFrame(random.normal(500, 50, (300, 3)).round(3), columns=["heat", "minutes", "cost"])
    table["grade"] = random.integers(1, 4, 300)
    table["clay"] = random.choice(["red", "grey", "white"], 300)
    table["days"] = random.integers(1, 60, 300)
    table.to_csv(folder / "train.csv", index=False)
    return table.sample(frac=0.8, random_state=0)


STEPS = {"none": lambda x: x, "reversed": lambda x: x.max() + 1 - x, "rotated": lambda x: x % x.max() + 1}
PARTS = {
    "all": lambda table: table,
    "shuffled": lambda table: table.sample(frac=1, random_state=1),
    "split": lambda table: table.sample(frac=0.8, random_state=1),
    "epochs": lambda table: pd.concat([table.sample(frac=0.8, random_state=1)] * 3),
}


def test_raw_is_never_a_coincidence(folder):
    random = np.random.default_rng(SEED)
    counts = Counter()
    for number in range(60):
        shape = [random.choice(sizes) for sizes in ((100, 500, 2000), (3, 4), (2, 3, 5), (0, 1))]
        table = PARTS[part := random.choice([*PARTS])](ratings(folder, *shape, seed=[SEED, number]))
        names = random.permutation(table.columns[:-1])[: random.integers(1, 4)].tolist()
        step = random.choice(["none", *STEPS])
        x = table[names].to_numpy(copy=True)
        x[:, 0] = STEPS[step](x[:, 0])
        found = described(x, table.y)
        takes, is_ambiguous = found["preprocessing"]["takes"], found["preprocessing"].get("ambiguous")
        counts[step == "none", takes] += 1
        case = number, shape, part, names, step, found
        assert takes != ("prepared" if step == "none" else "raw"), case
        assert takes == "prepared" or is_ambiguous or (columns_of(found), step) == (names, "none"), case
    print(counts)
    assert counts[True, "raw"] > counts[True, "unknown"]


def test_targets_tell_columns_of_ratings_apart(folder):
    some = ratings(folder).sample(frac=0.4, random_state=0)
    x = some[["a", "c"]].to_numpy()
    assert columns_of(described(x, some.y)) == ["a", "c"]
    assert "several choices of columns" in described(x)["preprocessing"]["reason"]


def test_scaler_of_ambiguous_columns_is_not_bound(folder):
    x = ratings(folder).sample(frac=0.4, random_state=0)[["a", "c"]].to_numpy()
    scaler = Transformer("StandardScaler", Sample.of(x), {"mean": [3.1, 2.9], "std": [1.4, 1.5]})
    found = described((x - [3.1, 2.9]) / [1.4, 1.5], transformers=[scaler])
    assert (found["preprocessing"]["takes"], found["signature"]) == ("unknown", {})


def test_many_ratings_identify_their_rows(folder):
    some = ratings(folder, 300, 8).sample(frac=0.5, random_state=0)
    found = described(some.iloc[:, :8].to_numpy())
    assert (found["preprocessing"]["takes"], columns_of(found)) == ("raw", [*"abcdefgh"])


def test_equal_column_is_another_reading_unless_the_model_has_names(folder):
    table = kilns(folder)
    table.assign(planned=table.heat).to_csv(folder / "train.csv", index=False)
    x = table[["heat", "minutes"]]
    assert [described(one)["preprocessing"]["takes"] for one in (x, x.to_numpy())] == ["raw", "unknown"]


def test_bad_cell_in_another_file_is_no_difference(folder):
    table = kilns(folder)
    table.assign(heat="broken").to_csv(folder / "test.csv", index=False)
    assert described(table[["heat", "minutes"]])["preprocessing"]["takes"] == "raw"


@pytest.mark.parametrize(
    ("y", "form", "column"),
    [
        (lambda table: table.grade, "column", "grade"),
        (lambda table: table.cost, "column", "cost"),
        (lambda table: table.grade - 1, "codes", "grade"),
        (lambda table: 4 - table.grade, "codes", "grade"),
        (lambda table: table.clay.map({"red": 1, "grey": 2, "white": 3}), "codes", "clay"),
        (lambda table: table.days - 1, "computed", "days"),
        (lambda table: np.log(table.cost), "column", "cost"),
        (lambda table: np.sqrt(table.cost), "computed", "cost"),
        (lambda table: table[["cost", "days"]] / 10, "computed", "cost"),
        (lambda table: table.cost - table.heat, "computed", None),
        (lambda table: pd.qcut(table.cost, 3, labels=False), "codes", "cost"),
        (lambda table: pd.qcut(table.cost - table.heat, 3, labels=False), None, None),
        (lambda table: table.cost > 500, None, None),
        (lambda table: np.roll(table.heat, 1), None, None),
        (lambda table: table[["cost", "days"]], None, None),
    ],
)
def test_step_on_the_target_is_found(folder, y, form, column):
    table = kilns(folder)
    classes = len(np.unique(y(table)))
    target = described(table[["heat", "minutes"]], y(table), classes if classes < 9 else None)["target"] or {}
    assert (target.get("form"), target.get("column")) == (form, column)


@pytest.mark.parametrize(
    ("seen", "step", "takes"),
    [(40, lambda x: x, "raw"), (40, lambda x: 1 - x, "prepared"), (2, lambda x: x, "unknown")],
)
def test_absent_images_count_only_if_they_were_expected(folder, seen, step, takes):
    pixels = np.random.default_rng(SEED).integers(0, 256, (400, 5, 5, 3), np.uint8)
    paths = [str(folder / f"{number:03}.png") for number in range(len(pixels))]
    for path, image in zip(paths, pixels, strict=True):
        Image.fromarray(image).save(path)
    x = step(pixels[-seen:].transpose(0, 3, 1, 2) / 255)
    found = described(x, images=paths[:16], image_steps=[ImageSteps([{"divide": 255}])])
    assert found["preprocessing"]["takes"] == takes


def test_counts_alone_name_no_target(folder):
    table = kilns(folder)
    assert described(table[["heat", "minutes"]] / 7, table.grade - 1)["target"] == {"form": "codes", "column": ""}


def test_reason_names_no_dummy_column(folder):
    x = pd.get_dummies(kilns(folder)[["heat", "clay"]], dtype=float)
    assert described(x.assign(heat=x.heat / 7))["preprocessing"]["reason"].endswith("in 'heat' and 3 computed columns")


def test_logarithm_is_found_after_a_join(folder):
    table = kilns(folder)
    clays = pd.DataFrame({"clay": ["red", "grey", "white"], "iron": [5.5, 2.5, 0.5], "sand": 9, "lime": [3, 4, 8]})
    clays.drop(columns="clay").to_csv(folder / "clays.csv", index=False)
    x = table.merge(clays)[["heat", "iron", "sand", "lime"]]
    assert described(x, np.log(table.cost), None)["signature"]["answer_scale"]["function"] == "exp"


@pytest.mark.parametrize(
    ("names", "tied"),
    [(["heat", "gear", "mains"], {"gear": 3, "mains": 230}), (["heat", "mains"], {"mains": 230}), (["heat"], None)],
)
def test_steady_columns_are_tied_after_a_scaler(folder, names, tied):
    table = kilns(folder).assign(mains=230, gear=3)
    table.to_csv(folder / "train.csv", index=False)
    raw = table[["heat", "mains", "gear"]]
    scaler = Transformer("StandardScaler", Sample.of(raw), {"mean": [500, 230, 3], "std": [50, 1, 1]})
    x = ((raw - [500, 230, 3]) / [50, 1, 1])[names]
    found = described(x.to_numpy(), transformers=[scaler])["preprocessing"].get("tied")
    assert found in (tied, {"gear": 3})  # of two columns that fit, one is chosen
    assert "tied" not in described(x, transformers=[scaler])["preprocessing"]


def test_best_model_outlasts_any_number_of_checkpoints():
    saved = saving.SavedModels()
    for order, name in enumerate(["best", *range(300)]):
        saved.add(SavedModel(SaveLocation(Path(f"{name}.keras"), b""), order, InputSamples()))
    assert {"best", "299"} < {path.stem for path, _ in saved}
    assert len(saved) < 20


def test_the_public_sentence_of_a_failure_has_its_line_but_not_its_message(monkeypatch):
    monkeypatch.setattr(failures, "found", {})
    with failures.noted("reading"):
        float("a private cell")
    ((sentence, message),) = failures.found.items()
    assert sentence.rstrip("0123456789") == "reading failed with ValueError in test_checks.py, line "
    assert "a private cell" in message


@pytest.mark.parametrize("is_shuffled", [False, True])
def test_two_swapped_codes_are_not_raw(folder, is_shuffled):
    # The grades 1 and 2 occur with the same sizes, so swapping them gives rows that the table has too.
    sizes = {1: range(10), 2: range(10), 3: range(10, 20), 4: range(20, 30)}
    table = pd.DataFrame([(grade, size) for grade in sizes for size in sizes[grade]] * 10, columns=["grade", "size"])
    table["y"] = (table.grade == 1).astype(int)
    table.to_csv(folder / "train.csv", index=False)
    some = table.sample(frac=0.8, random_state=0) if is_shuffled else table
    x = some[["grade", "size"]]
    assert described(x, some.y)["preprocessing"]["takes"] == "raw"
    assert described(x.replace({"grade": {1: 2, 2: 1}}), some.y)["preprocessing"]["takes"] == "prepared"
