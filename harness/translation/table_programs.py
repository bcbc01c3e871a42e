"""Programs that save transformers and encoders beside their models, for the environment translator-boosting."""

from __future__ import annotations

import json
import pickle
from pathlib import Path

import catboost
import joblib
import lightgbm
import numpy as np
import pandas as pd
import skops.io
import xgboost
from scipy import sparse
from sklearn.compose import make_column_transformer
from sklearn.feature_extraction.text import TfidfVectorizer
from sklearn.impute import SimpleImputer
from sklearn.linear_model import LogisticRegression, Ridge
from sklearn.model_selection import GridSearchCV
from sklearn.naive_bayes import GaussianNB
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import (
    LabelBinarizer,
    LabelEncoder,
    MinMaxScaler,
    OneHotEncoder,
    OrdinalEncoder,
    StandardScaler,
)
from sklearn.tree import DecisionTreeClassifier

from harness.translation.own_answers import describe, main, record

ROWS = 300
NUMBERS = ["heat", "minutes"]
QUIET = {"verbose": 0, "allow_writing_files": False, "thread_count": 1}


def kilns():
    """A table, which is also saved as the test data with its columns in another order."""
    random = np.random.default_rng(0)
    table = pd.DataFrame(
        {
            "heat": random.normal(900, 60, ROWS).round(1),
            "clay": random.choice(["red", "white", "grün", "black", "bone china"], ROWS),
            "minutes": random.normal(40, 8, ROWS).round(1),
            "shelf": random.choice([3, 5, 8, 13], ROWS),
            "glaze": random.choice(["matt", "gloss"], ROWS),
            "damp": np.where(random.random(ROWS) < 0.2, np.nan, random.random(ROWS).round(2)),
        }
    )
    table["wet"] = table.damp.isna()
    table["note"] = "A " + table.glaze + " pot of " + table.clay
    effects = 2 * (table.clay.isin(["red", "grün"]) ^ (table.shelf > 6)) + (table.glaze == "matt") + table.damp.isna()
    table["stress"] = (table.heat - 900) / 90 + (table.minutes - 40) / 12 + effects
    table["state"] = pd.qcut(table.stress, 3, labels=["whole", "crazed", "split"]).astype(str)
    Path("../test").mkdir()
    table.iloc[:, ::-1].to_csv("../test/rows.csv", index=False)
    return table


def columns(table):
    return [name if table[name].dtype.kind in "if" else {"name": name, "dtype": "string"} for name in table]


def record_classifier(model, x):
    record({"label": model.predict(x).ravel(), "probabilities": model.predict_proba(x)})


def bundle():
    table = kilns()
    scaler = StandardScaler()
    x = scaler.fit_transform(table[NUMBERS])
    names = LabelEncoder().fit([*table.state, "melted"])
    model = LogisticRegression().fit(x, names.transform(table.state))
    spare = [MinMaxScaler(), MinMaxScaler()]
    joblib.dump({"model": model, "scaler": scaler, "names": names, "spare": spare}, "bundle.pkl")
    describe(key=["model"], steps=[{"file": "bundle.pkl", "key": ["scaler"]}], labels=names.classes_.tolist())
    record({"label": names.inverse_transform(model.predict(x)), "probabilities": model.predict_proba(x)})


def columns_in_place():
    table = kilns()
    x = table[["heat", "clay", "minutes", "shelf", "glaze"]]
    raw = columns(x)
    encoders = {"clay": LabelEncoder(), "shelf": LabelEncoder(), "glaze": LabelBinarizer()}
    for name, encoder in encoders.items():
        x[name] = encoder.fit_transform(x[name])
    scaled = ["minutes", "clay", "heat"]
    scaler = MinMaxScaler()
    x[scaled] = scaler.fit_transform(x[scaled])
    model = DecisionTreeClassifier(max_depth=6, random_state=0).fit(x, table.state)
    Path("model.pkl").write_bytes(pickle.dumps((encoders, model)))
    skops.io.dump(scaler, "scaler.skops")
    steps = [{"file": "model.pkl", "key": [0, name], "columns": [name]} for name in encoders]
    describe(model="model.pkl", key=[1], columns=raw, steps=[*steps, {"file": "scaler.skops", "columns": scaled}])
    record_classifier(model, x)


