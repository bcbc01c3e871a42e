"""Fits a random pipeline on a frame with every kind of column and of missing value, in a translator's environment.

`python -m harness.translation.frames SEED FOLDER [lightgbm|xgboost]` writes model/, test/ with an example, fresh
rows in several formats, and expected.json: the answers of the model's own methods to the fresh frame.
"""

from __future__ import annotations

import datetime
import decimal
import json
import sys
from pathlib import Path

import joblib
import numpy as np
import pandas as pd
from sklearn.compose import make_column_transformer
from sklearn.impute import SimpleImputer
from sklearn.linear_model import LogisticRegression
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import OneHotEncoder, OrdinalEncoder, StandardScaler

ROWS, FRESH = 300, 120
DAYS = pd.to_datetime(["2024-01-01", "2024-02-13", "2024-03-05", "2031-01-01"])
TIMES = DAYS + pd.to_timedelta([0, 90, 600, 30], unit="min")
TOWNS = ["Graz", "Köln", "a, b", "Paris"]
# By name: the values, of which only fresh rows have the last; the dtype; and the possible missing values.
CATEGORIES = {
    "objects": (TOWNS, object, [None, np.nan]),
    "texts": (TOWNS, "str", [np.nan]),
    "words": (["NA", "None", "nan", "null"], object, [None, np.nan]),
    "empty": (["", "x", "y", "z"], object, [None, np.nan]),
    "unknown_empty": (["x", "y", "z", ""], object, [None, np.nan]),
    "padded": ([" Private", " State", "Self ", " Other"], object, [np.nan]),
    "digits": (["007", "7", "1.50", "08"], object, [None, np.nan]),
    "text_category": (TOWNS, "category", [np.nan]),
    "number_category": ([10, 20, 400, 35], "category", [np.nan]),
    "fractions": ([0.1, 2.5, -1.0, 3.3], float, [np.nan]),
    "integers": ([1, 2, 30, 4], "int64", []),
    "nullable_integers": ([1, 2, 30, 4], "Int64", [pd.NA]),
    "integer_objects": ([1, 2, 30, 4], object, [None, np.nan]),
    "long_integers": ([2**53 + 1, 2**53 + 2, 2**53, 2**53 + 3], "int64", []),
    "decimals": (list(map(decimal.Decimal, ["1.5", "2.1", "3.0", "4.5"])), object, [None]),
    "booleans": ([True, False, True, False], bool, []),
    "nullable_booleans": ([True, False, True, False], "boolean", [pd.NA]),
    "boolean_objects": ([True, False, True, False], object, [None, np.nan]),
    "days": (DAYS, "datetime64[ns]", [pd.NaT]),
    "times": (TIMES, "datetime64[us]", [pd.NaT]),
    "zoned_times": (TIMES.tz_localize(datetime.UTC), "datetime64[us, UTC]", []),
    "local_days": (DAYS.tz_localize("Europe/Vienna"), "datetime64[us, Europe/Vienna]", []),
    "date_objects": (DAYS.date, object, [None]),
}
NUMBERS = {"floats": (float, np.nan), "nullable_floats": ("Float64", pd.NA), "float_objects": (object, None)}
CODED = ("text_category", "number_category", "fractions", "digits", "booleans")  # as pandas categories of boosted trees
LABELS = ([False, True], [1.0, 2.0], ["01", "NA"], [-1, 7])
LOST_IN_CSV = {"empty": "", "unknown_empty": "", "words": "null"}  # CSV has these texts as missing values


def main(seed: int, folder: Path, booster: str = "") -> None:
    random = np.random.default_rng(seed)
    gaps = {name: _choice(random, [[], *([one] for one in kinds * 2)]) for name, (_, _, kinds) in CATEGORIES.items()}
    rows, fresh = _frame(random, gaps, ROWS, known=3), _frame(random, gaps, FRESH, known=4)
    classes = LABELS[seed % len(LABELS)]
    if booster:
        rows, fresh = (one[["floats", *CODED]].astype(dict.fromkeys(CODED, "category")) for one in (rows, fresh))
    if booster == "xgboost":  # it takes only categories of integers and of ASCII texts, and classes from 0
        rows, classes = rows[["floats", "number_category", "digits"]], [0, 1]
        fresh = rows.sample(FRESH, random_state=seed)
    model = _booster(booster) if booster else _pipeline(random, gaps)
    model.fit(rows, random.choice(classes, ROWS))

    for name in ("model", "test"):
        (folder / name).mkdir(parents=True)
    joblib.dump(model, folder / "model" / "model.joblib")
    for suffix in ("csv", "parquet", "jsonl"):
        _save(fresh, folder / f"fresh.{suffix}")
    _save(rows, folder / "test" / f"rows.{('parquet', 'csv', 'jsonl')[seed % 3]}")
    is_lost = [fresh[name] == text for name, text in LOST_IN_CSV.items() if name in fresh]
    expected = {
        "labels": list(map(str, model.predict(fresh))),
        "probabilities": dict(zip(map(str, model.classes_), model.predict_proba(fresh).T.tolist(), strict=True)),
        "lost_in_csv": np.any([np.zeros(FRESH, bool), *is_lost], axis=0).tolist(),
    }
    (folder / "expected.json").write_text(json.dumps(expected))


def _choice(random, options):
    return options[random.integers(len(options))]


def _frame(random, gaps, count, known):
    columns = {}
    for name, (values, dtype, _) in CATEGORIES.items():
        options = [*values[:known], *gaps[name]]
        columns[name] = pd.Series([_choice(random, options) for _ in range(count)], dtype=dtype)
    for name, (dtype, gap) in NUMBERS.items():
        columns[name] = pd.Series([gap if one > 1 else one for one in random.normal(size=count).tolist()], dtype=dtype)
    return pd.DataFrame(columns)


def _pipeline(random, gaps):
    parts = [(make_pipeline(SimpleImputer(add_indicator=True), StandardScaler()), list(NUMBERS))]
    for name, (_, dtype, kinds) in CATEGORIES.items():
        encoders = [
            OneHotEncoder(handle_unknown="ignore"),
            OrdinalEncoder(handle_unknown="use_encoded_value", unknown_value=-1, encoded_missing_value=-2),
        ]
        imputers = ["passthrough"]
        if kinds and not str(dtype).startswith("datetime"):
            # The usual imputer, which overlooks None; and one for the kind of gaps that the column has.
            imputers.append(SimpleImputer(strategy="most_frequent", add_indicator=random.random() < 0.3))
            if gaps[name] and gaps[name][0] is None:
                imputers.append(SimpleImputer(strategy="most_frequent", missing_values=_choice(random, [None, pd.NA])))
        steps = _choice(random, imputers), _choice(random, encoders)
        parts.append((make_pipeline(*steps), [name]))
    return make_pipeline(make_column_transformer(*parts), LogisticRegression(max_iter=30))


def _booster(package):
    if package == "lightgbm":
        import lightgbm

        return lightgbm.LGBMClassifier(n_estimators=20, min_data_per_group=5, cat_smooth=1, n_jobs=1, verbose=-1)
    import xgboost

    return xgboost.XGBClassifier(n_estimators=20, enable_categorical=True, n_jobs=1)


def _save(frame, path):
    if path.suffix == ".csv":
        frame.to_csv(path, index=False)
    elif path.suffix == ".parquet":
        frame.to_parquet(path)
    else:
        records = frame.astype(object).where(frame.notna(), None).to_dict("records")
        path.write_text("".join(json.dumps(row, default=str) + "\n" for row in records))


if __name__ == "__main__":
    main(int(sys.argv[1]), Path(sys.argv[2]), *sys.argv[3:])
