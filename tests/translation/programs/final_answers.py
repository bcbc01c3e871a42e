"""Programs that leave their final answers in own.npz: data × ways to fit × steps and savings around the model."""

import functools
import random

import numpy as np
import pandas as pd

from harness.seed import SEED
from tests.translation.programs.outcomes import Refusal, signature

SKLEARN = """
import copy, json, os, pickle, joblib, numpy as np, pandas as pd
from sklearn.base import clone
from sklearn.linear_model import LogisticRegression, Ridge
from sklearn.preprocessing import *
out = os.environ["SM_MODEL_DIR"] + "/{folder}"
os.makedirs(out, exist_ok=True)
df = pd.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/kilns.csv")
X = {inputs}
some = np.random.default_rng(0).permutation(len(df))[: len(df) * 4 // 5]
def fit(y, model=LogisticRegression(max_iter=999), rows=some):
    model, x, y = clone(model), X.take(rows, axis=0), y.take(rows)
    return {fit}
def save(content, name="model"):
    joblib.dump(content, out + "/" + name + ".pkl")
def folds():
    return [fit(df.cost, Ridge(), part) for part in np.array_split(some, 3)]
{ending}
np.savez("own.npz", final=np.array(list(final)))
"""
FOLDERS = (".", "model", "runs/1/model")
INPUTS = ("df[['a', 'c']]", "df[['c', 'a']].to_numpy()", "StandardScaler().fit_transform(df[['a', 'c']])")
FITS = ("model.fit(x, y)", "copy.deepcopy(model.fit(x, y))")
IN_WORKERS = "joblib.Parallel(2, 'multiprocessing')([joblib.delayed(type(model).fit)(model, x, y)])[0]"
_ABOVE = "final = model.predict_proba(X)[:, 1] >= 0.1"
_MEAN = "final = np.mean([one.predict(X) for one in models], 0)"
_THRESHOLD = signature(threshold=0.1)
_VOTING = """from sklearn.ensemble import VotingRegressor
save(m := fit(df.cost, VotingRegressor([('a', Ridge()), ('b', Ridge(9))]))); final = m.predict(X)"""
_CLASSES = "save(model := fit(df.grade)); final = model.predict(X)"
# Each ending with a missing step has its refusal. The others must be right, and get no warning.
ENDINGS = {
    "classes": (None, _CLASSES),
    "bookkeeping": (None, "model = fit(df.cost, Ridge()); save(dict(m=model, rmse=1.5)); final = model.predict(X)"),
    "encoder": (None, "e = LabelEncoder(); save(m := fit(e.fit_transform(df.grade)))\n"
                      "final = e.classes_[m.predict(X)]"),
    "derived classes": (None, "save(model := fit(df.grade > 2)); final = model.predict(X)"),
    "best of many": (None, "save(m := fit(df.grade), 'best'); final = m.predict(X)\n"
                           "for n in range(20): save(copy.deepcopy(m), str(n))"),
    "best and another": (Refusal("several separately trained models", program=_CLASSES),
                         "save(m := fit(df.grade), 'best'); save(other := fit(df.cracked))\n"
                         "final = m.predict(X) * other.predict(X)"),
    "bins": (Refusal("own codes", signature(labels=[0, 10, 20])),
             "save(m := fit(pd.qcut(df.cost, 3, labels=False))); final = 10 * m.predict(X)"),
    "loaded scaler": (None, "X = df[['a', 'c']]; loaded = pickle.loads(pickle.dumps(MinMaxScaler().fit(X)))\n"
                            "from polyshare.toolkit.observer.watch import estimators\n"
                            "estimators._recent_fits.clear()  # as in a resumed training\n"
                            "X = loaded.transform(X); save(model := fit(df.cost, Ridge())); final = model.predict(X)"),
    "shifted": (None, "save(model := fit(df.grade - 1)); final = model.predict(X) + 1"),
    "signs": (None, "save(model := fit(2 * df.cracked - 1)); final = (model.predict(X) + 1) // 2"),
    "logarithm": (None, "save(model := fit(np.log(df.cost), Ridge())); final = np.exp(model.predict(X))"),
    "log1p": (None, "save(model := fit(np.log1p(df.cost), Ridge())); final = np.expm1(model.predict(X))"),
    "scaled log10": (None, "s = StandardScaler(); y = s.fit_transform(np.log10(df[['cost']]))[:, 0]\n"
                           "save(m := fit(y, Ridge()))\n"
                           "final = 10 ** s.inverse_transform(m.predict(X)[:, None])[:, 0]"),
    "in hundreds": (Refusal("answer_scale", signature(answer_scale={"mean": [0], "std": [100]})),
                    "save(model := fit(df.cost / 100, Ridge())); final = model.predict(X) * 100"),
    "logarithm of a ratio": (Refusal("undo a step on its target", signature(answer_scale={"function": "exp"})),
                             "save(model := fit(np.log(df.cost / df.b), Ridge())); final = np.exp(model.predict(X))"),
    "usual threshold": (None, "save(dict(model=(model := fit(df.cracked)), threshold=0.5)); final = model.predict(X)"),
    "threshold": (Refusal("0.1 in", _THRESHOLD),
                  f"model = fit(df.cracked); save(dict(model=model, threshold=0.1)); {_ABOVE}"),
    "tuple": (Refusal("model.pkl[1]", _THRESHOLD), f"model = fit(df.cracked); save((model, 0.1)); {_ABOVE}"),
    "attribute": (Refusal("attribute cutoff", _THRESHOLD),
                  f"model = fit(df.cracked); model.cutoff = 0.1; save(model); {_ABOVE}"),
    "any attribute": (Refusal("attribute point_", _THRESHOLD),
                      f"model = fit(df.cracked); model.point_ = 0.1; save(model); {_ABOVE}"),
    "file": (Refusal("threshold 0.1 in", _THRESHOLD),
             f"save(model := fit(df.cracked)); {_ABOVE}\n"
             "with open(out + '/about.json', 'w') as file: json.dump(dict(threshold=0.1), file)"),
    "folds in a list": (Refusal("several models", program=_VOTING), f"save(models := folds()); {_MEAN}"),
    "folds in files": (Refusal("several separately trained models", program=_VOTING),
                       f"models = folds(); list(map(save, models, 'abc')); {_MEAN}"),
}  # fmt: skip

