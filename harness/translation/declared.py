"""Declares the models that the tests train and translate: the cells of docs/reference/translation-matrix.md.

Each module of models/ declares those of one framework. Two kinds of process import it: the tests, which have no
framework, and a program in the framework's environment, which trains one of its models:
`python -m harness.translation.models.<module> NAME FOLDER` writes FOLDER/model/… and any test data to
FOLDER/test/…. So only functions import the framework.
"""

from __future__ import annotations

import importlib
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

MODULES = ("sklearn", "boosting", "tensorflow", "torch", "jax", "onnx")
REAL = (  # made as users make them, for test_real_models.py
    "real_tables", "real_texts", "real_torch", "real_keras", "real_jax", "real_onnx",
)  # fmt: skip
KINDS = (
    "dense",
    "convolutional",
    "recurrent",
    "attention",
    "tree ensemble",
    "text with strings",
    "several inputs or outputs",
    "dynamic batch",
    "integer inputs",
    "float16 inputs",
    "quantised",
)


@dataclass(frozen=True)
class Model:
    """A model that a test trains and translates. It covers the cells of its format for each of its kinds and for
    dynamic batches. If `refused` is set, translation must fail with a matching message, which the cells then show."""

    name: str
    format: str
    kinds: tuple[str, ...]
    environment: str
    module: str  # the module that declares it
    train: Callable[[Path], None]
    refused: str | None


class Models:
    """The models of one module. `cannot` gives, by format, the kinds without models and the reason."""

    def __init__(self, module: str, environment: str, cannot: dict[str, dict[str, str]]) -> None:
        self.module, self.environment, self.cannot = f"harness.translation.models.{module}", environment, cannot
        self.all: dict[str, Model] = {}

    def add(
        self, format: str, *kinds: str, name: str = "", refused: str | None = None
    ) -> Callable[[Callable[[Path], None]], Callable[[Path], None]]:
        """Declare the decorated function, which trains the model, under its name."""
        assert format in self.cannot, f"{format} is not among the formats"
        assert set(kinds) <= set(KINDS), kinds

        def declare(train: Callable[[Path], None]) -> Callable[[Path], None]:
            one = name or train.__name__
            assert one not in self.all, one
            self.all[one] = Model(one, format, kinds, self.environment, self.module, train, refused)
            return train

        return declare

    def main(self) -> None:
        """Train the model named on the command line."""
        name, folder = sys.argv[1], Path(sys.argv[2])
        assert not folder.exists()
        (folder / "model").mkdir(parents=True)
        self.all[name].train(folder)


def modules(names: tuple[str, ...] = MODULES) -> list[Models]:
    return [importlib.import_module(f"harness.translation.models.{name}").MODELS for name in names]


def models(names: tuple[str, ...] = MODULES) -> dict[str, Model]:
    """The models of these modules, by name."""
    found: dict[str, Model] = {}
    for module in modules(names):
        assert not found.keys() & module.all.keys(), "two models have one name"
        found |= module.all
    return found


def reasons() -> dict[tuple[str, str], str]:
    """The reasons why a format has no models of a kind, by format and kind."""
    return {
        (format, kind): why
        for module in modules()
        for format, kinds in module.cannot.items()
        for kind, why in kinds.items()
    }


def csv(folder: Path, x: object, y: object) -> None:
    """Test data as FOLDER/test/rows.csv with a column `target`."""
    import numpy as np

    array = np.asarray(x)
    (folder / "test").mkdir()
    header = ",".join([f"x{i}" for i in range(array.shape[1])] + ["target"])
    rows = np.column_stack([array, np.asarray(y)])
    np.savetxt(folder / "test" / "rows.csv", rows, delimiter=",", header=header, comments="", fmt="%.17g")
