"""An evaluation warns of the scored rows that the model's training has seen, and only of those. They earn no alias."""

import io

import numpy as np
import pytest

from harness.samples.parcels import HEADER, changed, from_german_excel, parcels, parquet, text
from harness.worlds.scored_models import ROWS, add_model, add_rows, evaluate, translation
from harness.worlds.world import ADMIN, BOB, CAROL, World
from polyshare.errors import Conflict

pytestmark = pytest.mark.slow

NEW = parcels(60, 9)


@pytest.fixture
def world():
    return World()


def dataset_of(world, files, **more):
    return world.dataset(
        {name: data.encode() if isinstance(data, str) else data for name, data in files.items()}, **more
    )


def warning_of(evaluation):
    return next((line for line in evaluation.warnings if "trained on" in line), None)


def test_training_data_its_copies_and_its_versions_are_named(world):
    trained_on = add_rows(world)
    model = add_model(world, trained_on=[trained_on.id])
    datasets = trained_on, add_rows(world, name="copy"), add_rows(world, rows=ROWS[9:]), add_rows(world, rows=NEW)
    found = [evaluate(world, model, one).trained_on for one in datasets]
    assert found == ["this dataset", "a copy of this dataset", "another version of this dataset", None]


FORMS = {
    "the same format": {"a.csv": text(ROWS[100:] + NEW)},
    "another order": {"a.csv": text([row[::-1] for row in NEW + ROWS[:99:-1]], HEADER[::-1])},
    "new row numbers": {"a.csv": text([[at, *row] for at, row in enumerate(ROWS[100:] + NEW)], ["id", *HEADER])},
    "Parquet": {"a.parquet": parquet(ROWS[100:] + NEW)},
    "German": {"a.csv": from_german_excel(ROWS[100:] + NEW)},
    "no header": {"a.csv": text(ROWS[100:] + NEW, None)},
    "the folder test": {"train/a.csv": text(NEW), "test/a.csv": text(ROWS[100:]), "test/b.csv": text(NEW)},
}


@pytest.mark.parametrize("form", FORMS)
def test_training_rows_are_counted_in_any_form(form, world):
    model = add_model(world, trained_on=[add_rows(world).id])
    found = evaluate(world, model, dataset_of(world, FORMS[form]))
    assert found.trained_on == "rows of this dataset"
    assert "it has seen 50 of the 110 scored rows" in warning_of(found)


@pytest.mark.parametrize("names", [("train/a.csv", "test/a.csv"), ("train.csv", "test.csv"), ("a.csv", "val/a.csv")])
def test_held_out_rows_of_the_training_dataset_get_no_warning(names, world):
    dataset = dataset_of(world, dict(zip(names, (text(ROWS), text(NEW)), strict=True)))
    found = evaluate(world, add_model(world, trained_on=[dataset.id]), dataset)
    assert (found.rows, found.trained_on, warning_of(found)) == (60, None, None)


@pytest.mark.parametrize(("layout", "expected"), [({}, "this dataset"), ({"layout": 2}, None)])
def test_file_counts_as_the_models_own_trainer_used_it(layout, expected, world):
    """The trainers of 0.4.0 learnt from datatest.txt."""
    dataset = dataset_of(world, {"datatraining.txt": text(ROWS), "datatest.txt": text(NEW)})
    model = add_model(world, files=translation(reading={"columns": HEADER, **layout}), trained_on=[dataset.id])
    assert evaluate(world, model, dataset).trained_on == expected


@pytest.mark.parametrize(("layout", "is_seen"), [(1, True), (2, False), (3, True)])
def test_folder_of_a_device_was_held_out_only_by_the_second_layout(layout, is_seen, world):
    dataset = dataset_of(world, {"hall/a.csv": text(ROWS), "dev-01/a.csv": text(NEW)})
    model = add_model(world, files=translation(reading={"columns": HEADER, "layout": layout}), trained_on=[dataset.id])
    assert bool(evaluate(world, model, add_rows(world, rows=NEW, name="april")).trained_on) == is_seen


def test_evaluation_does_not_count_for_the_training_dataset(world):
    trained_on = add_rows(world)
    evaluate(world, add_model(world, trained_on=[trained_on.id]), add_rows(world, rows=NEW, name="april"))
    assert world.get("evaluate", f"/{trained_on.id}/leaderboard").rankings == []


def test_rows_of_hidden_training_data_are_not_compared(world):
    model = add_model(world, CAROL, trained_on=[add_rows(world, CAROL).id], visibility="public")
    assert evaluate(world, model, add_rows(world)).trained_on is None


def test_version_of_erased_training_data_is_named_without_a_count(world):
    trained_on = add_rows(world)
    model = add_model(world, trained_on=[trained_on.id])
    later = add_rows(world, rows=NEW)
    world.govern("erase", trained_on.id, {"confirm": trained_on.id})
    world.settle()
    expected = "the model was trained on another version of this dataset, so its scores can be too high"
    assert warning_of(evaluate(world, model, later)) == expected


def test_own_code_is_assumed_to_have_read_its_files_as_the_evaluation_does(world):
    dataset = dataset_of(world, {"a.csv": text(ROWS, delimiter="~")})
    model = add_model(world, trained_on=[dataset.id])
    assert evaluate(world, model, dataset, parameters={"separator": "~"}).trained_on == "this dataset"


