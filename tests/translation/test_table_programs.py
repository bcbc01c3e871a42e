"""With a description, models of scikit-learn and boosted trees give their programs' own answers for raw rows."""

from __future__ import annotations

import json
import re
import shutil

import pytest

from harness.translation import own_answers, workshop
from polyshare.errors import Invalid
from polyshare.runner.translation.pipeline import TranslationFailed

PROGRAMS = [
    "bundle",
    "columns_in_place",
    "imputed_and_scaled_by_hand",
    "vectoriser_made_dense",
    "text_pipeline_with_classes",
    "xgboost_sparse",
    "xgboost_dense",
    "xgboost_file_with_names",
    "lightgbm_file_after_column_transformer",
    "lightgbm_file_with_pandas_categories",
    "xgboost_file_with_pandas_categories",
    "catboost_file_after_scaler",
    "linear_model_beside_a_booster",
    "catboost_binary",
    "catboost_multiclass",
    "catboost_regressor",
    "catboost_only_categories",
    "catboost_encoded_categories",
]
SCALER = {"file": "bundle.pkl", "key": ["scaler"]}
ON_HEAT = {"mean": [0], "std": [1], "columns": ["heat"]}
FEW_CLAYS = {"name": "clay", "categories": ["red", "white", "bone china"]}
SHELVES = {"name": "shelf", "categories": ["3", "5", "8"]}
GLAZES = {"name": "glaze", "categories": ["matt", "gloss"]}
MISTAKES = [
    ("bundle", {"key": None}, 'for example: {"model": "bundle.pkl", "key": ["model"], "steps": [' + json.dumps(SCALER)),
    ("bundle", {"key": "model"}, "got `str` - at `$.key`"),
    ("bundle", {"key": ["net"]}, "bundle.pkl holds a dict with 'model', 'scaler'"),
    ("bundle", {"steps": [{"file": "bundle.pkl"}]}, 'set "key" of step 1 (bundle.pkl) to one of ["scaler"]'),
    ("bundle", {"steps": [SCALER | {"key": ["spare", 1]}]}, "MinMaxScaler, which is not a fitted transformer"),
    ("bundle", {"steps": [{"file": "../answers.json"}]}, "not among the model's files"),
    ("bundle", {"steps": [SCALER | {"column": "heat"}]}, "unknown field `column` - at `$.steps[0]`"),
    ("bundle", {"steps": [{"mean": [0, 0], "std": [1, 0]}]}, "> 0.0 - at `$.steps[0].std[1]`"),
    ("bundle", {"steps": [ON_HEAT]}, 'list all columns of the table in "columns"'),
    ("bundle", {"columns": ["heat", "minutes"], "steps": [SCALER, ON_HEAT]}, "after a step for the whole table"),
    ("bundle", {"columns": ["a", "b"], "steps": [ON_HEAT]}, "step 1 takes the column 'heat', but"),
    ("bundle", {"columns": ["heat"]}, "takes 2 columns (heat, minutes), but signature.json gives it 1"),
    ("bundle", {"columns": ["minutes", "heat"]}, "puts 'heat' in another place"),
    ("bundle", {"columns": ["heat", "heat"]}, "lists 'heat' more than once"),
    ("bundle", {"columns": ["heat", {"name": "clay", "dtype": "string"}]}, "in the column 'clay' as numbers"),
    ("bundle", {"labels": ["a", "b"]}, "name the codes 0 to 1, but the model's classes are 0, 2, 3"),
    ("imputed_and_scaled_by_hand", {"labels": ["a"]}, "not a classifier"),
    ("xgboost_sparse", {"sparse": None}, 'add "sparse": true'),
    ("xgboost_file_with_names", {"columns": ["heat"]}, "the model takes 2 columns"),
    ("catboost_binary", {"columns": None}, "lacks names of categories in the columns clay, shelf, glaze. A training"),
    ("catboost_binary", {"columns": [FEW_CLAYS, "heat", SHELVES, GLAZES, "damp"]}, "in the columns clay. A training"),
    ("catboost_only_categories", {"columns": [SHELVES, FEW_CLAYS]}, "in the columns clay. A training"),
]


@pytest.fixture(scope="module")
def trained(slow, tmp_path_factory):
    folder = tmp_path_factory.mktemp("programs")
    workshop.run("uv:translator-boosting", "-P", "-m", "harness.translation.table_programs", str(folder))
    return folder


def described_otherwise(folder, changes, tmp_path):
    model = shutil.copytree(folder / "model", tmp_path / "model")
    stated = json.loads((model / "signature.json").read_text())
    (model / "signature.json").write_text(json.dumps(stated | changes))
    return model


@pytest.mark.in_ci("bundle", "text_pipeline", "xgboost_sparse", "lightgbm_file_with", "catboost_encoded")
@pytest.mark.parametrize("name", PROGRAMS)
def test_translation_gives_the_answers_of_the_program(name, trained, residents, tmp_path):
    folder = trained / name
    made = residents.translate(folder / "model", folder / "test", tmp_path / "work")
    document = own_answers.check(made, folder, folder / "test/rows.csv")
    assert document.verdict == "agrees"
    assert document.inputs.answered["test"].both == 300


def test_unused_transformers_fail_the_translation(trained, residents, tmp_path):
    model = described_otherwise(trained / "bundle", {"steps": [], "labels": []}, tmp_path)
    with pytest.raises(TranslationFailed, match=r"bundle\.pkl\[names\], bundle\.pkl\[scaler\]\."):
        residents.translate(model, None, tmp_path / "work")


@pytest.mark.parametrize(("name", "changes", "message"), MISTAKES)
def test_mistake_in_a_description_is_named(name, changes, message, trained, residents, tmp_path):
    model = described_otherwise(trained / name, changes, tmp_path)
    with pytest.raises((Invalid, TranslationFailed), match=re.escape(message)):
        residents.translate(model, None, tmp_path / "work")
