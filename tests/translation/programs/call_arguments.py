"""Programs that use the documented arguments of `fit` and `predict`, and ordinary ones that must not be refused."""

import numpy as np
import pandas as pd

from harness.seed import SEED
from tests.translation.programs.outcomes import Refusal

START = """
import copy, json, os, joblib, numpy as np, pandas as pd, scipy.sparse
out = os.environ["SM_MODEL_DIR"] + "/"
df = pd.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/policies.csv")
X, y, late, offset = df[["age", "power", "visits"]], df.cost, df.late, np.log(df.years)
held = X[:100], late[:100]
def save(model):
    joblib.dump(model, out + "model.pkl")
    return model
def file(model, name):
    model.save_model(out + name)
    return model
"""
_XGB = "import xgboost as xgb; D = xgb.DMatrix\n"
_STOPPED = (
    "m = file(xgb.train(dict(objective='binary:logistic'), D(X[100:], late[100:]), 99, evals=[(D(*held), 'held')], "
    "early_stopping_rounds=20), 'm.json')\n"
)
_STOPPING = "xgb.XGBClassifier(early_stopping_rounds=20).fit(X[100:], late[100:], eval_set=[held])"
_LGB = "import lightgbm as lgb\n"
_CAT = "import catboost as cat\n"
_OFFSET_AS_WEIGHT = "final = save(xgb.XGBRegressor(n_estimators=9).fit(X, y, sample_weight=df.years)).predict(X)"
_AS_WEIGHT = Refusal("with a value for each row", program=_XGB + _OFFSET_AS_WEIGHT)


def _plainly(program):
    return Refusal("live model gives other answers", program=program)


