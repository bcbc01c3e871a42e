"""JAX and Flax models as their users make them, on real data."""

from __future__ import annotations

import importlib.util
import json
from pathlib import Path
from typing import Any

from harness.translation.declared import Models
from harness.translation.fresh import save
from harness.translation.models import real_arrays

MODELS = Models("real_jax", "uv:translator-jax", {"real": {}})
add = MODELS.add

SCALED = """
import jax
import jax.numpy as jnp

def apply(params, measures):
    x = (measures - params["mean"]) / params["deviation"]
    for layer in ("first", "second"):
        x = jax.nn.relu(x @ params[layer]["kernel"] + params[layer]["bias"])
    return jax.nn.softmax(x @ params["last"]["kernel"])
"""
FLAX = """
import jax.numpy as jnp
from flax import linen as nn

class Block(nn.Module):
    width: int

    @nn.compact
    def __call__(self, x):
        inner = nn.relu(nn.GroupNorm(num_groups=4)(nn.Conv(self.width, (3, 3), use_bias=False)(x)))
        return nn.relu(x + nn.Conv(self.width, (3, 3))(inner))

class Net(nn.Module):
    @nn.compact
    def __call__(self, x):
        x = nn.Conv(8, (3, 3), strides=(2, 2))(x)
        return nn.Dense(10)(Block(8)(x).mean(axis=(1, 2)))

def apply(params, image):
    return Net().apply({"params": params}, image / 16)
"""
BRANCH = """
import jax
import jax.numpy as jnp

def apply(params, measures):
    if measures.max() > 100:
        measures = measures / 1000
    return measures @ params["kernel"]
"""


def _fitted(folder: Path, source: str, parameters: Any, inputs: Any, labels: Any, shape: list[Any]) -> Any:
    """Save the source, train the parameters by gradient descent, save them; returns the user's function."""
    import jax
    import numpy as np
    import optax

    (folder / "model" / "model.py").write_text(source)
    spec = importlib.util.spec_from_file_location("model", folder / "model" / "model.py")
    assert spec is not None
    assert spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    optimiser = optax.adam(0.01)
    state = optimiser.init(parameters)

    def loss(parameters: Any, inputs: Any, labels: Any) -> Any:
        scores = (
            jax.numpy.log(module.apply(parameters, inputs) + 1e-6)
            if source == SCALED
            else module.apply(parameters, inputs)
        )
        return optax.softmax_cross_entropy_with_integer_labels(scores, labels).mean()

    step = jax.jit(jax.value_and_grad(loss))
    for start in range(0, 60 * 64, 64):
        rows = np.arange(start, start + 64) % len(labels)
        _, gradient = step(parameters, inputs[rows], labels[rows])
        changes, state = optimiser.update(gradient, state)
        parameters = optax.apply_updates(parameters, changes)
    flat = {
        "/".join(key.key for key in path): np.asarray(one)
        for path, one in jax.tree_util.tree_leaves_with_path(parameters)
    }
    np.savez(folder / "model" / "weights.npz", **flat)
    stated = {"framework": "jax", "model": "model.py", "inputs": [{"name": "x", "dtype": "float32", "shape": shape}]}
    (folder / "model" / "signature.json").write_text(json.dumps(stated))
    return lambda rows: np.asarray(module.apply(parameters, rows))


def _dense(random: Any, rows: int, columns: int) -> Any:
    import numpy as np

    return {
        "kernel": random.normal(0, rows**-0.5, (rows, columns)).astype("float32"),
        "bias": np.zeros(columns, "float32"),
    }


@add("real")
def jax_scaled_cancer(folder: Path) -> None:
    import numpy as np

    x, fresh, y, _ = real_arrays.split(*real_arrays.table("cancer"))
    random = np.random.default_rng(0)
    parameters = {"first": _dense(random, 30, 32), "second": _dense(random, 32, 16), "last": _dense(random, 16, 2)}
    parameters |= {"mean": x.mean(0), "deviation": x.std(0)}
    save(folder, fresh, _fitted(folder, SCALED, parameters, x, y, [None, 30])(fresh))


@add("real")
def flax_residual_digits(folder: Path) -> None:
    import jax

    images, labels = real_arrays.digits()
    x, fresh, y, _ = real_arrays.split(images[..., None], labels)
    namespace: dict[str, Any] = {}
    exec(FLAX, namespace)
    parameters = namespace["Net"]().init(jax.random.key(0), x[:1])["params"]
    save(folder, fresh, _fitted(folder, FLAX, parameters, x, y, [None, 8, 8, 1])(fresh))


def _linear(folder: Path, source: str) -> None:
    """A model of one matrix, without training."""
    import numpy as np

    (folder / "model" / "model.py").write_text(source)
    np.savez(folder / "model" / "weights.npz", kernel=np.random.default_rng(0).normal(size=(30, 2)).astype("float32"))
    stated = {
        "framework": "jax",
        "model": "model.py",
        "inputs": [{"name": "x", "dtype": "float32", "shape": [None, 30]}],
    }
    (folder / "model" / "signature.json").write_text(json.dumps(stated))


@add("real", refused="jnp.where, jax.lax.cond")
def jax_branch_in_python(folder: Path) -> None:
    _linear(folder, BRANCH)


@add("real", refused="fixed size in signature.json")
def jax_branch_on_rows(folder: Path) -> None:
    _linear(folder, BRANCH.replace("measures.max() > 100", "len(measures) > 512"))


if __name__ == "__main__":
    MODELS.main()
