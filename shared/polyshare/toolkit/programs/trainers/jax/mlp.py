"""A network of dense layers in JAX. The trainer of uv:jax saves this file as the model's model.py."""

from __future__ import annotations

from typing import Any

import jax
import jax.numpy as jnp

ACTIVATIONS = {"relu": jax.nn.relu, "tanh": jnp.tanh, "logistic": jax.nn.sigmoid, "identity": lambda x: x}


def apply(parameters: dict[str, Any], x: Any) -> Any:
    """Probabilities [rows, classes] of a classifier, numbers [rows, 1] of a regressor."""
    answers = scores(parameters, x)
    if "factor" in parameters:
        return answers * parameters["factor"] + parameters["offset"]
    return jax.nn.softmax(answers, axis=1)


def scores(parameters: dict[str, Any], x: Any) -> Any:
    """Logits of the classes, or numbers in units of the target's deviation."""
    x = (x - parameters["mean"]) / parameters["deviation"]
    activation = list(ACTIVATIONS.values())[int(parameters["activation"])]
    layers = [parameters["layers"][str(number)] for number in range(len(parameters["layers"]))]
    for layer in layers[:-1]:
        x = activation(x @ layer["kernel"] + layer["bias"])
    return x @ layers[-1]["kernel"] + layers[-1]["bias"]
