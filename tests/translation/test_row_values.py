"""A training records the values of its data's rows that its model contains. Ordinary models have none."""

import json

import numpy as np
import pandas as pd
import pytest

from harness.paths import CACHE, ROOT
from harness.samples.staff import LOWEST_SALARY, staff
from polyshare.core.domain.job_request import CONTRACT_REVISION
from polyshare.core.domain.row_values import FIELD, from_field
from polyshare.core.domain.saved import was_searched_for_row_values
from polyshare.runner.jobs.row_search import find_row_values
from polyshare.runner.jobs.steps import Workspace, perform
from polyshare.runner.sandbox import environment

pytestmark = pytest.mark.slow

DIGITS = {"digits.csv": (ROOT / "examples/digits/train/digits.csv").read_bytes()}
READING = """
import os, numpy as np, pandas as pd
MODEL = os.environ["SM_MODEL_DIR"]
table = pd.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/staff.csv")
X, y = table[["salary", "years"]], table.leaves
def place(case, name):
    os.makedirs(os.path.join(MODEL, case))
    return os.path.join(MODEL, case, name)
"""
SKLEARN = (
    READING
    + """
import joblib, pickle, skops.io, warnings
from sklearn.compose import make_column_transformer
from sklearn.feature_extraction.text import TfidfVectorizer
from sklearn.pipeline import make_pipeline
from sklearn.utils import all_estimators
warnings.simplefilter("ignore")
globals().update(all_estimators())
from sklearn.model_selection import GridSearchCV
linear = LogisticRegression().fit(X, y)
def piped(step, columns):
    return make_pipeline(make_column_transformer((step, columns)), LogisticRegression()).fit(table, y)
def save(case, model):
    joblib.dump(model, place(f"{case}/joblib", "model"), compress=len(case) % 2)
    for protocol in (2, 5):
        with open(place(f"{case}/pickle{protocol}", "model"), "wb") as file:
            pickle.dump(model, file, protocol)
    if "frame" not in case:
        skops.io.dump(model, place(f"{case}/skops", "model"))
"""
)
ESTIMATORS = {
    "neighbours": ("KNeighborsClassifier().fit(X, y)", "rows"),
    "density": ("KernelDensity().fit(X)", "rows"),
    "search": ("GridSearchCV(make_pipeline(StandardScaler(), SVC()), {}, cv=2).fit(X, y)", "rows"),
    "ensemble": ("{'m': BaggingClassifier(KNeighborsClassifier(), 2).fit(X, y)}", "rows"),
    "boosted start": ("GradientBoostingRegressor(init=SVR(), n_estimators=2).fit(X, y)", "rows"),
    "imputer": ("piped(KNNImputer(), ['years'])", "rows"),
    "process": ("GaussianProcessRegressor().fit(X, y)", "rows"),
    "kernel": ("KernelRidge().fit(X, y)", "rows"),
    "landmarks": ("piped(Nystroem(n_components=5), ['years'])", "rows"),
    "frame": ("{'model': linear, 'errors': table.head(3)}", "rows"),
    "scaled rows": ("(linear, StandardScaler().fit_transform(X))", "rows"),
    "sparse rows": ("(linear, OneHotEncoder().fit_transform(table[['team']]))", "rows"),
    "records": ("{'model': linear, 'seen': X.assign(score=0.123).to_dict('records')}", "rows"),
    "people": ("{'model': linear, 'worst': table[['name', 'team', 'grade']].head(30).values.tolist()}", "rows"),
    "isotonic": ("IsotonicRegression().fit(table.salary, table.salary.rank())", "rows"),
    "calibrated": ("CalibratedClassifierCV(linear, method='isotonic', cv=2).fit(X, y)", None),
    "min and max": ("piped(MinMaxScaler(), ['salary'])", "extremes"),
    "after a step": ("make_pipeline(StandardScaler(), MaxAbsScaler()).fit(X)", "extremes"),
    "robust": ("RobustScaler().fit(X)", "extremes"),
    "quantiles": ("QuantileTransformer(n_quantiles=9).fit(X)", "extremes"),
    "bins": ("KBinsDiscretizer(strategy='uniform').fit(X)", "extremes"),
    "splines": ("SplineTransformer().fit(X)", "extremes"),
    "own extremes": ("{'model': linear, 'high': X.max().to_numpy()}", "extremes"),
    "names": ("piped(OneHotEncoder(), ['name'])", "categories"),
    "labels": ("LabelEncoder().fit(table.name)", "categories"),
    "words": ("piped(TfidfVectorizer(), 'note')", "categories"),
    "dummies": ("LogisticRegression().fit(pd.get_dummies(table[['name']]), y)", "categories"),
    "mapping": ("{'model': linear, 'means': dict(y.groupby(table.name).mean())}", "categories"),
    "standardised": ("make_pipeline(StandardScaler(), LogisticRegression()).fit(X, y)", None),
    "forest": ("RandomForestClassifier(5, oob_score=True).fit(X, table.team)", None),
    "boosted": ("GridSearchCV(HistGradientBoostingClassifier(max_iter=3), {}, cv=2).fit(X, y)", None),
    "linear svm": ("CalibratedClassifierCV(LinearSVC(), cv=2).fit(X, y)", None),
    "network": ("MLPClassifier(max_iter=30).fit(X, y)", None),
    "shared extremes": ("piped(MinMaxScaler(), ['grade'])", None),
    "teams": ("piped(OneHotEncoder(), ['team', 'grade'])", None),
    "dummy teams": ("LogisticRegression().fit(pd.get_dummies(table[['team']]), y)", None),
    "common words": ("piped(TfidfVectorizer(min_df=10, ngram_range=(1, 2)), 'note')", None),
    "settings": ("{'model': linear, 'columns': list(table), 'mean': X.mean().to_numpy(), 'cut': 0.35}", None),
}