_LGB_PLAIN = _LGB + "final = save(lgb.LGBMRegressor(n_estimators=5).fit(X, y)).predict(X)"
_CAT_PLAIN = _CAT + "final = file(cat.CatBoostRegressor(5).fit(X, y), 'm.cbm').predict(X)"
BOOSTING = {
    "sparse": (None, _XGB + "S = scipy.sparse.csr_matrix(X.to_numpy(float))\n"
                            "final = save(xgb.XGBRegressor(n_estimators=9).fit(S, y)).predict(S)"),
    "sparse booster": (None, _XGB + "d = D(scipy.sparse.csr_matrix(X.to_numpy(float)), y)\n"
                                    "final = file(xgb.train({}, d, 9), 'm.ubj').predict(d)"),
    "best iteration": (None, _XGB + _STOPPED + "final = m.predict(D(X), iteration_range=(0, m.best_iteration + 1))"),
    "all rounds": (None, _XGB + _STOPPED + "final = m.predict(D(X))"),
    "some rounds, in place": (None, _XGB + _STOPPED + "final = m.inplace_predict(X, iteration_range=(0, 3))"),
    "later rounds": (_plainly(_XGB + _STOPPED + "final = m.predict(D(X))"),
                     _XGB + _STOPPED + "final = m.predict(D(X), iteration_range=(2, 9))"),
    "eval_set": (None, _XGB + f"final = save({_STOPPING}).predict_proba(X)[:, 1]"),
    "estimator's booster": (None, _XGB + f"m = {_STOPPING}; file(m.get_booster(), 'm.json')\n"
                                         "final = m.predict_proba(X)[:, 1]"),
    "estimator's rounds": (None, _XGB + "m = save(xgb.XGBRegressor(n_estimators=20).fit(X, y))\n"
                                        "final = m.predict(X, iteration_range=(0, 4))"),
    "missing": (None, _XGB + "final = file(xgb.train({}, D(X, y, missing=0), 9), 'm.json').predict(D(X, missing=0))"),
    "missing, estimator": (None, _XGB + "final = file(xgb.XGBRegressor(missing=0).fit(X, y), 'm.json').predict(X)"),
    "base_margin": (_AS_WEIGHT, _XGB + "d = D(X, y, base_margin=offset)\n"
                                       "final = file(xgb.train({}, d, 9), 'm.json').predict(d)"),
    "set_base_margin": (_AS_WEIGHT, _XGB + "d = D(X, y); d.set_base_margin(offset)\n"
                                           "final = file(xgb.train({}, d, 9), 'm.json').predict(d)"),
    "base_margin, estimator": (_AS_WEIGHT, _XGB + "m = save(xgb.XGBRegressor().fit(X, y, base_margin=offset))\n"
                                                  "final = m.predict(X, base_margin=offset)"),
    "output_margin": (_plainly(_XGB + _STOPPED + "final = m.predict(D(X))"),
                      _XGB + _STOPPED + "final = m.predict(D(X), output_margin=True)"),
    "explained": (None, _XGB + _STOPPED + "final = m.predict(D(X)); m.predict(D(X), pred_contribs=True)\n"
                                          "m.predict(D(X), output_margin=True); m.predict(D(X), pred_leaf=True)"),
    "sample_weight": (None, _XGB + _OFFSET_AS_WEIGHT),
    "two boosters of one dataset": (Refusal("several separately trained", {"file": "a.json"}),
                                    _XGB + "d = D(X, y); final = file(xgb.train({}, d, 9), 'a.json').predict(d)\n"
                                           "file(xgb.train(dict(max_depth=1), d, 9), 'b.json')"),
    "codes of a booster": (None, _XGB + "d = D(X, df.plan.map(dict(basic=2, plus=0, top=1)))\n"
                                        "m = xgb.train(dict(objective='multi:softprob', num_class=3), d)\n"
                                        "file(m, 'm.json')\n"
                                        "final = np.array(['plus', 'top', 'basic'])[m.predict(d).argmax(1)]"),
    "callbacks": (None, _LGB + "m = lgb.train(dict(objective='binary'), lgb.Dataset(X[100:], late[100:]), 99, "
                               "[lgb.Dataset(*held)], callbacks=[lgb.early_stopping(5)])\n"
                               "final = file(m, 'm.txt').predict(X, num_iteration=m.best_iteration)"),
    "continued": (None, _LGB + "first = lgb.train({}, lgb.Dataset(X, y), 5)\n"
                               "m = file(lgb.train({}, lgb.Dataset(X, y), 5, init_model=first), 'm.txt')\n"
                               "final = m.predict(X)"),
    "num_iteration": (_plainly(_LGB_PLAIN),
                      _LGB + "final = save(lgb.LGBMRegressor().fit(X, y)).predict(X, num_iteration=5)"),
    "raw_score": (_plainly(_LGB_PLAIN), _LGB + "m = save(lgb.LGBMRegressor(objective='poisson').fit(X, y))\n"
                                               "final = m.predict(X, raw_score=True)"),
    "init_score": (_AS_WEIGHT, _LGB + "m = file(lgb.train({}, lgb.Dataset(X, y, init_score=offset), 9), 'm.txt')\n"
                                      "final = m.predict(X) + offset"),
    "categories": (None, _LGB + "X = df[['power', 'plan']].astype(dict(plan='category'))\n"
                                "final = save(lgb.LGBMRegressor(n_estimators=9).fit(X, y)).predict(X)"),
    "use_best_model": (None, _CAT + "m = cat.CatBoostClassifier(60, 0.9).fit(X[100:], late[100:], eval_set=held)\n"
                                    "final = file(m, 'm.cbm').predict(X, prediction_type='Probability')[:, 1]"),
    "ntree_end": (_plainly(_CAT_PLAIN),
                  _CAT + "final = save(cat.CatBoostRegressor(30).fit(X, y)).predict(X, ntree_end=3)"),
    "baseline": (_AS_WEIGHT, _CAT + "p = cat.Pool(X, y, baseline=offset.to_numpy())\n"
                                    "final = save(cat.CatBoostRegressor(9).fit(p)).predict(p)"),
    "cat_features": (None, _CAT + "p = cat.Pool(df[['power', 'plan']], y, cat_features=['plan'])\n"
                                  "final = file(cat.CatBoostRegressor(9).fit(p), 'm.cbm').predict(p)"),
}  # fmt: skip

_LINEAR = "from sklearn.linear_model import *\n"
SKLEARN = {
    "return_std": (None, _LINEAR + "final, _ = save(BayesianRidge().fit(X, y)).predict(X, return_std=True)"),
    "remaining life": (None, _LINEAR + "left = df.groupby('plan').years.transform('max') - df.years\n"
                                       "m = save(Ridge().fit(X, left))\n"
                                       "final = m.predict(X); score = np.exp(-(final - y) / 130)"),
    "countdown": (None, _LINEAR + "final = save(Ridge().fit(X, df.day.max() - df.day)).predict(X)"),
    "clipped": (None, _LINEAR + "final = save(Ridge().fit(X, y.clip(upper=500))).predict(X)"),
    "weak": (None, _LINEAR + "final = save(Ridge(1e9, fit_intercept=False).fit(X, y)).predict(X)"),
    "one made-up row": (None, _LINEAR + "final = (m := save(Ridge().fit(X, y))).predict(X); m.predict([[1, 2, 3]])"),
    "fitted again": (None, _LINEAR + "m = Ridge().fit(X, y); m.predict(X); final = save(m.fit(X, y)).predict(X)\n"
                                     "m.fit(X[:50], y[:50]).predict(X)"),
    "changed before saving": (None, _LINEAR + "m = Ridge().fit(X, y); m.predict(X); m.coef_ *= 2\n"
                                              "final = save(m).predict(X)"),
    "own setting beside": (None, _LINEAR + "m = LogisticRegression(C=0.1).fit(X, late)\n"
                                           "save(dict(m=m, C=0.1, val=0.9)); final = m.predict(X)"),
    "with its baseline": (Refusal("--file", {"file": "model.pkl"}),
                          _LINEAR + "final = save(Ridge().fit(X, y)).predict(X)\n"
                                    "joblib.dump(Ridge().fit(X[['age']], y), out + 'baseline.pkl')"),
}  # fmt: skip