def test_arrays_are_compared_as_whole_files(world):
    def arrays(seed):
        file = io.BytesIO()
        np.savez(file, X=np.random.default_rng(seed).random((20, 8)), y=["yes", "no"] * 10)
        return file.getvalue()

    learnt, new = arrays(0), arrays(1)
    model = add_model(world, trained_on=[dataset_of(world, {"a.npz": learnt}).id])
    assert "20 of the 40" in warning_of(evaluate(world, model, dataset_of(world, {"b.npz": learnt, "c.npz": new})))
    assert warning_of(evaluate(world, model, dataset_of(world, {"c.npz": new}))) is None


def test_rows_are_recognised_with_fewer_digits_and_with_gaps_for_their_codes(world):
    exact = changed(changed(ROWS, "weight", lambda weight: weight / 0.7), "town", -200, set(range(0, 150, 2)))
    saved = changed(changed(exact, "weight", "{:.6f}".format), "town", "", set(range(0, 150, 2)))
    files = translation(reading={"columns": HEADER, "parameters": {"missing": "-200"}})
    model = add_model(world, files=files, trained_on=[add_rows(world, rows=exact).id])
    assert "50 of the 50" in warning_of(evaluate(world, model, add_rows(world, rows=saved[:50])))


def promote(world, model, dataset, bound="accuracy>=0.5", **parameters):
    """Require a score, evaluate the model, and move the alias to it."""
    terms = {"alias": "production", "dataset": dataset.id, "where": [bound], "parameters": parameters}
    world.govern("require", "acme%2Flate", terms, ADMIN)
    evaluate(world, model, dataset, parameters=parameters)
    return world.govern("alias", model.id, {"alias": "production"})


def test_training_rows_earn_neither_an_alias_nor_a_rank(world):
    dataset, fair = add_rows(world), add_model(world)
    with pytest.raises(Conflict, match="doesn't count: the model was trained on scored rows"):
        promote(world, add_model(world, trained_on=[dataset.id]), dataset)
    promote(world, fair, dataset)
    (ranking,) = world.get("evaluate", f"/{dataset.id}/leaderboard").rankings
    assert [(place.rank, place.evaluation.model) for place in ranking.places] == [
        (1, "acme/late@1"),
        (None, "acme/late@2"),
    ]


def test_requirement_counts_only_the_rows_that_the_model_has_not_seen(world):
    model, dataset = add_model(world, trained_on=[add_rows(world, rows=ROWS[40:]).id]), add_rows(world, name="all")
    with pytest.raises(Conflict, match=r"\(0\.7\) is not >= 0.9"):  # 12 of the first 40 labels are wrong
        promote(world, model, dataset, "accuracy>=0.9")
    assert promote(world, model, dataset, "accuracy>=0.7").moves[0].version == 1


def test_samples_in_folders_are_compared_on_the_files_that_neither_model_has_seen(world):
    def samples(start, end):
        found = {}
        for number in range(start, end):
            file = io.BytesIO()
            np.save(file, np.array([1, 0, 0, 19_800, 3, 2, 5 + 25 * (number % 2), 900 + number], np.float32))
            is_wrong = number < 30
            found[f"{'yes' if number % 2 != is_wrong else 'no'}/{number}.npy"] = file.getvalue()
        return dataset_of(world, found)

    first, second = (add_model(world, trained_on=[samples(start, start + 20).id]) for start in (0, 10))
    found = evaluate(world, second, samples(0, 70), against=first.id)
    assert (found.against.rows, found.against.scores["accuracy"]) == (40, (1, 1))
    assert found.scores["accuracy"].value == 40 / 70


def test_training_data_that_cannot_be_compared_earn_no_alias(world):
    hidden = add_rows(world, visibility="private")
    model, later = (
        add_model(world, trained_on=[hidden.id], visibility="organisation"),
        add_rows(world, visibility="organisation"),
    )
    world.govern(
        "require", "acme%2Flate", {"alias": "production", "dataset": later.id, "where": ["accuracy>=0.5"]}, ADMIN
    )
    evaluate(world, model, later, BOB)
    with pytest.raises(Conflict, match="another version of this dataset, whose rows could not be compared"):
        world.govern("alias", model.id, {"alias": "production"})


@pytest.mark.parametrize(
    "other",
    [{"b.csv": text(NEW, [*HEADER[:-1], "delayed"])}, {"b.parquet": b"PAR1 damaged"}],
    ids=["renamed", "damaged"],
)
def test_file_that_is_not_scored_earns_no_alias_until_the_requirement_chooses(other, world):
    model, dataset = add_model(world), dataset_of(world, {"a.csv": text(ROWS), **other}, name="march")
    with pytest.raises(Conflict, match="some files were not scored"):
        promote(world, model, dataset)
    assert promote(world, model, dataset, files="a.csv").moves[0].version == 1


def test_notes_and_rows_to_predict_are_no_unscored_files(world):
    files = {"train.csv": text(ROWS), "test.csv": text([row[:-1] for row in NEW], HEADER[:-1]), "train.txt": "By Eva"}
    assert promote(world, add_model(world), dataset_of(world, files, name="march")).moves[0].version == 1


def test_version_cannot_choose_an_easier_column_of_labels(world):
    rows = [[*row, "yes" if row[2] > 20 else "no"] for row in ROWS]
    dataset = dataset_of(world, {"a.csv": text(rows, [*HEADER, "heavy"])}, name="march")
    promote(world, add_model(world), dataset)
    other = add_model(world, files=translation(target="heavy"))
    with pytest.raises(Conflict, match="different columns of labels"):
        promote(world, other, dataset)
    assert promote(world, other, dataset, target="heavy").moves[0].version == 2