def kinds(trained, case=""):
    findings = find_row_values(trained.root / "model" / case, trained.data.parent, trained.root / "output/metrics.json")
    assert not any("could not" in finding.text for finding in findings)
    return {finding.kind for finding in findings}


def write_staff(folder):
    staff().to_csv(folder / "staff.csv", index=False)


@pytest.fixture(scope="module")
def estimators(trainings, tmp_path_factory):
    program = SKLEARN + "\n".join(f"save({case!r}, {code})" for case, (code, _) in ESTIMATORS.items())
    return trainings.train("sklearn", program, tmp_path_factory.mktemp("estimators"), "plain", write_staff)


@pytest.mark.parametrize("case", ESTIMATORS)
def test_estimators_are_judged_alike_in_every_format(estimators, case):
    expected = {ESTIMATORS[case][1]} - {None}
    formats = [folder.name for folder in (estimators.root / "model" / case).iterdir()]
    assert {name: kinds(estimators, f"{case}/{name}") for name in formats} == dict.fromkeys(formats, expected)


@pytest.mark.parametrize(
    ("scaler", "columns", "expected"),
    [("MinMax", ["salary", "years"], {"extremes"}), ("MinMax", ["grade"], set()), ("Standard", ["salary"], set())],
)
def test_scaler_that_the_observer_adds_counts(trainings, tmp_path, scaler, columns, expected):
    program = f"""{READING}
import joblib
from sklearn import linear_model, preprocessing
scaled = preprocessing.{scaler}Scaler().fit_transform(table[{columns}])
joblib.dump(linear_model.Ridge().fit(scaled, y), MODEL + "/model.pkl")
"""
    trained = trainings.train("sklearn", program, tmp_path, write=write_staff)
    assert trained.observed[0]["signature"]["steps"]
    assert kinds(trained) == expected


