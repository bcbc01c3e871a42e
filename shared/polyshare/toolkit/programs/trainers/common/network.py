"""The common part of trainers of neural networks: parameters, data and metrics of a network of dense layers.

It takes the same data as uv:sklearn, and the parameters of scikit-learn's MLPClassifier by the same names. Training
stops when the loss on the validation rows has not improved for `n_iter_no_change` epochs; the model has the weights of
the best epoch.

If the job's input `base` has a network, the training starts from its layers and weights. If the classes differ, the
last layer is replaced.

A trainer's train.py ends in `data.main(lambda: network.train(fit))`.
"""

from __future__ import annotations

import json
import math
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, TypeVar

import numpy as np

from polyshare.toolkit.data.training.dataset import Dataset
from polyshare.toolkit.data.training.rows import Encoded
from polyshare.toolkit.programs.trainers.common import data, validation
from polyshare.toolkit.programs.trainers.common.data import Refused

ESTIMATORS = ("mlp", "mlp_regressor")
ACTIVATIONS = ("relu", "tanh", "logistic", "identity")
DEFAULTS: dict[str, Any] = {
    "hidden_layer_sizes": [100],
    "activation": "relu",
    "max_iter": 100,  # passes over the rows
    "batch_size": 32,
    "learning_rate_init": 0.001,  # of Adam
    "early_stopping": True,
    "n_iter_no_change": 10,
    "class_weight": "balanced",
}
# The deviation of a column of one value. Its weights are never trained, so its later values would only add noise.
_IGNORED = 1e18


@dataclass(frozen=True)
class NetworkPlan:
    """The checked parameters. `epochs` adds the validation loss of each epoch to `losses`."""

    classifies: bool
    seed: int
    scale: bool
    hidden_layer_sizes: tuple[int, ...]
    activation: str
    max_iter: int
    batch_size: int
    learning_rate_init: float
    patience: int  # epochs without a better one; 0: train all
    class_weight: str | None
    losses: list[float] = field(default_factory=list)


@dataclass(frozen=True)
class Base:
    """A network to start from, which has the same hidden layers."""

    file: Path
    same_outputs: bool  # else its last layer is not used


@dataclass(frozen=True)
class NetworkRows:
    """Training rows in float32, or images from 0 to 255. `y` has each label's position in `classes`, or numbers.

    The network standardises its inputs by `mean` and `deviation`, and a regressor's answers by `offset` and `factor`.
    `held_out` rows measure each epoch instead of training the network.
    """

    x: np.ndarray
    y: np.ndarray
    classes: list[Any] | None
    mean: np.ndarray
    deviation: np.ndarray
    offset: float
    factor: float
    weights: np.ndarray  # of the rows
    held_out: np.ndarray
    base: Base | None

    @property
    def outputs(self) -> int:
        return 1 if self.classes is None else len(self.classes)


T = TypeVar("T")
Predict = Callable[[np.ndarray], np.ndarray]  # rows → a column per class with its probability, or one of numbers


def train(fit: Callable[[NetworkPlan, NetworkRows], tuple[Predict, dict[str, Any]]], *, images: bool = False) -> None:
    """Train on the job's data. `fit` saves the network, and returns it and its part of signature.json."""
    base = data.base()
    if base and "network" not in base:
        raise Refused("the model in the channel base is not a network of this trainer: continue it with --source")
    shape = base["inputs"][0]["shape"] if base else []
    dataset = data.dataset(images=images, **({"image_size": str(shape[3])} if len(shape) == 4 else {}))
    plan = _plan({**data.parameters(), **base.get("network", {})}, dataset)
    encoded = data.encode(dataset, classifies=plan.classifies, fill=True)
    data.check_magnitude("a network", encoded, data.LARGEST_FLOAT32)
    print(f"training on {len(encoded.train.y)} rows of {encoded.train.x[0].size} features")

    def fit_once(attempt: validation.FitRequest) -> validation.Fitted:
        own_plan = replace(plan, max_iter=attempt.rounds or plan.max_iter, losses=[])
        rows = _rows(attempt, encoded, plan, base)
        outputs, description = fit(own_plan, rows)
        classes, dtype = rows.classes, rows.x.dtype

        def answer(x: np.ndarray) -> np.ndarray:
            return outputs(x.astype(dtype, copy=False))

        def predict(x: np.ndarray) -> np.ndarray:
            answers = answer(x)
            return np.array(classes)[answers.argmax(1)] if plan.classifies else answers[:, 0]

        best_epoch = int(np.argmin(own_plan.losses or [0])) + 1
        return validation.Fitted({**description, "classes": classes}, predict, best_epoch, answer, np.array(classes))

    final, metrics = validation.train(fit_once, encoded, stops_early=plan.patience > 0)
    network = {"hidden_layer_sizes": list(plan.hidden_layer_sizes), "activation": plan.activation}
    data.save({**final.model, "network": network}, metrics, encoded, "float32")


def epochs(
    plan: NetworkPlan, run: Callable[[], float], measure: Callable[[], float] | None, weights: Callable[[], T]
) -> T:
    """Train for as many epochs as needed, and return the weights after the best one.

    `run` trains for one epoch and returns the loss, `measure` the loss on the rows held out, if there are any.
    """
    best, since, kept = math.inf, 0, weights()
    for epoch in range(1, plan.max_iter + 1):
        loss = run()
        found = loss if measure is None else measure()
        report = {"epoch": epoch, "loss": loss}
        if measure is not None:
            report["validation_loss"] = found
            plan.losses.append(math.inf if math.isnan(found) else found)
        print(json.dumps(report))
        if measure is None or not plan.patience or found < best:
            best, since, kept = found, 0, weights()
        else:
            since += 1
        if plan.patience and since >= plan.patience:
            break
    return kept


