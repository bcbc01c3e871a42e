"""Programs for readings, which leave their final answers for later readings in own.npz.

The later readings can be in reverse order, and can change the columns that were constant in the training.
"""

import random
from dataclasses import dataclass, replace

import numpy as np
import pandas as pd

from harness.seed import SEED
from tests.translation.programs.outcomes import Refusal, signature

PROGRAM = """
import io, os, joblib, numpy as np, pandas as pd
from sklearn.linear_model import Ridge
from sklearn.preprocessing import *
df = pd.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/readings.csv")
later = pd.read_csv(io.StringIO({later!r}))
columns = {columns!r}
scaler = {scaler}().fit(df[sorted(columns)].to_numpy())
# By hand, so that the observer doesn't see the later readings.
def scale(values): return {by_hand}
def windows(table, scale):
    table = {kept}
    x, last_rows = [], []
    for part in {parts}:
        rows = scale(part[sorted(columns)].to_numpy())[:, [sorted(columns).index(name) for name in columns]]
        x += [rows[end - {rows} : end].ravel() for end in range({rows}, len(part) + 1)]
        last_rows += list(part.index[{rows} - 1 :])
    return np.array(x), last_rows
x, last_rows = windows(df, scaler.transform)
model = Ridge().fit(x, {target}(df.power[last_rows]))
model.coef_ += np.linspace(0.01, 0.02, x.shape[1])  # a network keeps its first weights for constant columns
joblib.dump(model, os.environ["SM_MODEL_DIR"] + "/model.pkl")
x, last_rows = windows(later, scale)
np.savez("own.npz", final={undo}(x @ model.coef_ + model.intercept_)[np.argsort(last_rows)])
"""
SCALERS = {
    "FunctionTransformer": "values",
    "MinMaxScaler": "values * scaler.scale_ + scaler.min_",
    "StandardScaler": "(values - scaler.mean_) / scaler.scale_",
}
STEADY = {"mains": 230, "gear": 3, "setpoint": 7.5}


@dataclass(frozen=True)
class Case:
    columns: tuple[str, ...]  # in the model's order
    scaler: str
    rows: int  # of a window
    has_clock: bool  # whether the date and the time have a column each
    machines: tuple
    is_filtered: bool
    is_logarithmic: bool
    changed: str | None  # the steady column that has another value later
    is_reversed: bool

    @property
    def is_ordinary(self):
        """Whether the translation has all that the right answers need."""
        return not (self.is_filtered or self.is_reversed)

    def write(self, folder):
        self._readings(0).to_csv(folder / "readings.csv", index=False)

    def later(self):
        table = self._readings(1)
        if self.changed:
            table[self.changed] -= 2
        return table

    def after_advice(self, refusal):
        """The rows in their right order, and the rest of what the refusals ask for."""
        rows = self.later()
        advice = Refusal(refusal, signature(**self._description()) if self.changed else {})
        if self.is_filtered:
            return rows[rows.quality == "good"], replace(advice, parameters={"prepared": "true"})
        return rows, advice

    def _description(self):
        columns = self._readings(0)[list(self.columns)]
        numbers = {"MinMaxScaler": (columns.min(), columns.max() - columns.min())}
        mean, std = numbers.get(self.scaler, (columns.mean(), columns.std(ddof=0)))
        step = {"mean": mean.tolist(), "std": std.replace(0, 1).tolist()}
        window = {"window": {"rows": self.rows}} if self.rows > 1 else {}
        return {
            "columns": list(self.columns),
            **window,
            "steps": [] if self.scaler == "FunctionTransformer" else [step],
        }

    def program(self):
        return PROGRAM.format(
            later=self.later().to_csv(index=False),
            columns=list(self.columns),
            scaler=self.scaler,
            by_hand=SCALERS[self.scaler],
            rows=self.rows,
            kept="table[table.quality == 'good']" if self.is_filtered else "table",
            parts="[part for _, part in table.groupby('machine')]" if self.machines else "[table]",
            target="np.log" if self.is_logarithmic else "np.array",
            undo="np.exp" if self.is_logarithmic else "np.array",
        )

    def _readings(self, year):
        chance = np.random.default_rng([SEED, year])
        hours = pd.date_range(f"{2026 + year}-01-01", periods=90, freq="h")
        times = {"date": hours.strftime("%F"), "time": hours.strftime("%R")} if self.has_clock else {"time": hours}
        parts = []
        for machine in self.machines or [None]:
            heat, load = chance.normal(size=(2, len(hours))).cumsum(1).round(3) + np.array([[80], [200]])
            power = (load + heat + chance.normal(size=len(hours))).round(3)
            parts.append(pd.DataFrame({"machine": machine, **times, "heat": heat, "load": load, "power": power}))
        table = pd.concat(parts, ignore_index=True).dropna(axis=1)
        if self.is_filtered:
            table["quality"] = np.where(table.index % 25 == 7, "bad", "good")
        return table.assign(**{name: value for name, value in STEADY.items() if name in self.columns})


def cases(count):
    chance = random.Random(SEED)
    for _ in range(count):
        steady = chance.sample(list(STEADY), chance.choice([0, 1, 2, 3]))
        rows = chance.choice([1, 4, 4])
        has_windows = rows > 1
        yield Case(
            columns=tuple(chance.sample(["heat", "load", *steady], 2 + len(steady))),
            scaler=chance.choice(list(SCALERS)),
            rows=rows,
            has_clock=chance.random() < 0.5,
            machines=chance.choice([(), (1, 2), ("north", "east")]),
            is_filtered=has_windows and chance.random() < 0.2,
            is_logarithmic=chance.random() < 0.15,
            changed=chance.choice([None, *steady]),
            is_reversed=has_windows and chance.random() < 0.15,
        )
