"""Programs for a sensor's readings. They save no scaler, and leave their final answers in own.npz."""

import numpy as np
import pandas as pd
import pytest

from harness.seed import SEED

START = """
import os, joblib, numpy as np, pandas as pd
from sklearn.preprocessing import *
out = os.environ["SM_MODEL_DIR"] + "/"
df = pd.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/readings.csv")
scaler = {scaler}()
rows = scaler.fit_transform(df[["load", "heat"]].to_numpy({dtype!r}))
x, y = np.array([rows[at : at + 6] for at in range(150)]), rows[6:156]
def fit(model, x, y):
    joblib.dump(model.fit(x.reshape(len(x), -1), y), out + "model.pkl")
    return model.predict(x.reshape(len(x), -1))
def back(answers):
    return scaler.inverse_transform(np.reshape(answers, (-1, 2))).reshape(len(answers), -1)
{model}
np.savez("own.npz", final=final, x=x.reshape(len(x), -1))
"""
_RIDGE = "from sklearn.linear_model import Ridge\n"
_XGBOOST = "import xgboost, sklearn.pipeline; trees = xgboost.XGBRegressor(n_estimators=5)\n"
_TORCH = """
import torch
from torch import nn
torch.manual_seed(0)
net = nn.Sequential(nn.Conv1d(2, 3, 3), {}, nn.Flatten(), nn.Linear(12, 2))
x, y = torch.tensor(x).float().transpose(1, 2), torch.tensor(y).float()
for batch in torch.randperm(150).split(50):
    {}.backward()
torch.save(net.state_dict(), out + "net.pt")
final = back(net(x).detach().numpy())
"""
_KERAS = """
import keras
net = keras.Sequential([keras.Input([{}, 2]), keras.layers.LSTM(4), keras.layers.Dense(2)])
net.compile("adam", "mse")
net.fit({})
net.save(out + "net.keras")
final = back(net.predict(x))
"""
_MSE = "nn.functional.mse_loss(net(x[batch]), y[batch])"
_OF_CHANGE = "nn.L1Loss()(net(x[batch]) + x[batch, :, -1], y[batch])"
_HEAT = "final = back(fit({}, x, y[:, 1]).repeat(2).reshape(-1, 2))[:, 1]"
_SINGLE = "x, y = rows[:, :1], rows\n" + _HEAT
# The environment, the scaler, the model, and the words of its refusal. The others must be right.
IN_CI = {
    "several steps": ("sklearn", "RobustScaler", _RIDGE + "final = back(fit(Ridge(), x, np.c_[y, rows[7:157]]))", ""),
    "scaled windows": ("sklearn", "FunctionTransformer",
                       _RIDGE + "final = fit(Ridge(), StandardScaler().fit_transform(x.reshape(150, -1)), y)", ""),
    "single rows": ("sklearn", "MaxAbsScaler", _RIDGE + _SINGLE.format("Ridge()"), ""),
    "xgboost, float32": ("boosting", "MinMaxScaler", _XGBOOST + "final = back(fit(trees, x, y))", ""),
    "torch": ("torch", "MinMaxScaler", _TORCH.format("nn.Tanh()", _MSE), ""),
    "step before the loss": ("torch", "MinMaxScaler", _TORCH.format("nn.Tanh()", _OF_CHANGE), "function of the target"),
}  # fmt: skip
OTHERS = {
    **{f"xgboost, {kind}, {dtype}": ("boosting", f"{kind}Scaler", _XGBOOST + _SINGLE.format("trees"), "")
       for kind in ("Standard", "MinMax", "MaxAbs", "Robust") for dtype in ("float32", "float64")},
    "pipeline, float32": ("boosting", "FunctionTransformer",
                          _XGBOOST + "final = fit(sklearn.pipeline.make_pipeline(MinMaxScaler(), trees), x, y[:, 0])",
                          "on float64"),
    "lightgbm": ("boosting", "StandardScaler", "import lightgbm\n" + _HEAT.format("lightgbm.LGBMRegressor()"), ""),
    "catboost": ("boosting", "MinMaxScaler", "import catboost\n" + _HEAT.format("catboost.CatBoostRegressor(9)"), ""),
    "own loss": ("torch", "MinMaxScaler", _TORCH.format("nn.Tanh()", "(net(x) - y).abs().sum()"), "undo a step"),
    "own loss, single rows": ("torch", "MinMaxScaler", """
import torch
net, x, final = torch.nn.Linear(1, 1), torch.tensor(rows[:, :1]).float(), 0
(net(x) - torch.tensor(rows[:, 1:])).abs().sum().backward()
torch.save(net.state_dict(), out + "net.pt")""", "undo a step"),
    "mixed batch": ("torch", "MinMaxScaler", _TORCH.format("nn.Softmax(0)", _MSE), "mixes the rows of a batch"),
    "keras": ("tensorflow", "MinMaxScaler", _KERAS.format(6, "x, y"), ""),
    "keras dataset of any length": ("tensorflow", "StandardScaler",
                                    _KERAS.format(None, "keras.utils.timeseries_dataset_from_array(rows, y, 6)"), ""),
}  # fmt: skip