def imputed_and_scaled_by_hand():
    table = kilns()
    imputer = SimpleImputer()
    filled = imputer.fit_transform(table[["damp", "heat"]].to_numpy())
    x = (filled - filled.mean(0)) / filled.std(0)
    model = Ridge().fit(x, table.stress)
    joblib.dump(model, "model.pkl")
    joblib.dump(imputer, "imputer.pkl")
    scaling = {"mean": filled.mean(0).tolist(), "std": filled.std(0).tolist()}
    describe(model="model.pkl", columns=["damp", "heat"], steps=[{"file": "imputer.pkl"}, scaling])
    record({"prediction": model.predict(x)})


def vectoriser_made_dense():
    table = kilns()
    vectoriser = TfidfVectorizer(lowercase=False)
    x = vectoriser.fit_transform(table.note).toarray()
    model = GaussianNB(var_smoothing=1).fit(x, table.state)
    joblib.dump([vectoriser, model], "both.pkl")
    describe(key=[1], columns=columns(table[["note"]]), steps=[{"file": "both.pkl", "key": [0]}])
    record_classifier(model, x)


def text_pipeline_with_classes():
    table = kilns()
    codes, names = pd.factorize(table.state)
    model = make_pipeline(TfidfVectorizer(lowercase=False), LogisticRegression()).fit(table.note, codes)
    joblib.dump(model, "model.pkl")
    describe(columns=["note"], classes=list(names))
    record({"label": names[model.predict(table.note)]})


def _stacked_for_xgboost(*, is_sparse):
    table = kilns()
    words = ["clay", "shelf"]
    scaler, encoder = StandardScaler(), OneHotEncoder()
    x = sparse.hstack([encoder.fit_transform(table[words]), scaler.fit_transform(table[NUMBERS])]).tocsr()
    codes, names = pd.factorize(table.state)
    matrix = xgboost.DMatrix(x if is_sparse else x.toarray(), codes)
    booster = xgboost.train({"objective": "multi:softprob", "num_class": 3}, matrix, 4)
    booster.save_model("model.ubj")
    joblib.dump((scaler, encoder), "steps.pkl")
    steps = [{"file": "steps.pkl", "key": [at], "columns": taken} for at, taken in enumerate([NUMBERS, words])]
    raw = columns(table[["clay", "heat", "shelf", "minutes"]])
    describe(model="model.ubj", columns=raw, steps=steps, labels=list(names), sparse=is_sparse)
    record({"label": names[booster.predict(matrix).argmax(1)], "probabilities": booster.predict(matrix)})


def xgboost_sparse():
    _stacked_for_xgboost(is_sparse=True)


def xgboost_dense():
    _stacked_for_xgboost(is_sparse=False)


def xgboost_file_with_names():
    table = kilns()
    codes, names = pd.factorize(table.state)
    x = table[NUMBERS].to_numpy()
    model = xgboost.XGBClassifier(n_estimators=4).fit(x, codes)
    model.save_model("model.json")
    describe(columns=NUMBERS, labels=list(names))
    record({"label": names[model.predict(x)]})


def lightgbm_file_after_column_transformer():
    table = kilns()
    words = make_pipeline(SimpleImputer(strategy="most_frequent"), OneHotEncoder())
    transformer = make_column_transformer((words, ["clay", "glaze"]), (StandardScaler(), NUMBERS))
    x = transformer.fit_transform(table)
    booster = lightgbm.train({"verbose": -1}, lightgbm.Dataset(x, table.stress), 5)
    booster.save_model("model.txt")
    joblib.dump(transformer, "transformer.pkl")
    describe(model="model.txt", steps=[{"file": "transformer.pkl"}])
    record({"prediction": booster.predict(x)})


def lightgbm_file_with_pandas_categories():
    table = kilns()
    x = table[["heat", "glaze"]].astype({"glaze": "category"})
    booster = lightgbm.train({"verbose": -1}, lightgbm.Dataset(x, table.stress), 5)
    booster.save_model("model.txt")
    record({"prediction": booster.predict(x)})


def xgboost_file_with_pandas_categories():
    table = kilns()
    x = table[["heat", "glaze"]].astype({"glaze": "category"})
    model = xgboost.XGBRegressor(n_estimators=4, enable_categorical=True).fit(x, table.stress)
    model.save_model("model.json")
    record({"prediction": model.predict(x)})


def catboost_file_after_scaler():
    table = kilns()
    scaler = StandardScaler()
    x = scaler.fit_transform(table[NUMBERS])
    codes, names = pd.factorize(table.state)
    model = catboost.CatBoostClassifier(5, **QUIET).fit(x, codes)
    model.save_model("model.cbm")
    joblib.dump(scaler, "scaler.pkl")
    describe(model="model.cbm", steps=[{"file": "scaler.pkl"}], classes=list(names))
    record({"label": names[model.predict(x).ravel()], "probabilities": model.predict_proba(x)})


