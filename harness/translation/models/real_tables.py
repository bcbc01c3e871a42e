"""Models on real tables, made as their users make them."""

from __future__ import annotations

from collections.abc import Callable
from importlib import import_module
from pathlib import Path
from typing import Any

from harness.translation.declared import Models
from harness.translation.fresh import save
from harness.translation.models.real_data import table

MODELS = Models("real_tables", "uv:translator-boosting", {"real": {}})
add = MODELS.add


def new(path: str, *values: Any, **parameters: Any) -> Any:
    """A new object of scikit-learn, or of XGBoost, LightGBM or CatBoost."""
    module, _, name = path.rpartition(".")
    module = module if module in ("xgboost", "lightgbm", "catboost") else f"sklearn.{module}"
    return getattr(import_module(module), name)(*values, **parameters)


def finish(folder: Path, model: Any, fresh: Any, *, test: Any = None) -> None:
    """Save a model as most users do, with its answers to fresh rows, and maybe rows to register as test data."""
    import joblib

    joblib.dump(model, folder / "model" / "model.joblib")
    answers = {"": model.predict(fresh)}
    if hasattr(model, "predict_proba"):
        answers = {"label": model.predict(fresh), "probabilities": model.predict_proba(fresh)}
    save(folder, fresh, answers)
    if test is not None:
        (folder / "test").mkdir()
        test.to_csv(folder / "test" / "rows.csv", index=False)


def prepared(*steps: Any, sparse: bool = True) -> Any:
    """The pipeline of scikit-learn's guide for mixed tables: numbers are scaled, texts encoded, gaps filled."""
    numbers = new("pipeline.make_pipeline", new("impute.SimpleImputer", strategy="median"), new(SCALER))
    encoder = new("preprocessing.OneHotEncoder", handle_unknown="ignore", sparse_output=sparse)
    texts = new("pipeline.make_pipeline", new("impute.SimpleImputer", strategy="most_frequent"), encoder)
    select = import_module("sklearn.compose").make_column_selector
    columns = [(numbers, select(dtype_include="number")), (texts, select(dtype_exclude="number"))]
    return new("pipeline.make_pipeline", new("compose.make_column_transformer", *columns), *steps)


SCALER = "preprocessing.StandardScaler"
FOREST, LOGISTIC, RIDGE = "ensemble.RandomForestClassifier", "linear_model.LogisticRegression", "linear_model.Ridge"