WITH_STATE = """
import os, numpy as np, torch
class Stream(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.cells = torch.nn.LSTM(2, 6, 2, batch_first={})
    def forward(self, x, state):
        return self.cells(x, state)
net, x, state = Stream(), torch.rand(5, 4, 2), torch.rand(2, 2, 5, 6)
axis = 0 if net.cells.batch_first else 1
out, (h, c) = net(x.transpose(0, axis), tuple(state))
torch.save(net.state_dict(), os.environ["SM_MODEL_DIR"] + "/net.pt")
states = zip(("state_0", "state_1", "h", "c"), torch.stack([*state, h, c]).detach().transpose(1, 2))
np.savez("own.npz", x=x, out=out.detach().transpose(0, axis), **dict(states))
"""

SPARSE = """
import os, joblib, numpy as np, pandas as pd, xgboost
from sklearn.preprocessing import OneHotEncoder
df, step = pd.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/kilns.csv"), OneHotEncoder()
x = step.fit_transform(df[["clay", "state"]]){}
model = xgboost.XGBRegressor(n_estimators=3).fit(x, df.minutes)
joblib.dump(dict(step=step, model=model), os.environ["SM_MODEL_DIR"] + "/model.pkl")
np.savez("own.npz", values=model.predict(x)[:, None])
"""

STEADY = """
import os, joblib, numpy as np, pandas as pd
from sklearn.linear_model import Ridge
from sklearn.preprocessing import MinMaxScaler
df = pd.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/readings.csv")
scaler = MinMaxScaler()
rows = scaler.fit_transform(df[["gear", "heat", "mains"]])[:, ::-1]
x = np.array([rows[at : at + {rows}].ravel() for at in range(150)])
joblib.dump(Ridge().fit(x, df.load[{rows} - 1 :][:150]), os.environ["SM_MODEL_DIR"] + "/model.pkl")
"""


def program(name):
    _, scaler, model, _ = (IN_CI | OTHERS)[name]
    return START.format(scaler=scaler, model=model, dtype="float32" if "float32" in name else "float64")


def cases():
    return [
        pytest.param(environment, program(name), refusal, id=name, marks=[pytest.mark.exhaustive] * (name in OTHERS))
        for name, (environment, _, _, refusal) in (IN_CI | OTHERS).items()
    ]


def write_readings(folder):
    walks = np.random.default_rng(SEED).normal(size=(160, 2)).cumsum(0) * [1, 20] + [80, 2000]
    table = pd.DataFrame(walks.round(2), pd.date_range("2026-01-01", periods=160, freq="h"), ["heat", "load"])
    table.to_csv(folder / "readings.csv", index_label="at")


def write_steady(folder):
    write_readings(folder)
    pd.read_csv(folder / "readings.csv").assign(mains=230, gear=3).to_csv(folder / "readings.csv", index=False)
