"""Small training programs: ways to prepare data × ways to save a model.

Each way to prepare says whether the translation must take `raw` or `prepared` values. Each program leaves its own
answers in own.npz.
"""

import itertools
import random

import pytest

from harness.seed import SEED

SKLEARN = """
import os, pickle, joblib, numpy as np, pandas as pd
from sklearn.compose import make_column_transformer as by_column
from sklearn.decomposition import PCA
from sklearn.feature_extraction.text import TfidfVectorizer
from sklearn.impute import SimpleImputer
from sklearn.linear_model import LogisticRegression
from sklearn.model_selection import GridSearchCV, train_test_split
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import *
out = os.environ["SM_MODEL_DIR"]
df = pd.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/kilns.csv")
X = df[["minutes", "heat"]].copy()
model = LogisticRegression()
fitted = dict(labels=LabelEncoder())
y = fitted["labels"].fit_transform(df.state)
def step(transformer, values):
    fitted["step" + str(len(fitted))] = transformer
    return transformer.fit_transform(values)
{prepare}
X_train, _, y_train, _ = train_test_split(X, y, random_state=0)
model.fit(X_train, y_train)
{save}
labels = fitted["labels"].inverse_transform(model.predict(X)).astype(str)
np.savez("own.npz", values=model.predict_proba(X), labels=labels, x=X.toarray() if hasattr(X, "toarray") else X)
"""
SKLEARN_PREPARES = {
    "frame": ("raw", ""),
    "array in another order": ("raw", "X = X.to_numpy('float32')"),
    "scaler": ("raw", "X = step(MinMaxScaler(), X)"),
    "unsaved StandardScaler": ("raw", "X = StandardScaler(copy=False).fit_transform(X.to_numpy(copy=True))"),
    "chain": ("raw", "X = step(PCA(2), step(RobustScaler(), step(SimpleImputer(), df[['heat', 'water', 'salt']])))"),
    "in place": ("raw", "X['clay'] = step(LabelEncoder(), df.clay); X[['heat']] = step(StandardScaler(), X[['heat']])"),
    "stacked": ("raw", "X = np.hstack([step(OneHotEncoder(), df[['clay']]).toarray(), step(StandardScaler(), X)])"),
    "columns": ("raw", "X = step(by_column((OneHotEncoder(), ['clay']), (PCA(1), ['heat'])), df.iloc[:, 1:6])"),
    "text": ("raw", "X = step(TfidfVectorizer(), df.note)"),
    "searched pipeline": ("raw", "model = GridSearchCV(make_pipeline(StandardScaler(), model), {}, cv=2)"),
    "pandas": ("prepared", "X = (X - X.mean()) / X.std()"),
    "pandas, small numbers": ("prepared", "X = df[['salt']]; X = (X - X.mean()) / X.std()"),
    "logarithm of a column": ("prepared", "X['heat'] = np.log(X.heat)"),
    "logarithm before a scaler": ("prepared", "X = step(StandardScaler(), np.log(X))"),
    "unsaved MinMaxScaler": ("raw", "X = MinMaxScaler().fit_transform(X)"),
    "filled": ("prepared", "X['water'] = df.water.fillna(0)"),
    "dummies": ("prepared", "X = pd.get_dummies(df[['heat', 'clay']], dtype=float)"),
}  # fmt: skip
_BESIDE = "for name, one in fitted.items(): joblib.dump(one, f'{out}/{name}.joblib', compress=3)\n"
SKLEARN_SAVES = {
    "joblib": _BESIDE + "joblib.dump(model, out + '/model.joblib')",
    "pickle": "for name, one in dict(fitted, model=model).items(): pickle.dump(one, open(f'{out}/{name}.pkl', 'wb'))",
    "dict": "joblib.dump(dict(fitted, model=model), out + '/bundle.pkl')",
    "tuple": "with open(out + '/all.bin', 'wb') as file: pickle.dump((model, *fitted.values()), file)",
    "renamed": _BESIDE + "joblib.dump(model, 'part'); os.rename('part', out + '/final')",
}
BOOSTING_SAVES = {
    "xgboost": "import xgboost; model = xgboost.XGBClassifier(n_estimators=3).fit(X_train, y_train)\n"
    + _BESIDE + "model.save_model(out + '/model.json')",
    "lightgbm": "import lightgbm; model = lightgbm.LGBMClassifier(n_estimators=3).fit(X_train, y_train)\n"
    + _BESIDE + "model.booster_.save_model(out + '/model.txt')",
    "catboost": "import catboost; model = catboost.CatBoostClassifier(3).fit(catboost.Pool(X_train, y_train))\n"
    + _BESIDE + "model.save_model(out + '/model.cbm')",
}  # fmt: skip