# Estimators at the end of the usual pipeline, by name: the table, and the estimator.
MIXED: dict[str, tuple[str, Callable[[], Any]]] = {
    "logistic": ("penguins", lambda: new(LOGISTIC)),
    "forest": ("titanic", lambda: new(FOREST, 50, random_state=0)),
    "extra_trees": ("credit", lambda: new("ensemble.ExtraTreesClassifier", 50, random_state=0)),
    "gradient_boosting": ("credit", lambda: new("ensemble.GradientBoostingClassifier", random_state=0)),
    "ada_boost": ("titanic", lambda: new("ensemble.AdaBoostClassifier", random_state=0)),
    "bagging": ("titanic", lambda: new("ensemble.BaggingClassifier", random_state=0)),
    "tree": ("credit", lambda: new("tree.DecisionTreeClassifier", max_depth=6, random_state=0)),
    "svc": ("penguins", lambda: new("svm.SVC")),
    "linear_svc": ("credit", lambda: new("svm.LinearSVC")),
    "sgd": ("titanic", lambda: new("linear_model.SGDClassifier", loss="log_loss", random_state=0)),
    "neighbours": ("penguins", lambda: new("neighbors.KNeighborsClassifier")),
    "mlp": ("titanic", lambda: new("neural_network.MLPClassifier", (16,), random_state=0)),
    "grid_search": ("titanic", lambda: new("model_selection.GridSearchCV", new(LOGISTIC), {"C": [0.1, 1, 10]})),
    "calibrated": ("credit", lambda: new("calibration.CalibratedClassifierCV", new("svm.LinearSVC"))),
    "calibrated_isotonic": (
        "titanic",
        lambda: new("calibration.CalibratedClassifierCV", new(FOREST, 20, random_state=0), method="isotonic"),
    ),
    "voting": (
        "titanic",
        lambda: new("ensemble.VotingClassifier", [("a", new(LOGISTIC)), ("b", new(FOREST, 20))], voting="soft"),
    ),
    "hard_voting": (
        "penguins",
        lambda: new(
            "ensemble.VotingClassifier",
            [("a", new(LOGISTIC)), ("b", new(FOREST, 20)), ("c", new("neighbors.KNeighborsClassifier"))],
        ),
    ),
    "stacking": (
        "titanic",
        lambda: new(
            "ensemble.StackingClassifier", [("a", new(FOREST, 20, random_state=0)), ("b", new("svm.LinearSVC"))]
        ),
    ),
    "tuned_threshold": ("credit", lambda: new("model_selection.TunedThresholdClassifierCV", new(LOGISTIC))),
    "xgboost": ("titanic", lambda: new("xgboost.XGBClassifier", n_estimators=50, n_jobs=1)),
    "lightgbm": ("credit", lambda: new("lightgbm.LGBMClassifier", n_estimators=50, n_jobs=1, verbose=-1)),
    "catboost": (
        "titanic",
        lambda: new("catboost.CatBoostClassifier", iterations=50, verbose=0, allow_writing_files=False, thread_count=1),
    ),
    "linear_regression": ("flats", lambda: new("linear_model.LinearRegression")),
    "lasso": ("flats", lambda: new("linear_model.LassoCV")),
    "huber": ("cars", lambda: new("linear_model.HuberRegressor", max_iter=500)),
    "forest_regression": ("flats", lambda: new("ensemble.RandomForestRegressor", 50, random_state=0)),
    "svr": ("cars", lambda: new("svm.SVR", C=100)),
    "poisson": ("cars", lambda: new("linear_model.PoissonRegressor")),
    "log_target": (
        "flats",
        lambda: new(
            "compose.TransformedTargetRegressor", new(RIDGE), func=_numpy("log1p"), inverse_func=_numpy("expm1")
        ),
    ),
    "stacking_regression": (
        "cars",
        lambda: new(
            "ensemble.StackingRegressor", [("a", new(RIDGE)), ("b", new("ensemble.RandomForestRegressor", 20))]
        ),
    ),
    "voting_regression": (
        "cars",
        lambda: new("ensemble.VotingRegressor", [("a", new(RIDGE)), ("b", new("neighbors.KNeighborsRegressor"))]),
    ),
    "lightgbm_regression": ("cars", lambda: new("lightgbm.LGBMRegressor", n_estimators=50, n_jobs=1, verbose=-1)),
    "modified_huber": ("penguins", lambda: new("linear_model.SGDClassifier", loss="modified_huber", random_state=0)),
    "calibrated_lightgbm": (
        "credit",
        lambda: new("calibration.CalibratedClassifierCV", new("lightgbm.LGBMClassifier", n_jobs=1, verbose=-1)),
    ),
    "tuned_threshold_svm": ("credit", lambda: new("model_selection.TunedThresholdClassifierCV", new("svm.LinearSVC"))),
}


def _numpy(name: str) -> Any:
    return getattr(import_module("numpy"), name)


def _declare_mixed(name: str, data: str, estimator: Callable[[], Any], *, test: bool) -> None:
    @add("real", name=f"{data}_{name}")
    def train(folder: Path) -> None:
        rows, fresh, labels = table(data)
        model = prepared(estimator()).fit(rows, labels)
        finish(folder, model, fresh, test=rows.assign(target=labels) if test else None)


for _index, (_name, (_data, _estimator)) in enumerate(MIXED.items()):
    _declare_mixed(_name, _data, _estimator, test=_index % 2 == 0)  # half of the users register test data