NETWORK = (
    READING
    + """
import torch
raw, target = torch.tensor(X.to_numpy("f4")), torch.tensor(y.to_numpy("f4"))[:, None]
SHIFT = raw.{shift}
class Net(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.layers = torch.nn.Sequential(torch.nn.Linear(2, 8), torch.nn.ReLU(), torch.nn.Linear(8, 1))
    def forward(self, x):
        return self.layers((x - SHIFT) / 1e5)
net, history = Net(), []
optimiser = torch.optim.Adam(net.parameters())
for epoch in range(30):
    loss = (net(raw) - target).square().mean()
    optimiser.zero_grad(); loss.backward(); optimiser.step()
    history.append(dict(epoch=epoch, loss=loss.item()))
checkpoint = dict(model=net.state_dict(), optimiser=optimiser.state_dict(), history=history)
checkpoint["mean"] = raw.mean(0, keepdim=True)
"""
)
TORCH_FILES = """
torch.save(checkpoint, place("checkpoint", "last.pt"))
torch.save(net, place("whole", "net.pt"))
torch.save(dict(checkpoint, rows=raw / 7), place("table", "last.pt"))
torch.save(dict(net.state_dict(), centres=raw.contiguous()[:6]), place("slice", "net.pt"))
torch.export.save(torch.export.export(net, (raw[:4].clone(),)), place("example", "net.pt2"))
torch.export.save(torch.export.export(net, (torch.zeros(4, 2),)), place("zeros", "net.pt2"))
"""


def test_files_of_pytorch(trainings, tmp_path):
    trained = trainings.train("torch", NETWORK.format(shift="mean(0)") + TORCH_FILES, tmp_path, write=write_staff)
    with_rows = {case: kinds(trained, case) for case in ("checkpoint", "whole", "zeros", "table", "slice", "example")}
    assert with_rows == {
        **{case: set() for case in ("checkpoint", "whole", "zeros")},
        **{case: {"rows"} for case in ("table", "slice", "example")},
    }


@pytest.mark.parametrize(("shift", "expected"), [("amax(0)", {"extremes"}), ("mean(0)", set())])
def test_vector_that_the_observer_adds_counts(trainings, tmp_path, shift, expected):
    program = NETWORK.format(shift=shift) + "torch.save(checkpoint, MODEL + '/last.pt')"
    trained = trainings.train("torch", program, tmp_path, write=write_staff)
    assert trained.observed[0]["signature"]["skeleton"]
    assert kinds(trained) == expected


CATBOOST = """
import catboost
model = catboost.CatBoostClassifier(3, cat_features=[0], verbose=0).fit(table[["{}", "years"]], y)
model.save_model(MODEL + "/model.cbm")
"""
LIGHTGBM = """
import joblib, lightgbm
model = lightgbm.LGBMClassifier(n_estimators=3, verbose=-1).fit(table[{}].astype({{"team": "category"}}), y)
model.booster_.save_model(MODEL + "/model.txt")
joblib.dump(model, MODEL + "/model.pkl")
"""
XGBOOST = """
import joblib, xgboost
joblib.dump(xgboost.XGBClassifier(n_estimators=3).fit(X, y), MODEL + "/model.pkl")
"""
BOOSTERS = {
    "withheld names": (CATBOOST.format("name"), ["categories"]),
    "one rare town": (CATBOOST.format("town"), ["categories"]),
    "common teams": (CATBOOST.format("team"), []),
    "salaries": (LIGHTGBM.format(["team", "salary"]), ["extremes"]),
    "grades": (LIGHTGBM.format(["team", "grade"]), []),
    "xgboost": (XGBOOST, []),
}


@pytest.mark.parametrize(("program", "expected"), BOOSTERS.values(), ids=BOOSTERS)
def test_boosters(trainings, tmp_path, program, expected):
    trained = trainings.train("boosting", READING + program, tmp_path, write=write_staff)
    assert kinds(trained) == set(expected)