TORCH = """
import argparse, copy, os, numpy as np, torch
from torch import nn
from torchvision import datasets, transforms as T
from torchvision.transforms import v2
out, data = os.environ["SM_MODEL_DIR"], os.environ["SM_CHANNEL_TRAIN"]
settings = argparse.Namespace(sharpness=1.5)
def activation(x):
    return x.tanh() * settings.sharpness
class Net(nn.Module):
    def __init__(self, width, rows):
        super().__init__()
        self.rows = rows
        self.norm, self.last = nn.BatchNorm1d(width), nn.Linear(width, 1000)
    def forward(self, x):
        self.latest = x
        return self.last(activation(self.norm(x.flatten(1))))
def main():
    torch.manual_seed(0)
    {prepare}
    x = torch.stack([row for row, _ in rows])
    net = Net(x[0].numel(), x)
    net.last = nn.Linear(x[0].numel(), 3)
    optimizer = torch.optim.Adam(net.parameters(), 0.01)
    def epoch():
        net.train()
        for batch, y in torch.utils.data.DataLoader(rows, 6, shuffle=True):
            optimizer.zero_grad(); nn.functional.cross_entropy(net(batch), y).backward(); optimizer.step()
        net.eval()
    epoch()
    values = copy.deepcopy(net)(x).detach()
    labels = dict(labels=np.array(rows.classes)[values.argmax(1)]) if hasattr(rows, "classes") else dict()
    np.savez("own.npz", values=values, x=x, **labels)
    {save}
    epoch()  # the weights in memory are no longer the saved ones
main()
"""
_TABLE = (
    "x = torch.tensor(np.loadtxt(data + '/kilns.csv', 'float32', delimiter=',', skiprows=1, usecols=(2, 1))); "
    "rows = torch.utils.data.TensorDataset({}, torch.arange(len(x)) % 3)"
)
_IMAGES = "rows = datasets.ImageFolder(data, {}.Compose([{}]))"
_NORMALIZE = "T.ToTensor(), T.Normalize([0.4, 0.5, 0.6], [0.2, 0.3, 0.25])"
TORCH_PREPARES = {
    "table": ("raw", _TABLE.format("x")),
    "scaled table": ("prepared", _TABLE.format("(x - x.mean(0)) / x.std(0)")),
    "crop": ("raw", _IMAGES.format("T", f"T.Resize(23), T.CenterCrop(20), {_NORMALIZE}")),
    "flattened": ("raw", _IMAGES.format("T", "T.Resize((6, 6)), T.ToTensor(), torch.flatten")),
    "grey": ("raw", _IMAGES.format("T", "T.Grayscale(), T.Pad(2), T.ToTensor(), T.Resize((8, 6))")),
    "v2": ("raw", _IMAGES.format("v2", "v2.Resize((8, 8), 3), v2.ToImage(), v2.ToDtype(torch.float32, True)")),
    "lambda": ("prepared", _IMAGES.format("T", "T.Resize((8, 8)), T.ToTensor(), T.Lambda(lambda x: 1 - x)")),
}
TORCH_SAVES = {
    "state dict": "torch.save(net.state_dict(), out + '/net.pt')",
    "checkpoint": "torch.save(dict(a=optimizer.state_dict(), net=net.state_dict(), s=settings), out + '/net.ckpt')",
    "whole module": "torch.save(net, out + '/net.pth')",
    "safetensors": "from safetensors.torch import save_file; save_file(net.state_dict(), out + '/net.safetensors')",
    "parallel": "torch.save(nn.DataParallel(net).state_dict(), out + '/net.pt')",
    "best": "torch.save(net.state_dict(), out + '/best.pt'); epoch(); torch.save(net.state_dict(), out + '/last.pt')",
    "traced": "torch.jit.trace(net, x).save(out + '/net.pt')",
    "exported": "E = torch.export; E.save(E.export(net, (x,), dynamic_shapes=[{0: E.Dim.AUTO}]), out + '/n.pt2')",
}  # fmt: skip

KERAS = """
import os, numpy as np, keras
from keras import layers
out, data = os.environ["SM_MODEL_DIR"], os.environ["SM_CHANNEL_TRAIN"]
keras.utils.set_random_seed(0)
{prepare}
model = keras.Sequential([keras.Input(x.shape[1:]), layers.Flatten(), layers.Rescaling(0.01), layers.Dense(3)])
model.compile("adam", "mse")
model.fit(*rows, verbose=0)
{save}
np.savez("own.npz", values=model(x), x=x)
"""
_ROWS = (
    "x = np.loadtxt(data + '/kilns.csv', delimiter=',', skiprows=1, usecols=(2, 1)){}; rows = x, np.ones((len(x), 3))"
)
KERAS_PREPARES = {
    "table": ("raw", _ROWS.format("")),
    "scaled table": ("prepared", _ROWS.format(" / 1000")),
    "folder": (
        "raw",
        "rows = [keras.utils.image_dataset_from_directory(data, label_mode='categorical', image_size=(8, 9), "
        "shuffle=False)]; x = next(iter(rows[0]))[0].numpy()",
    ),
}
KERAS_SAVES = {
    "keras": "model.save(out + '/model.keras')",
    "h5": "keras.saving.save_model(model, out + '/model.h5')",
    "hdf5": "model.save(out + '/model.hdf5')",
    "exported": "model.export(out + '/1')",
}


def cases(environment, template, prepares, saves):
    """All combinations. CI gets a seeded choice in which each way occurs, and the others are exhaustive."""
    shuffled = [random.Random(SEED).sample(sorted(ways), len(ways)) for ways in (prepares, saves)]
    chosen = list(itertools.islice(zip(*map(itertools.cycle, shuffled), strict=True), max(map(len, shuffled))))
    for prepare, save in itertools.product(prepares, saves):
        takes, code = prepares[prepare]
        marks = [] if (prepare, save) in chosen else [pytest.mark.exhaustive]
        program = template.format(prepare=code, save=saves[save])
        yield pytest.param(environment, program, takes, id=f"{environment}: {prepare}, {save}", marks=marks)