# Estimators on tables of numbers, by name: the table, and the steps.
NUMBERS: dict[str, tuple[str, Callable[[], list[Any]]]] = {
    "forest": ("wine", lambda: [new(FOREST, 100, random_state=0)]),
    "hist_gradient_boosting": ("weather", lambda: [new("ensemble.HistGradientBoostingClassifier", max_iter=50)]),
    "scaled_neighbours": ("wine", lambda: [new(SCALER), new("neighbors.KNeighborsClassifier", weights="distance")]),
    "naive_bayes": ("breast_cancer", lambda: [new("naive_bayes.GaussianNB")]),
    "lda": ("wine", lambda: [new("discriminant_analysis.LinearDiscriminantAnalysis")]),
    "qda": ("breast_cancer", lambda: [new("discriminant_analysis.QuadraticDiscriminantAnalysis", reg_param=0.1)]),
    "pca_svc": ("digits", lambda: [new("decomposition.PCA", 20, random_state=0), new("svm.SVC")]),
    "selected": (
        "breast_cancer",
        lambda: [new("feature_selection.SelectKBest", k=8), new(SCALER), new(LOGISTIC)],
    ),
    "polynomial": ("diabetes", lambda: [new("preprocessing.PolynomialFeatures", 2), new(RIDGE)]),
    "gaussian_process": (
        "diabetes",
        lambda: [new("gaussian_process.GaussianProcessRegressor", alpha=0.1, normalize_y=True)],
    ),
    "k_means": ("wine", lambda: [new(SCALER), new("cluster.KMeans", 3, random_state=0)]),
    "mini_batch_k_means": ("digits", lambda: [new("cluster.MiniBatchKMeans", 10, random_state=0)]),
    "mixture": ("wine", lambda: [new(SCALER), new("mixture.GaussianMixture", 3, random_state=0)]),
    "outliers": ("weather", lambda: [new("ensemble.IsolationForest", random_state=0)]),
    "ordinal_survey": ("marriages", lambda: [new("linear_model.LogisticRegression", max_iter=2000)]),
    "isotonic": (
        "marriages",
        lambda: [new("calibration.CalibratedClassifierCV", new("naive_bayes.GaussianNB"), method="isotonic")],
    ),
    "poisson_boosting": ("cars", lambda: [new("ensemble.HistGradientBoostingRegressor", loss="poisson", max_iter=30)]),
    "zeros_for_gaps": (
        "titanic",
        lambda: [new("impute.SimpleImputer", strategy="constant", fill_value=0), new(FOREST, 20, random_state=0)],
    ),
    "forest_with_gaps": ("titanic", lambda: [new(FOREST, 50, random_state=0)]),
    "box_cox": ("wine", lambda: [new("preprocessing.PowerTransformer", method="box-cox"), new(LOGISTIC)]),
}


def _declare_numbers(name: str, data: str, steps: Callable[[], list[Any]], *, test: bool) -> None:
    @add("real", name=f"{data}_{name}")
    def train(folder: Path) -> None:
        rows, fresh, labels = table(data)
        rows = rows.select_dtypes("number")
        made = steps()
        model = (new("pipeline.make_pipeline", *made) if len(made) > 1 else made[0]).fit(rows, labels)
        finish(folder, model, fresh[rows.columns], test=rows.assign(target=labels) if test else None)


for _index, (_name, (_data, _steps)) in enumerate(NUMBERS.items()):
    _declare_numbers(_name, _data, _steps, test=_index % 2 == 0)


def columns(*parts: Any, **options: Any) -> Any:
    return new("compose.make_column_transformer", *parts, **options)


def steps(*made: Any) -> Any:
    return new("pipeline.make_pipeline", *made)


BOOSTED = "ensemble.HistGradientBoostingClassifier"
ORDINAL = "preprocessing.OrdinalEncoder"
ONE_HOT = "preprocessing.OneHotEncoder"

