"""Programs that leave their final answers in own.npz: data × ways to fit × steps and savings around the model."""

import random

import numpy as np
import pandas as pd

from harness.seed import SEED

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
_ABOVE = "final = model.predict_proba(X)[:, 1] > 0.1"
_MEAN = "final = np.mean([one.predict(X) for one in models], 0)"
# Each ending has the words of the warning about its missing step. The others must be right, and get no warning.
ENDINGS = {
    "classes": ("", "save(model := fit(df.grade)); final = model.predict(X)"),
    "bookkeeping": ("", "model = fit(df.cost, Ridge()); save(dict(m=model, rmse=1.5)); final = model.predict(X)"),
    "encoder": ("", "e = LabelEncoder(); save(m := fit(e.fit_transform(df.grade))); final = e.classes_[m.predict(X)]"),
    "derived classes": ("", "save(model := fit(df.grade > 2)); final = model.predict(X)"),
    "best of many": ("", "save(m := fit(df.grade), 'best'); final = m.predict(X)\n"
                         "for n in range(20): save(copy.deepcopy(m), str(n))"),
    "best and another": ("several models", "save(m := fit(df.grade), 'best'); save(other := fit(df.cracked))\n"
                                           "final = m.predict(X) * other.predict(X)"),
    "bins": ("own codes", "save(m := fit(pd.qcut(df.cost, 3, labels=False))); final = 10 * m.predict(X)"),
    "loaded scaler": ("", "X = df[['a', 'c']]; loaded = pickle.loads(pickle.dumps(MinMaxScaler().fit(X)))\n"
                          "from polyshare.toolkit.observer.watch import estimators\n"
                          "estimators._recent_fits.clear()  # as in a resumed training\n"
                          "X = loaded.transform(X); save(model := fit(df.cost, Ridge())); final = model.predict(X)"),
    "shifted": ("codes for the target 'grade'", "save(model := fit(df.grade - 1)); final = model.predict(X) + 1"),
    "logarithm": ("own units", "save(model := fit(np.log(df.cost), Ridge())); final = np.exp(model.predict(X))"),
    "threshold": ("[threshold]", f"model = fit(df.cracked); save(dict(model=model, threshold=0.1)); {_ABOVE}"),
    "tuple": ("model.pkl[1]", f"model = fit(df.cracked); save((model, 0.1)); {_ABOVE}"),
    "attribute": ("attribute cutoff", f"model = fit(df.cracked); model.cutoff = 0.1; save(model); {_ABOVE}"),
    "any attribute": ("attribute point_", f"model = fit(df.cracked); model.point_ = 0.1; save(model); {_ABOVE}"),
    "file": ("threshold in", f"save(model := fit(df.cracked)); {_ABOVE}\n"
                             "with open(out + '/about.json', 'w') as file: json.dump(dict(threshold=0.1), file)"),
    "folds in a list": ("several models", f"save(models := folds()); {_MEAN}"),
    "folds in files": ("several models", f"models = folds(); list(map(save, models, 'abc')); {_MEAN}"),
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
TORCH_ENDINGS = {
    "compiled": ("", "torch.save(fit(cost, torch.compile(net, backend='eager', fullgraph=True)), out); final = net(x)"),
    "exported": ("", "fit(cost); E = torch.export; free = [{0: E.Dim('rows')}]\n"
                     "E.save(E.export(net, (x,), dynamic_shapes=free), out + '2'); final = net(x)"),
    "scaled target": ("own units", "torch.save(fit(cost / 100), out); final = net(x) * 100"),
    "scale beside": ("[scale]", "torch.save(dict(net=fit(cost), scale=2.0, epoch=2), out); final = net(x) * 2"),
    "twice": ("", "torch.save(dict(model=fit(cost), state_dict=net.state_dict()), out); final = net(x)"),
    "averaged": ("net.pt[model]", "ema = copy.deepcopy(net).eval(); final = ema(x)\n"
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
    return SKLEARN.format(ending=ENDINGS[ending][1], inputs=inputs, fit=fit, folder=folder)


def has_weak_evidence(name):
    """Shuffled ratings without names or a registered target: by their counts, recoded columns can fit as well."""
    return name[:3] == ("derived classes", "write_ratings", INPUTS[1])


def cases(rounds):
    """The name, the environment, the program, its data, and the words of its warning."""
    chance = random.Random(SEED)
    for ending, (words, _) in list(ENDINGS.items()) * rounds:
        write, *choices = map(chance.choice, ((write_measures, write_ratings), INPUTS, FITS, FOLDERS))
        yield (ending, write.__name__, *choices), "sklearn", sklearn_program(ending, *choices), write, words
    yield "many rows", "sklearn", sklearn_program("classes", INPUTS[2]), write_many_rows, ""
    yield "workers", "sklearn", sklearn_program("classes", INPUTS[2], IN_WORKERS), write_measures, ""
    by_hand = sklearn_program("classes", "df[['a', 'c']] / 100", IN_WORKERS)
    yield "scaled by hand, in workers", "sklearn", by_hand, write_measures, "takes prepared values"
    for name, (words, ending) in TORCH_ENDINGS.items():
        yield name, "torch", TORCH.format(ending), write_ratings, words