XGBOOST_FORMATS = """
import joblib, pickle, xgboost
for column in ("name", "team"):
    for booster in ("gbtree", "dart"):
        model = xgboost.XGBClassifier(n_estimators=2, enable_categorical=True, booster=booster)
        model.fit(table[["years", column, "grade"]].astype({column: "category", "grade": "category"}), y)
        model.save_model(place(f"{column}/{booster} json", "model.json"))
        model.save_model(place(f"{column}/{booster} ubj", "model.ubj"))
        for protocol in (2, 4, 5):
            joblib.dump(model, place(f"{column}/{booster} {protocol}", "model.pkl"), protocol=protocol)
"""


def test_categories_of_xgboost_count_in_every_format(trainings, tmp_path):
    trained = trainings.train("boosting", READING + XGBOOST_FORMATS, tmp_path, "plain", write_staff)
    for column, expected in (("name", {"categories"}), ("team", set())):
        formats = [folder.name for folder in (trained.root / "model" / column).iterdir()]
        assert len(formats) == 10
        assert {name: kinds(trained, f"{column}/{name}") for name in formats} == dict.fromkeys(formats, expected)


def completed(platform, client, place, inputs, **more):
    """The findings of a whole job, and its model's files."""
    job = platform.add("train", inputs, environment=environment.resolve_environment("uv:sklearn"), wall=200, **more)
    place.mkdir(exist_ok=True)
    perform(job, client, Workspace(place, CACHE))
    completion = platform.completions[job.id]
    assert completion["outcome"] == "trained", completion["reason"]
    assert was_searched_for_row_values(completion["run"])
    assert completion["metadata"].get(FIELD) != ""
    return list(map(str, from_field(completion["metadata"].get(FIELD, "")))), platform.result(job)


def test_built_in_trainer_records_its_findings(platform, client, tmp_path):
    inputs = {"train": {"staff.csv": staff()[["salary", "town", "leaves"]].to_csv(index=False).encode()}}
    findings, _ = completed(platform, client, tmp_path, inputs, parameters={"estimator": "k_neighbors"})
    assert findings == [
        "rows: the training rows in model.skops",
        "categories: categories that may be rare in signature.json",
    ]


def test_built_in_trainer_adds_no_extremes(platform, client, tmp_path):
    table = staff()[["salary", "team", "hired", "leaves"]]
    table.insert(0, "bonus", np.where(table.index < 3, 4321.5 + table.index, np.nan))
    inputs = {"train": {"staff.csv": table.to_csv(index=False).encode()}}
    findings, files = completed(platform, client, tmp_path, inputs, parameters={"estimator": "decision_tree"})
    assert findings == []
    ends = {end for pair in json.loads(files["signature.json"])["inputs"][0]["range"] for end in pair}
    days = (pd.to_datetime(table.hired) - pd.Timestamp(0)).dt.days
    assert ends.isdisjoint({LOWEST_SALARY, days.min(), days.max(), table.bonus.min(), table.bonus.max()})


def test_program_of_the_readme_has_a_finding_only_with_examples_in_its_model(platform, client, tmp_path):
    program = (ROOT / "examples/scikit_learn/train.py").read_bytes()
    in_model = b"import os; os.chdir(os.environ['SM_MODEL_DIR'])\n" + program
    call = {"program": "train.py", "contract": CONTRACT_REVISION, "arguments": ["/opt/ml/input/data/train/digits.csv"]}
    for code, expected in ((program, []), (in_model, ["rows: the example rows in polyshare-examples.csv"])):
        inputs = {"train": DIGITS, "code": {"train.py": code}}
        assert completed(platform, client, tmp_path / str(len(code)), inputs, **call)[0] == expected


def test_forest_of_the_readme_has_no_finding(platform, client, tmp_path):
    assert completed(platform, client, tmp_path, {"train": DIGITS}, parameters={"estimator": "random_forest"})[0] == []