# Other ways to prepare a table, by name: the table, and the whole model.
PREPARED: dict[str, tuple[str, Callable[[], Any]]] = {
    "ordinal_codes": (
        "penguins",
        lambda: steps(
            columns(
                (new(ORDINAL, handle_unknown="use_encoded_value", unknown_value=-1), ["island", "sex"]),
                remainder="passthrough",
            ),
            new(BOOSTED, max_iter=30),
        ),
    ),
    "other_columns_dropped": (
        "titanic",
        lambda: steps(columns((new(ONE_HOT), ["class", "gender"]), (new(SCALER), ["fare"])), new(LOGISTIC)),
    ),
    "rare_categories": (
        "credit",
        lambda: steps(
            columns(
                (
                    new(ONE_HOT, min_frequency=30, handle_unknown="infrequent_if_exist", drop="first"),
                    ["purpose", "housing"],
                ),
                ("passthrough", ["duration", "credit_amount"]),
            ),
            new(FOREST, 30, random_state=0),
        ),
    ),
    "target_encoder": (
        "flats",
        lambda: steps(
            columns(
                (new("preprocessing.TargetEncoder", target_type="continuous"), ["district"]), remainder="passthrough"
            ),
            new(RIDGE),
        ),
    ),
    "logarithms": (
        "titanic",
        lambda: steps(
            columns(
                (new("preprocessing.FunctionTransformer", _numpy("log1p")), ["fare"]),
                (new("preprocessing.KBinsDiscretizer", 4, quantile_method="linear"), ["age"]),
                (new("preprocessing.MinMaxScaler"), ["sibsp", "parch"]),
            ),
            new(LOGISTIC),
        ),
    ),
    "text_and_numbers": (
        "cars",
        lambda: steps(
            columns(
                (new("feature_extraction.text.TfidfVectorizer"), "Name"),
                (new("preprocessing.RobustScaler"), ["Weight_in_lbs", "year"]),
            ),
            new(RIDGE),
        ),
    ),
    "searched_pipeline": (
        "titanic",
        lambda: new(
            "model_selection.RandomizedSearchCV",
            prepared(new(FOREST, 20, random_state=0)),
            {"randomforestclassifier__max_depth": [3, 5, 9]},
            n_iter=2,
            random_state=0,
        ),
    ),
    "vote_of_pipelines": (
        "penguins",
        lambda: new(
            "ensemble.VotingClassifier",
            [("a", prepared(new(LOGISTIC))), ("b", prepared(new("xgboost.XGBClassifier", n_estimators=10, n_jobs=1)))],
            voting="soft",
        ),
    ),
    "calibrated_pipeline": (
        "penguins",
        lambda: new("calibration.CalibratedClassifierCV", prepared(new("naive_bayes.GaussianNB"), sparse=False)),
    ),
    "sparse_boosted": ("cars", lambda: prepared(new("xgboost.XGBRegressor", n_estimators=30, n_jobs=1))),
    "gaps_as_a_category": (
        "penguins",
        lambda: steps(columns((new(ONE_HOT), ["island", "sex"]), ("passthrough", ["year"])), new("svm.LinearSVC")),
    ),
    "bagged": (
        "credit",
        lambda: prepared(new("ensemble.BaggingClassifier", new("xgboost.XGBClassifier", n_estimators=5, n_jobs=1))),
    ),
    "discriminant_before": (
        "wine",
        lambda: steps(
            new(SCALER), new("discriminant_analysis.LinearDiscriminantAnalysis", n_components=2), new("svm.SVC")
        ),
    ),
    "chosen_columns": (
        "breast_cancer",
        lambda: steps(new(SCALER), new("feature_selection.RFECV", new(LOGISTIC)), new("neural_network.MLPClassifier")),
    ),
    "partial_least_squares": ("diabetes", lambda: new("cross_decomposition.PLSRegression", 3)),
    "default_gaussian_process": ("diabetes", lambda: new("gaussian_process.GaussianProcessRegressor")),
    "union": (
        "wine",
        lambda: steps(
            new("pipeline.make_union", new("decomposition.PCA", 3), new("feature_selection.SelectKBest", k=3)),
            new(SCALER),
            new("svm.SVC"),
        ),
    ),
}


def _declare_prepared(name: str, data: str, made: Callable[[], Any], *, test: bool) -> None:
    @add("real", name=f"{data}_{name}")
    def train(folder: Path) -> None:
        rows, fresh, labels = table(data)
        if data == "penguins" and "vote" in name:
            labels = labels.astype("category").cat.codes
        finish(folder, made().fit(rows, labels), fresh, test=rows.assign(target=labels) if test else None)


for _index, (_name, (_data, _made)) in enumerate(PREPARED.items()):
    _declare_prepared(_name, _data, _made, test=_index % 2 == 0)