_TORCH = """
import torch
from torch import nn
torch.manual_seed(0)
x, net = torch.tensor(X.to_numpy('float32')), nn.Sequential(nn.Linear(3, 4), nn.Dropout(), nn.Linear(4, {}))
optimizer = torch.optim.SGD(net.parameters(), 1e-5)
def epoch(target, loss=nn.MSELoss()):
    optimizer.zero_grad(); loss(net.train()(x), torch.tensor(np.array(target))).backward(); optimizer.step()
    with torch.no_grad():
        return net.eval()(x)
cost = y.to_numpy('float32')[:, None]
"""
TORCH = {
    "validation in each epoch": (None, _TORCH.format(1) + "final = epoch(cost)\n"
                                       "torch.save(dict(net=net.state_dict(), best=0.3, left=2), out + 'net.pt')\n"
                                       "epoch(cost); epoch(cost); net(torch.ones(1, 3))"),
    "scores without names": (None, _TORCH.format(3) + "thirds = pd.qcut(y, 3, labels=False)\n"
                                                      "final = epoch(thirds, nn.CrossEntropyLoss())\n"
                                                      "torch.save(net.state_dict(), out + 'net.pt')"),
    "logarithm": (None, _TORCH.format(1) + "final = epoch(np.log1p(cost)).clip(max=80).expm1()\n"
                                           "torch.save(net.state_dict(), out + 'net.pt')"),
    "threshold of logits": (Refusal("threshold 0.3", {"signature": {"threshold": 0.3}}),
                            _TORCH.format(1) + "flags = late.to_numpy('float32')[:, None]\n"
                            "final = epoch(flags, nn.BCEWithLogitsLoss()).sigmoid() >= 0.3\n"
                            "torch.save(dict(net=net.state_dict(), threshold=0.3), out + 'n.pt')"),
}  # fmt: skip

_KERAS = """
import keras
keras.utils.set_random_seed(0)
net = keras.Sequential([keras.Input([3]), keras.layers.Dense(1)])
net.compile(keras.optimizers.SGD(1e-6), "mse")
"""
_CHECKPOINT = (
    "net.fit(X, y, epochs=2, validation_data=held, callbacks=[keras.callbacks.ModelCheckpoint(out + 'n.keras')])\n"
    "final = net.predict(X); net.fit(X, y)"
)
KERAS = {
    "callbacks": (None, _KERAS + _CHECKPOINT),
    "predict_step": (_plainly(_KERAS + _CHECKPOINT),
                     _KERAS + "net.predict_step = lambda data: 2 * net(data[0] if "
                     "isinstance(data, tuple) else data)\n"
                     "net.fit(X, y); net.save(out + 'n.keras'); final = net.predict(X)"),
}  # fmt: skip
NOT_ASKED = ("fitted again",)  # its live model no longer has the saved weights
BY_ENVIRONMENT = {"boosting": BOOSTING, "sklearn": SKLEARN, "torch": TORCH, "tensorflow": KERAS}


def program(ending):
    return f"{START}{ending}\nnp.savez('own.npz', final=np.array(final))"


def write_policies(folder):
    chance, count = np.random.default_rng(SEED), 400
    table = pd.DataFrame({"day": range(count), "age": chance.integers(18, 80, count)})
    table["power"] = chance.normal(90, 25, count).round(1)
    table["visits"] = chance.poisson(0.8, count)
    table["plan"] = np.array(["basic", "plus", "top"])[np.digitize(table.power + chance.normal(0, 9, count), [80, 100])]
    table["years"] = chance.uniform(0.1, 8, count).round(2)
    table["cost"] = (200 + 3 * table.power - 80 * (table.visits == 0) + chance.normal(0, 10, count)).round(2)
    table["late"] = (table.cost + chance.normal(0, 90, count) > 440).astype(int)
    table.to_csv(folder / "policies.csv", index=False)