def _plan(parameters: dict[str, Any], dataset: Dataset) -> NetworkPlan:
    known = {"estimator": ESTIMATORS[0], "seed": 0, "scale": True, **DEFAULTS}
    for unknown in sorted(set(parameters) - set(known)):
        raise Refused(f"there is no parameter {unknown!r}; there are target, {', '.join(known)}")
    chosen = {**known, **parameters}
    sizes = chosen["hidden_layer_sizes"]
    sizes = [sizes] if type(sizes) is int else sizes
    rules = {
        "estimator": (chosen["estimator"] in ESTIMATORS, f"one of {', '.join(ESTIMATORS)}"),
        "seed": (_whole(chosen["seed"], 0, 2**32 - 1), f"an integer from 0 to {2**32 - 1}"),
        "scale": (type(chosen["scale"]) is bool, "true or false"),
        "hidden_layer_sizes": (
            isinstance(sizes, list) and len(sizes) <= 20 and all(_whole(size, 1, 100_000) for size in sizes),
            "a list of up to 20 sizes from 1 to 100000",
        ),
        "activation": (chosen["activation"] in ACTIVATIONS, f"one of {', '.join(ACTIVATIONS)}"),
        "max_iter": (_whole(chosen["max_iter"], 1, 100_000), "an integer from 1 to 100000"),
        "batch_size": (_whole(chosen["batch_size"], 1, 1_000_000), "an integer from 1 to 1000000"),
        "learning_rate_init": (
            type(chosen["learning_rate_init"]) in (int, float) and 0 < chosen["learning_rate_init"] <= 10,
            "a number above 0, at most 10",
        ),
        "early_stopping": (type(chosen["early_stopping"]) is bool, "true or false"),
        "n_iter_no_change": (_whole(chosen["n_iter_no_change"], 1, 100_000), "an integer from 1 to 100000"),
    }
    for name, (holds, rule) in rules.items():
        if not holds:
            raise Refused(f"{name} is {rule}, not {chosen[name]!r}")
    classifies = dataset.has_classes and chosen["estimator"] == "mlp"
    dataset.check_model(chosen["estimator"], classifies=classifies)
    return NetworkPlan(
        classifies=classifies,
        seed=chosen["seed"],
        scale=chosen["scale"],
        hidden_layer_sizes=tuple(sizes),
        activation=chosen["activation"],
        max_iter=chosen["max_iter"],
        batch_size=chosen["batch_size"],
        learning_rate_init=float(chosen["learning_rate_init"]),
        patience=chosen["n_iter_no_change"] if chosen["early_stopping"] else 0,
        class_weight=chosen["class_weight"],
    )


def _rows(attempt: validation.FitRequest, encoded: Encoded, plan: NetworkPlan, base: dict[str, Any]) -> NetworkRows:
    x, labels = attempt.trained.x, attempt.trained.y
    if attempt.held_out:
        x, labels = np.concatenate([x, attempt.held_out.x]), np.concatenate([labels, attempt.held_out.y])
    held_out = np.arange(len(labels)) >= len(attempt.trained.y)
    width = x.shape[1]
    mean, deviation = np.full(width, 0.5, np.float32), np.full(width, 0.25, np.float32)  # of the channels of images
    if x.ndim == 2:
        x = x.astype(np.float32, order="C")
        if not np.all(np.isfinite(x)):
            raise Refused("a network takes no missing values and no infinities: fill them in, or choose trees")
        mean, deviation = x.mean(0, dtype=np.float64).astype(np.float32), x.std(0, dtype=np.float64).astype(np.float32)
        deviation[np.ptp(x, axis=0) == 0] = _IGNORED
        # The TF-IDF weights of words from text columns share one scale already, so they are not standardised.
        mean[encoded.word_places], deviation[encoded.word_places] = 0, 1
    elif x.dtype != np.uint8:  # 16 bits, of which a thermal camera uses only a narrow part
        mean[:], deviation[:] = x.mean(dtype=np.float64) / 255, x.std(dtype=np.float64) / 255 or 1
    if not plan.scale:
        mean[:], deviation[:] = 0, 1
    classes = np.unique(labels).tolist() if plan.classifies else None
    offset = factor = 0.0
    if classes is None:
        offset, factor = float(np.mean(labels)), float(np.std(labels)) or 1.0
    y = labels.astype(np.float32) if classes is None else np.searchsorted(classes, labels)
    weights = data.class_weights(labels, plan.class_weight if plan.classifies else None).astype(np.float32)
    start = _start(base, classes, list(x.shape[1:])) if base else None
    return NetworkRows(x, y, classes, mean, deviation, offset, factor, weights, held_out, start)


def _start(base: dict[str, Any], classes: list[Any] | None, shape: list[int]) -> Base:
    """The network in the job's input `base`. Raises Refused if it is for other data."""
    takes = base["inputs"][0]["shape"][1:]
    if takes != shape:
        raise Refused(f"the network in the channel base takes rows of {takes}, not {shape}")
    if (base["classes"] is None) != (classes is None):
        raise Refused("the network in the channel base answers with classes and not numbers, or the other way round")
    return Base(data.BASE / base["model"], base["classes"] == classes)


def _whole(value: Any, low: int, high: int) -> bool:
    return type(value) is int and low <= value <= high