@add("real")
def titanic_booleans(folder: Path) -> None:
    """Columns and labels that are true or false."""
    rows, fresh, labels = table("titanic")
    for one in (rows, fresh):
        one["child"], one["alone"] = one["age"] < 12, one["sibsp"] + one["parch"] == 0
    model = prepared(new(FOREST, 20, random_state=0)).fit(rows, labels == 1)
    finish(folder, model, fresh, test=rows.assign(target=labels))


@add("real")
def titanic_signs(folder: Path) -> None:
    """Labels -1 and 1, and a threshold of its own."""
    rows, fresh, labels = table("titanic")
    rows, fresh = (one.select_dtypes("number") for one in (rows, fresh))
    model = new("catboost.CatBoostClassifier", iterations=30, **QUIET["catboost"]).fit(rows, 2 * labels - 1)
    model.set_probability_threshold(0.4)
    finish(folder, model, fresh)


@add("real")
def penguins_gaps_as_empty_texts(folder: Path) -> None:
    rows, fresh, labels = table("penguins")
    rows, fresh = (one[["island", "sex"]].fillna("") for one in (rows, fresh))
    model = steps(new(ONE_HOT), new("naive_bayes.BernoulliNB")).fit(rows, labels)
    finish(folder, model, fresh, test=rows.assign(target=labels))


@add("real")
def diabetes_two_targets(folder: Path) -> None:
    rows, fresh, labels = table("diabetes")
    both = labels.to_frame("a").assign(b=labels**0.5)
    finish(folder, new("ensemble.RandomForestRegressor", 20, random_state=0).fit(rows, both), fresh)


SEVERAL_TARGETS: dict[str, Callable[[], Any]] = {
    "forest": lambda: new(FOREST, 20, random_state=0),
    "tree": lambda: new("tree.DecisionTreeClassifier", max_depth=5, random_state=0),
    "neighbours": lambda: new("neighbors.KNeighborsClassifier"),
    "each_logistic": lambda: new("multioutput.MultiOutputClassifier", new(LOGISTIC)),
    "each_lightgbm": lambda: new("multioutput.MultiOutputClassifier", new("lightgbm.LGBMClassifier", **_NATIVE)),
    "chain": lambda: new("multioutput.ClassifierChain", new(LOGISTIC), order=[2, 0, 1]),
    "one_against_rest": lambda: new("multiclass.OneVsRestClassifier", new(LOGISTIC)),
    "svm": lambda: new("multiclass.OneVsRestClassifier", new("svm.LinearSVC")),
    "mlp": lambda: new("neural_network.MLPClassifier", (16,), random_state=0),
    "ridge": lambda: new("linear_model.RidgeClassifier"),
    "xgboost": lambda: new("xgboost.XGBClassifier", **_NATIVE),
}


def _declare_targets(name: str, *, words: bool) -> None:
    @add("real", name=f"penguins_{'targets' if words else 'labels'}_{name}")
    def train(folder: Path) -> None:
        rows, fresh, species = table("penguins")
        sex = rows.pop("sex").fillna("unknown")
        labels = [species, sex] if words else [species == "Adelie", sex == "male", rows.pop("year") == 2008]
        if not words and name in ("forest", "one_against_rest"):
            labels.append(species == "a label that no row has")
        fresh, labels = fresh[rows.columns], _numpy("column_stack")(labels)
        model = prepared(SEVERAL_TARGETS[name]()).fit(rows, labels if words else labels.astype(int))
        import_module("joblib").dump(model, folder / "model" / "model.joblib")
        answers = {"label": model.predict(fresh)}
        if hasattr(model, "predict_proba"):
            shares = model.predict_proba(fresh)
            if isinstance(shares, list):
                shares = _numpy("hstack")([one if words else 1 - one[:, :1] for one in shares])
            answers["probabilities"] = shares
        save(folder, fresh, answers)


for _name in SEVERAL_TARGETS:
    _declare_targets(_name, words=False)
for _name in ("forest", "each_logistic"):
    _declare_targets(_name, words=True)


@add("real")
def titanic_sparse_counts(folder: Path) -> None:
    """In a sparse table, a count of zero is a missing value for XGBoost, and a tiny number is not."""
    rows, fresh, _ = table("titanic")
    labels = (rows["class"] == "3rd") ^ (rows["sibsp"] == 0)
    fresh["sibsp"] = fresh["sibsp"].astype(float).replace(1, 1e-60)
    encoded = columns((new(ONE_HOT), ["class"]), ("passthrough", ["sibsp"]))
    finish(folder, steps(encoded, new("xgboost.XGBClassifier", **_NATIVE)).fit(rows, labels.astype(int)), fresh)


