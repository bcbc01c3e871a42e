"""Trains a network with JAX: the default trainer of uv:jax. network.py describes data and parameters.

Writes model.py, parameters.npz, signature.json and metrics.json; the same inputs give the same bytes.
"""

from __future__ import annotations

import itertools
import shutil
from typing import Any

import jax
import jax.numpy as jnp
import numpy as np
import optax

from polyshare.toolkit.programs.trainers.common import data, network
from polyshare.toolkit.programs.trainers.jax import mlp


def fit(plan: network.NetworkPlan, rows: network.NetworkRows) -> tuple[network.Predict, dict[str, Any]]:
    """Train the network and save it with its source."""
    random = np.random.default_rng(plan.seed)
    fixed: dict[str, Any] = {"mean": jnp.asarray(rows.mean), "deviation": jnp.asarray(rows.deviation)}
    fixed["activation"] = np.array(list(mlp.ACTIVATIONS).index(plan.activation), np.int32)
    y = rows.y
    if not plan.classifies:
        fixed |= {"factor": jnp.float32(rows.factor), "offset": jnp.float32(rows.offset)}
        y = (rows.y[:, None] - rows.offset) / rows.factor
    if rows.base is not None:
        raise data.Refused("uv:jax can't continue the training of a model: use uv:torch or uv:tensorflow, or --source")
    x, y, weights = jnp.asarray(rows.x), jnp.asarray(y), jnp.asarray(rows.weights)
    trained, held_out = np.flatnonzero(~rows.held_out), np.flatnonzero(rows.held_out)
    layers = _layers([rows.x.shape[1], *plan.hidden_layer_sizes, rows.outputs], random)
    optimiser = optax.adam(plan.learning_rate_init)
    state = optimiser.init(layers)

    @jax.jit
    def loss_of(layers: Any, batch: Any) -> Any:
        answers = mlp.scores({**fixed, "layers": layers}, x[batch])
        if plan.classifies:
            return (optax.softmax_cross_entropy_with_integer_labels(answers, y[batch]) * weights[batch]).mean()
        return jnp.mean((answers - y[batch]) ** 2)

    @jax.jit
    def step(layers: Any, state: Any, batch: Any) -> tuple[Any, Any, Any]:
        loss, slopes = jax.value_and_grad(loss_of)(layers, batch)
        updates, state = optimiser.update(slopes, state)
        return optax.apply_updates(layers, updates), state, loss

    def epoch() -> float:
        nonlocal layers, state
        total, order = 0.0, random.permutation(trained)
        for start in range(0, len(order), plan.batch_size):
            batch = order[start : start + plan.batch_size]
            layers, state, loss = step(layers, state, batch)
            total += float(loss) * len(batch)
        return total / len(order)

    measure = (lambda: float(loss_of(layers, held_out))) if len(held_out) else None
    layers = network.epochs(plan, epoch, measure, lambda: layers)
    parameters = {**fixed, "layers": layers}
    named = {f"layers/{number}/{name}": value for number, layer in layers.items() for name, value in layer.items()}
    np.savez(data.ROOT / "model" / "parameters.npz", **fixed, **named)
    shutil.copyfile(mlp.__file__, data.ROOT / "model" / "model.py")
    description = {
        "framework": "jax",
        "framework_version": jax.__version__,
        "model": "model.py",
        "parameters": "parameters.npz",
        "outputs": [
            {"name": "probabilities", "role": "scores"} if plan.classifies else {"name": "prediction", "role": "values"}
        ],
    }
    return lambda x: np.asarray(mlp.apply(parameters, jnp.asarray(x))), description


def _layers(sizes: list[int], random: np.random.Generator) -> dict[str, dict[str, Any]]:
    """Random kernels (He et al. 2015) and zero biases."""
    return {
        str(number): {
            "kernel": jnp.asarray(random.normal(size=(inputs, outputs)) * np.sqrt(2 / inputs), jnp.float32),
            "bias": jnp.zeros(outputs),
        }
        for number, (inputs, outputs) in enumerate(itertools.pairwise(sizes))
    }


def main() -> None:
    data.main(lambda: network.train(fit))
