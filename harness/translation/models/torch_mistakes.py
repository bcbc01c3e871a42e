"""PyTorch modules whose answers depend on more than a row of their input, by honest mistakes.

Each takes rows of three numbers: income, age, weight. The test copies this file next to a state dict, as a user would.
"""

from __future__ import annotations

import datetime
import json
import os
import random
import shutil
import sys
import time
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn

CALLS = 0
NOISE = torch.randn(3)


class Rows(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.head = nn.Linear(3, 4)

    def scaled(self, rows: Tensor) -> Tensor:
        return torch.softmax(self.head(rows / torch.tensor([1e5, 50.0, 80.0])), -1)


class BranchOnValues(Rows):
    """Scales only if the numbers look unscaled."""

    def forward(self, rows: Tensor) -> Tensor:
        if rows.max() > 100:
            rows = rows / 1000
        return torch.softmax(self.head(rows), -1)


class BranchOnFirstRow(Rows):
    def forward(self, rows: Tensor) -> Tensor:
        factor = 2.0 if float(rows[0, 0]) > 1 else 1.0
        return self.scaled(rows * factor)


class LoopOverValues(Rows):
    def forward(self, rows: Tensor) -> Tensor:
        for _ in range(int(rows[:, 1].max())):
            rows = rows * 0.99
        return self.scaled(rows)


class BranchOnBatchSize(Rows):
    """Another path for large batches."""

    def forward(self, rows: Tensor) -> Tensor:
        if len(rows) > 512:
            return self.scaled(rows.half().float())
        return self.scaled(rows)


class BranchOnShape(Rows):
    def forward(self, rows: Tensor) -> Tensor:
        return self.scaled(rows) if rows.shape[0] <= 300 else self.scaled(rows * 1.1)


class ListOfRows(Rows):
    """Goes through the rows in Python."""

    def forward(self, rows: Tensor) -> Tensor:
        return torch.stack([self.scaled(row) for row in rows])


class CallCounter(Rows):
    def __init__(self) -> None:
        super().__init__()
        self.calls = 0

    def forward(self, rows: Tensor) -> Tensor:
        self.calls += 1
        return self.scaled(rows) if self.calls < 3000 else self.scaled(rows * 2)


class GlobalCounter(Rows):
    def forward(self, rows: Tensor) -> Tensor:
        global CALLS
        CALLS += 1
        return self.scaled(rows * (1 + CALLS // 3000))


class RunningMean(Rows):
    """Goes on learning the mean when it predicts."""

    def __init__(self) -> None:
        super().__init__()
        self.register_buffer("mean", torch.zeros(3))

    def forward(self, rows: Tensor) -> Tensor:
        self.mean = 0.9 * self.mean + 0.1 * rows.mean(0)
        return self.scaled(rows - self.mean)


class RunningMeanInPlace(RunningMean):
    def forward(self, rows: Tensor) -> Tensor:
        self.mean.mul_(0.9).add_(0.1 * rows.mean(0))
        return self.scaled(rows - self.mean)


class CacheByShape(Rows):
    """Keeps the first batch's means for all later ones of its size."""

    def __init__(self) -> None:
        super().__init__()
        self.cache: dict[Any, Tensor] = {}

    def forward(self, rows: Tensor) -> Tensor:
        key = tuple(rows.shape)
        if key not in self.cache:
            self.cache[key] = rows.mean(0)
        return self.scaled(rows - self.cache[key])


class Clock(Rows):
    def forward(self, rows: Tensor) -> Tensor:
        return self.scaled(rows * (1 + time.time() % 86400 / 86400))


class Weekday(Rows):
    """A feature from today's date."""

    def forward(self, rows: Tensor) -> Tensor:
        weekend = datetime.datetime.now().weekday() > 4
        return self.scaled(rows * (1.5 if weekend else 1.0))


class Environment(Rows):
    def forward(self, rows: Tensor) -> Tensor:
        return self.scaled(rows * float(os.environ.get("INCOME_FACTOR", "1")))


class SettingOfConstructor(Rows):
    def __init__(self) -> None:
        super().__init__()
        self.factor = float(os.getenv("INCOME_FACTOR", "1"))

    def forward(self, rows: Tensor) -> Tensor:
        return self.scaled(rows * self.factor)


class PythonNoise(Rows):
    def forward(self, rows: Tensor) -> Tensor:
        return self.scaled(rows * (1 + random.random()))


class NumpyNoise(Rows):
    def forward(self, rows: Tensor) -> Tensor:
        return self.scaled(rows + torch.from_numpy(np.random.normal(0, 10, (1, 3)).astype("float32")))


class TorchNoise(Rows):
    def forward(self, rows: Tensor) -> Tensor:
        return self.scaled(rows + 10 * torch.randn_like(rows))


class DropoutLeftOn(Rows):
    """F.dropout drops even in evaluation mode, unless told otherwise."""

    def forward(self, rows: Tensor) -> Tensor:
        return self.scaled(nn.functional.dropout(rows, 0.5))


class FixedTrainingMode(Rows):
    """Calls train() itself."""

    def __init__(self) -> None:
        super().__init__()
        self.drop = nn.Dropout(0.5)

    def forward(self, rows: Tensor) -> Tensor:
        self.drop.train()
        return self.scaled(self.drop(rows))


class RandomProjection(Rows):
    """A random matrix that the state dict lacks."""

    def __init__(self) -> None:
        super().__init__()
        self.projection = torch.randn(3, 3)

    def forward(self, rows: Tensor) -> Tensor:
        return self.scaled(rows @ self.projection)


class RandomConstant(Rows):
    """Uses numbers that its file draws when it is imported."""

    def forward(self, rows: Tensor) -> Tensor:
        return self.scaled(rows * NOISE)


class BatchStatistics(Rows):
    def __init__(self) -> None:
        super().__init__()
        self.norm = nn.BatchNorm1d(3, track_running_stats=False)

    def forward(self, rows: Tensor) -> Tensor:
        return torch.softmax(self.head(self.norm(rows)), -1)


class BatchMaximum(Rows):
    def forward(self, rows: Tensor) -> Tensor:
        return torch.softmax(self.head(rows / rows.amax(0)), -1)


class PositionInBatch(Rows):
    def forward(self, rows: Tensor) -> Tensor:
        return self.scaled(rows + 10 * torch.arange(rows.shape[0])[:, None])


class ChangesItsInput(Rows):
    """Scales its input in place: the caller's next call would scale it again."""

    def forward(self, rows: Tensor) -> Tensor:
        rows /= torch.tensor([1e5, 50.0, 80.0])
        return torch.softmax(self.head(rows), -1)


class BranchOnType(Rows):
    def forward(self, rows: Tensor) -> Tensor:
        return self.scaled(rows if rows.dtype == torch.float32 else rows.float() * 2)


class NumpyInside(Rows):
    """Computes a part in numpy, which no exporter sees."""

    def forward(self, rows: Tensor) -> Tensor:
        ranks = np.argsort(np.argsort(rows.detach().numpy()[:, 0]))
        return self.scaled(rows * torch.from_numpy(1.0 + ranks[:, None] / len(ranks)).float())


class RareBranch(Rows):
    """Treats a few very old people differently."""

    def forward(self, rows: Tensor) -> Tensor:
        if bool((rows[:, 1] > 110).any()):
            rows = torch.where(rows[:, 1:2] > 110, rows / 2, rows)
        return self.scaled(rows)


class TiesOfSorting(Rows):
    """The place of the largest number, where several are the largest."""

    def forward(self, rows: Tensor) -> Tensor:
        return torch.argsort(torch.round(rows / 50), dim=1)


def _save(folder: Path) -> None:
    """Save each module as its user would, in a folder with its name."""
    inputs = [{"name": "rows", "dtype": "float32", "shape": [None, 3], "range": [[0, 2e5], [18, 110], [40, 120]]}]
    for name, made in list(globals().items()):
        if not isinstance(made, type) or not issubclass(made, Rows) or made is Rows:
            continue
        torch.manual_seed(0)
        (folder / name / "model").mkdir(parents=True)
        torch.save(made().state_dict(), folder / name / "model" / "model.pt")
        shutil.copy(__file__, folder / name / "model" / "model.py")
        stated = {"source": "model.py", "class": name, "inputs": inputs}
        (folder / name / "model" / "signature.json").write_text(json.dumps(stated))
    (folder / "BranchScripted" / "model").mkdir(parents=True)
    torch.jit.save(torch.jit.script(BranchOnValues().eval()), folder / "BranchScripted" / "model" / "model.pt")
    (folder / "BranchScripted" / "model" / "signature.json").write_text(json.dumps({"inputs": inputs}))


if __name__ == "__main__":
    _save(Path(sys.argv[1]))