def _declare_listed(name: str, listed: list[str], refused: str | None = None) -> None:
    @add("real", name=f"categorical_feature_{name}", refused=refused)
    def train(folder: Path) -> None:
        rows, fresh, labels = table("penguins")
        for one in (rows, fresh):
            one["sex"], one["island"] = (one["sex"] == "male").astype(int), one["island"].astype("category")
        used = ["bill_depth_mm", listed[0], "island"]
        model = new("lightgbm.LGBMClassifier", **_NATIVE).fit(rows[used], labels, categorical_feature=listed)
        finish(folder, model, fresh[used])


_declare_listed("of_years", ["year"])
_declare_listed("of_both", ["sex", "island"])
_declare_listed("like_codes", ["sex"], "does not say which columns")

FILES = {"xgboost": "model.ubj", "lightgbm": "model.txt", "catboost": "model.cbm"}
QUIET = {
    "xgboost": {"n_jobs": 1},
    "lightgbm": {"n_jobs": 1, "verbose": -1},
    "catboost": {"thread_count": 1, "verbose": 0, "allow_writing_files": False},
}


def _stopped(path: str, data: str, **parameters: Any) -> tuple[Any, Any]:
    """An estimator that early stopping ended, and fresh rows. Trained on a table of numbers with gaps."""
    package = path.partition(".")[0]
    rows, fresh, labels = table(data)
    rows, fresh = (one.select_dtypes("number").astype(float) for one in (rows, fresh))
    for one in (rows, fresh):
        one.iloc[::7, 0] = parameters.get("missing", float("nan"))
    labels = labels.astype("category").cat.codes if labels.dtype.kind not in "if" else labels
    model = new(path, **QUIET[package], **parameters)
    watched = {"eval_set": [(rows[-150:], labels[-150:])]}
    if package == "lightgbm":
        watched["callbacks"] = [import_module("lightgbm").early_stopping(3, verbose=False)]
    else:
        watched |= {"early_stopping_rounds": 3} if package == "catboost" else {"verbose": False}
    return model.fit(rows[:-150], labels[:-150], **watched), fresh


def _declare_stopped(path: str, data: str, *, file: bool, **parameters: Any) -> None:
    package, _, kind = path.partition(".")
    saved = "file" if file else "estimator"

    @add("real", name=f"{data}_{kind}_{saved}{'_own_gaps' if 'missing' in parameters else ''}")
    def train(folder: Path) -> None:
        model, fresh = _stopped(path, data, **parameters)
        if file:
            _finish_file(folder, model, fresh, package)
        else:
            finish(folder, model, fresh)


def _finish_file(folder: Path, model: Any, fresh: Any, package: str) -> None:
    """Save a model in its package's own format, with the answers of the model that a user loads from it."""
    where = folder / "model" / FILES[package]
    if package == "lightgbm":  # its estimators can't load a file
        model.booster_.save_model(where)
        loaded = import_module("lightgbm").Booster(model_file=where)
        classifies = hasattr(model, "predict_proba")
        return save(folder, fresh, {"probabilities" if classifies else "": loaded.predict(fresh)})
    model.save_model(where)
    loaded = type(model)(**QUIET[package])
    loaded.load_model(where)
    classifies = hasattr(loaded, "predict_proba")
    return save(folder, fresh, {"probabilities": loaded.predict_proba(fresh)} if classifies else loaded.predict(fresh))


for _file in (True, False):
    _declare_stopped("xgboost.XGBRegressor", "flats", file=_file, n_estimators=300, early_stopping_rounds=3)
    _declare_stopped("xgboost.XGBClassifier", "weather", file=_file, n_estimators=300, early_stopping_rounds=3)
    _declare_stopped("lightgbm.LGBMRegressor", "flats", file=_file, n_estimators=300)
    _declare_stopped("lightgbm.LGBMClassifier", "weather", file=_file, n_estimators=300)
    _declare_stopped("catboost.CatBoostRegressor", "flats", file=_file, iterations=300)
    _declare_stopped("catboost.CatBoostClassifier", "weather", file=_file, iterations=300, learning_rate=0.3)
