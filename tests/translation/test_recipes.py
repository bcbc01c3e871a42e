"""Each recipe of docs/recipes.md translates, takes the raw table, and has checked answers."""

import re

import numpy as np
import pandas as pd
import pytest

from harness.paths import ROOT
from harness.seed import SEED

pytestmark = pytest.mark.slow

TABLE = """
import os, pandas
table = pandas.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/pumps.csv")
os.chdir(os.environ["SM_MODEL_DIR"])
limit = 5.0
"""
TORCH = """
torch.manual_seed(0)
net, *folds = [nn.Linear({width}, 1) for _ in range(3)]
autoencoder = nn.Sequential(nn.Linear(2, 1), nn.Linear(1, 2))
net(torch.rand(32, {width})).sum().backward()
"""
KERAS = """
keras.utils.set_random_seed(0)
net, *folds, autoencoder = [keras.Sequential([keras.Input([{width}]), keras.layers.Dense(n)]) for n in (1, 1, 1, 2)]
"""
XGBOOST = "from xgboost import XGBRegressor as Ridge, XGBClassifier as LogisticRegression\n"
LIGHTGBM = "from lightgbm import LGBMRegressor as Ridge, LGBMClassifier as LogisticRegression\n"


def recipes(name, heading, environment, models=""):
    """The first and the last block of a section surround each of the others."""
    section = (ROOT / "docs/recipes.md").read_text().split(f"\n## {heading}")[1].split("\n## ")[0]
    first, *middle, last = re.findall(r"```python\n(.*?)```", section, re.DOTALL)
    for title, recipe in zip(re.findall(r"^\*\*(.*?).\*\*", section, re.MULTILINE)[:-1], middle, strict=True):
        program = TABLE + first + models.format(width=4 if "dummies" in recipe else 2) + recipe + last
        yield pytest.param(environment, program, id=f"{name}: {title}")


RECIPES = [
    *recipes("sklearn", "scikit-learn", "sklearn"),
    *recipes("torch", "PyTorch", "torch", TORCH),
    *recipes("xgboost", "scikit-learn", "boosting", XGBOOST),
    *recipes("lightgbm", "scikit-learn", "boosting", LIGHTGBM),
    *recipes("keras", "Keras", "tensorflow", KERAS),
]


def write_pumps(folder):
    random = np.random.default_rng(SEED)
    table = pd.DataFrame(random.normal(0, 2, (200, 3)).round(3), columns=["heat", "speed", "flow"])
    table = table.assign(mode=random.integers(3, size=200), site=random.choice(["north", "south"], 200))
    table["power"] = (np.exp(3 + table.heat / 4) + random.random(200)).round(3)
    table["worn"] = (table.heat + random.normal(0, 2, 200) > 1).astype(int)
    table.loc[::9, "flow"] = np.nan
    table.to_csv(folder / "pumps.csv", index=False)


@pytest.mark.in_ci("sklearn:")
@pytest.mark.parametrize(("environment", "program"), RECIPES)
def test_recipe(trainings, tmp_path, environment, program):
    trained = trainings.train(environment, program, tmp_path, write=write_pumps)
    predictor, made = trainings.translate(trained)
    assert (made.metadata["preprocessing"], made.metadata["answers"][:10]) == ("raw", "checked on"), made.metadata
    answers = predictor.predict(trained.data)
    assert len(answers) == 200
    assert not [line for line in answers.notices if line.startswith("warning")]


STEPS = {
    "scaler": "steps = StandardScaler()",
    "gaps and dummies": """X = table[["heat", "flow", "site"]]
texts = make_pipeline(SimpleImputer(strategy="constant", fill_value="None"), OneHotEncoder(handle_unknown="ignore"))
steps = make_column_transformer((texts, ["site"]), (SimpleImputer(), ["flow"]), remainder="passthrough")""",
}
LOGARITHM = "TransformedTargetRegressor({}, func=np.log1p, inverse_func=np.expm1)"
FOLDS = (
    "VotingRegressor([(str(n), FrozenEstimator(fold)) for n, fold in "
    "enumerate(cross_validate({}, X, table.power, cv=2, return_estimator=True)['estimator'])])"
)
AROUND = {
    "logarithm": LOGARITHM.format("make_pipeline(steps, Ridge())") + ".fit(X, table.power)",
    "logarithm inside": f"make_pipeline(steps, {LOGARITHM.format('Ridge()')}).fit(X, table.power)",
    "threshold": "FixedThresholdClassifier(make_pipeline(steps, LogisticRegression())).fit(X, table.worn)",
    "folds": FOLDS.format("make_pipeline(steps, Ridge())") + ".fit(X, table.power)",
    "folds of a logarithm": FOLDS.format(LOGARITHM.format("make_pipeline(steps, Ridge())")) + ".fit(X, table.power)",
}


def write_pumps_with_unknown_sites(folder):
    write_pumps(folder)
    table = pd.read_csv(folder / "pumps.csv")
    table.assign(site=table.site.where(table.index % 7 > 0)).to_csv(folder / "pumps.csv", index=False)


@pytest.mark.in_ci("logarithm-gaps and dummies-sklearn")
@pytest.mark.parametrize(
    ("environment", "models"), [("sklearn", ""), ("boosting", XGBOOST)], ids=["sklearn", "xgboost"]
)
@pytest.mark.parametrize("steps", STEPS)
@pytest.mark.parametrize("around", AROUND)
def test_recipes_combine(trainings, tmp_path, environment, models, steps, around):
    section = (ROOT / "docs/recipes.md").read_text().split("\n## ")[1]
    first, *middle, last = re.findall(r"```python\n(.*?)```", section, re.DOTALL)
    imports = re.findall("^from .*", "".join(middle), re.MULTILINE)
    program = "\n".join([TABLE, first, *imports, models, STEPS[steps], f"model = {AROUND[around]}", last])
    trained = trainings.train(environment, program, tmp_path, write=write_pumps_with_unknown_sites)
    predictor, made = trainings.translate(trained)
    assert (made.metadata["preprocessing"], made.metadata["answers"][:10]) == ("raw", "checked on"), made.metadata
    assert not [line for line in predictor.predict(trained.data).notices if line.startswith("warning")]


def test_gaps_that_the_model_fills_get_no_notice(trainings, tmp_path):
    program = """
import joblib
from sklearn import impute, linear_model, pipeline
model = pipeline.make_pipeline(impute.SimpleImputer(), linear_model.Ridge())
joblib.dump(model.fit(table[["heat", "flow"]], table.power), "model.pkl")"""
    trained = trainings.train("sklearn", TABLE + program, tmp_path, write=write_pumps)
    assert trainings.translate(trained)[0].predict([{"heat": 1, "flow": None}]).notices == []