TORCH = """
import copy, os, numpy as np, torch
from torch import nn
out = os.environ["SM_MODEL_DIR"] + "/net.pt"
table = torch.tensor(np.loadtxt(os.environ["SM_CHANNEL_TRAIN"] + "/kilns.csv", "float32", delimiter=",", skiprows=1))
x, cost = table[:, [2, 0]], table[:, [3]]
torch.manual_seed(0)
class Net(nn.Module):
    def __init__(self):
        super().__init__()
        self.layer = nn.Linear(2, 1)
    def forward(self, x):
        return self.layer(x)
net = Net()
optimizer = torch.optim.Adam(net.parameters(), 0.1)
def fit(y, call=net):
    for batch in torch.randperm(len(x)).split(100) * 2:
        optimizer.zero_grad(); nn.MSELoss()(call(x[batch]), y[batch]).backward(); optimizer.step()
    return net.eval().state_dict()
{}
np.savez("own.npz", final=final.detach()[:, 0])
"""
_HUNDREDS, _TWICE = ({"mean": [0], "std": [factor]} for factor in (100, 2))
TORCH_ENDINGS = {
    "compiled": (None, "torch.save(fit(cost, torch.compile(net, backend='eager', fullgraph=True)), out)\n"
                       "final = net(x)"),
    "exported": (None, "fit(cost); E = torch.export; free = [{0: E.Dim('rows')}]\n"
                       "E.save(E.export(net, (x,), dynamic_shapes=free), out + '2'); final = net(x)"),
    "scaled target": (Refusal("answer_scale", signature(answer_scale=_HUNDREDS)),
                      "torch.save(fit(cost / 100), out); final = net(x) * 100"),
    "scale beside": (Refusal("[scale]", signature(answer_scale=_TWICE)),
                     "torch.save(dict(net=fit(cost), scale=2.0, epoch=2), out); final = net(x) * 2"),
    "twice": (None, "torch.save(dict(model=fit(cost), state_dict=net.state_dict()), out); final = net(x)"),
    "averaged": (Refusal("net.pt[model]", signature(key=["model_ema"])),
                 "ema = copy.deepcopy(net).eval(); final = ema(x)\n"
                 "torch.save(dict(model=fit(cost), model_ema=ema.state_dict()), out)"),
}  # fmt: skip


def _write(folder, values):
    table = pd.DataFrame(values, columns=[*"abc"])
    score = 2 * table.c - table.a + np.random.default_rng(SEED).normal(0, 1, len(table))
    table = table.assign(cost=(100 + 5 * score).round(3), grade=np.digitize(score, [1, 5]) + 1, cracked=score > 3)
    table.astype({"cracked": int}).to_csv(folder / "kilns.csv", index=False)


def write_measures(folder):
    _write(folder, np.random.default_rng([SEED, 1]).uniform(1, 5, (200, 3)).round(4))


def write_ratings(folder):
    _write(folder, np.random.default_rng([SEED, 1]).integers(1, 6, (2000, 3)))


def write_many_rows(folder):
    """More than a sample holds."""
    _write(folder, np.random.default_rng([SEED, 1]).uniform(1, 5, (70_000, 3)).round(4))


def sklearn_program(ending, inputs=INPUTS[0], fit=FITS[0], folder="."):
    """`ending` is a name in ENDINGS, or code."""
    return SKLEARN.format(ending=ENDINGS.get(ending, (None, ending))[1], inputs=inputs, fit=fit, folder=folder)


def has_weak_evidence(name):
    """Shuffled ratings without names or a registered target: by their counts, recoded columns can fit as well."""
    computed = ("derived classes", "bins", "in hundreds", "logarithm", "log1p", "scaled log10", "logarithm of a ratio")
    return name[0] in computed and name[1:3] == ("write_ratings", INPUTS[1])


def cases(rounds):
    """The name, the environment, a function from an ending to its program, the ending, the data, and the refusal."""
    chance = random.Random(SEED)
    for name, (refusal, ending) in list(ENDINGS.items()) * rounds:
        write, inputs, fit, folder = map(chance.choice, ((write_measures, write_ratings), INPUTS, FITS, FOLDERS))
        program = functools.partial(sklearn_program, inputs=inputs, fit=fit, folder=folder)
        yield (name, write.__name__, inputs, fit, folder), "sklearn", program, ending, write, refusal
    scaled = functools.partial(sklearn_program, inputs=INPUTS[2])
    yield "many rows", "sklearn", scaled, "classes", write_many_rows, None
    yield "workers", "sklearn", functools.partial(scaled, fit=IN_WORKERS), "classes", write_measures, None
    by_hand = functools.partial(sklearn_program, inputs="df[['a', 'c']] / 100", fit=IN_WORKERS)
    stated = Refusal("takes prepared values", signature(steps=[{"mean": [0, 0], "std": [100, 100]}]))
    yield "scaled by hand, in workers", "sklearn", by_hand, "classes", write_measures, stated
    for name, (refusal, ending) in TORCH_ENDINGS.items():
        yield name, "torch", TORCH.format, ending, write_ratings, refusal