_declare_stopped("xgboost.XGBRegressor", "cars", file=False, n_estimators=300, early_stopping_rounds=3, missing=-999.0)


@add("real")
def flats_xgboost_booster(folder: Path) -> None:
    """Trained by xgboost.train: its predict uses all trees, whatever its best iteration."""
    xgboost = import_module("xgboost")
    rows, fresh, labels = table("flats")
    rows, fresh = (xgboost.DMatrix(one.select_dtypes("number")) for one in (rows, fresh))
    rows.set_label(labels)
    parts = rows.slice(range(500)), rows.slice(range(500, rows.num_row()))
    booster = xgboost.train(
        {"nthread": 1}, parts[0], 300, evals=[(parts[1], "fresh")], early_stopping_rounds=5, verbose_eval=False
    )
    booster.save_model(folder / "model" / "model.json")
    save(folder, fresh.get_data().toarray(), booster.predict(fresh))


def _categories(estimator: str, **parameters: Any) -> Callable[[Path], None]:
    """A model that takes the columns of texts as pandas categories."""

    def train(folder: Path) -> None:
        rows, fresh, labels = table("titanic")
        for one in (rows, fresh):
            texts = one.select_dtypes(exclude="number").columns
            one[texts] = one[texts].astype("category")
        finish(folder, new(estimator, **parameters).fit(rows, labels), fresh)

    return train


def _with_numbers(data: str, *made: Callable[[], Any]) -> Callable[[Path], None]:
    def train(folder: Path) -> None:
        rows, fresh, labels = table(data)
        rows = rows.select_dtypes("number")
        finish(folder, steps(*(one() for one in made)).fit(rows, labels), fresh[rows.columns])

    return train


def rint_twice(rows: Any) -> Any:
    return (2 * rows).round()


_NATIVE = {"n_estimators": 20, "n_jobs": 1}
add("real", name="categories_in_lightgbm")(_categories("lightgbm.LGBMClassifier", **_NATIVE, verbose=-1))
add("real", name="categories_in_xgboost")(_categories("xgboost.XGBClassifier", **_NATIVE, enable_categorical=True))


# Models that have no ONNX form, by name: what their user reads, and the training.
REFUSED: dict[str, tuple[str, Callable[[Path], None]]] = {
    "categories_in_hist_gradient_boosting": (
        "HistGradientBoostingClassifier with categorical_features is not supported: encode them by OrdinalEncoder",
        _categories(BOOSTED, max_iter=5),
    ),
    "neighbours_with_ties": (
        r"for 4\d\.\d% of the training rows, neighbours .* are equally far.*: scale the columns, or use another",
        _with_numbers("marriages", lambda: new("neighbors.KNeighborsClassifier")),
    ),
    "neighbours_for_gaps": (
        "no ONNX conversion of KNNImputer: use SimpleImputer",
        _with_numbers("cars", lambda: new("impute.KNNImputer"), lambda: new(RIDGE)),
    ),
    "own_function": (
        r"needs Python code that is not in the file \(.*rint_twice.*\): use functions of numpy only",
        _with_numbers(
            "wine", lambda: new("preprocessing.FunctionTransformer", rint_twice), lambda: new(LOGISTIC, max_iter=50)
        ),
    ),
}
for _name, (_why, _train) in REFUSED.items():
    add("real", name=_name, refused=_why)(_train)


@add("real", refused=r"saved with scikit-learn 1\.2\.2, and scikit-learn 1\.9\.1 may misread it")
def of_another_version(folder: Path) -> None:
    """A pickle that names a module which this version of scikit-learn does not have."""
    import joblib

    rows, _, labels = table("wine")
    file = folder / "model" / "model.joblib"
    joblib.dump(new(LOGISTIC, max_iter=50).fit(rows, labels), file)
    file.write_bytes(file.read_bytes().replace(b"_logistic", b"_renamed_").replace(b"1.9.1", b"1.2.2"))


if __name__ == "__main__":
    MODELS.main()