def linear_model_beside_a_booster():
    table = kilns()
    x = table[NUMBERS]
    models = {"linear": Ridge(), "trees": xgboost.XGBRegressor(n_estimators=1)}
    joblib.dump({name: model.fit(x, table.stress) for name, model in models.items()}, "models.pkl")
    describe(key=["linear"])
    record({"prediction": models["linear"].predict(x)})


def _with_categories(model, target, names=("clay", "heat", "shelf", "glaze", "damp")):
    """Fit CatBoost without one clay and one shelf, which are then unknown categories. Returns all rows."""
    table = kilns()
    known = table[(table.clay != "black") & (table.shelf != 13)]
    categorical = [name for name in names if name in ("clay", "shelf", "glaze", "wet")]
    model.fit(known[list(names)], target(known), cat_features=categorical)
    stated = {
        name: {"name": name, "dtype": "string", "categories": sorted(map(str, set(known[name])))}
        for name in categorical
    }
    describe(columns=[stated.get(name, name) for name in names])
    return table[list(names)]


def catboost_binary():
    model = catboost.CatBoostClassifier(60, depth=4, max_ctr_complexity=4, model_size_reg=0, nan_mode="Max", **QUIET)
    x = _with_categories(model, lambda rows: rows.stress > 2)
    model.save_model("model.cbm")
    record_classifier(model, x)
    model.save_model("../model.json", format="json")
    counters = json.loads(Path("../model.json").read_text())["features_info"]["ctrs"]
    kinds = {element["combination_element"] for one in counters for element in one["elements"]}
    assert len(kinds) == 3, "the combinations must have categories, thresholds and one-hot flags"


def catboost_multiclass():
    model = catboost.CatBoostClassifier(30, depth=4, max_ctr_complexity=3, **QUIET)
    model = GridSearchCV(model, {"learning_rate": [0.3]}, cv=2)
    x = _with_categories(model, lambda rows: rows.state, ("clay", "heat", "shelf", "wet"))
    joblib.dump(model, "model.pkl")
    record_classifier(model, x)


def catboost_regressor():
    kinds = ["Buckets:TargetBorderCount=3", "BinarizedTargetMeanValue", "Counter:Prior=2", "Borders:Prior=-1"]
    model = catboost.CatBoostRegressor(40, depth=4, max_ctr_complexity=2, simple_ctr=kinds, **QUIET)
    x = _with_categories(model, lambda rows: rows.stress)
    model.save_model("model.cbm")
    record({"prediction": model.predict(x)})


def catboost_only_categories():
    model = catboost.CatBoostRegressor(10, one_hot_max_size=10, **QUIET)
    x = _with_categories(model, lambda rows: rows.stress, ("shelf", "clay"))
    model.save_model("model.cbm")
    record({"prediction": model.predict(x)})


def catboost_encoded_categories():
    table = kilns()
    x = table[["heat", "clay", "glaze"]]
    raw = columns(x)
    encoders = {"clay": OrdinalEncoder(), "glaze": LabelEncoder()}
    x["clay"] = encoders["clay"].fit_transform(x[["clay"]]).astype(int)
    x["glaze"] = encoders["glaze"].fit_transform(x.glaze)
    model = catboost.CatBoostClassifier(20, cat_features=list(encoders), **QUIET).fit(x, table.state)
    joblib.dump({"model": model, **encoders}, "all.pkl")
    describe(
        key=["model"], columns=raw, steps=[{"file": "all.pkl", "key": [one], "columns": [one]} for one in encoders]
    )
    record_classifier(model, x)


PROGRAMS = [
    bundle,
    columns_in_place,
    imputed_and_scaled_by_hand,
    vectoriser_made_dense,
    text_pipeline_with_classes,
    xgboost_sparse,
    xgboost_dense,
    xgboost_file_with_names,
    lightgbm_file_after_column_transformer,
    lightgbm_file_with_pandas_categories,
    xgboost_file_with_pandas_categories,
    catboost_file_after_scaler,
    linear_model_beside_a_booster,
    catboost_binary,
    catboost_multiclass,
    catboost_regressor,
    catboost_only_categories,
    catboost_encoded_categories,
]

if __name__ == "__main__":
    main(PROGRAMS)
