"""Trains a network with PyTorch: the default trainer of uv:torch. network.py describes data and parameters.

Writes model.safetensors (reproducible byte for byte, unlike torch.save), its source model.py, signature.json and
metrics.json.
"""

from __future__ import annotations

import os
import shutil
from typing import Any

import numpy as np
import torch
from safetensors.torch import load_file, save_file
from torch.nn import functional

from polyshare.toolkit.programs.trainers.common import data, network
from polyshare.toolkit.programs.trainers.torch import mlp

_BATCH = 128  # rows that are answered at once


def fit(plan: network.NetworkPlan, rows: network.NetworkRows) -> tuple[network.Predict, dict[str, Any]]:
    """Train the network and save it with its source."""
    torch.set_num_threads(1)  # the thread count changes the order of sums, and so the weights
    torch.use_deterministic_algorithms(True)
    torch.manual_seed(plan.seed)
    arguments = {
        "features": rows.x.shape[1],
        "hidden": list(plan.hidden_layer_sizes),
        "outputs": rows.outputs,
        "activation": plan.activation,
        "classifies": plan.classifies,
    }
    architecture: Any = mlp.MLP
    if rows.x.ndim == 4:  # images
        architecture = mlp.ConvNet
        arguments["size"] = rows.x.shape[2]
    device = _device()
    model = architecture(**arguments).to(device)
    model.mean.copy_(torch.from_numpy(rows.mean))
    model.deviation.copy_(torch.from_numpy(rows.deviation))
    if not plan.classifies:
        model.offset.fill_(rows.offset)
        model.factor.fill_(rows.factor)
    if rows.base is not None:
        last = f"layers.{len(model.layers) - 1}."
        known = load_file(rows.base.file)
        kept = {name: value for name, value in known.items() if rows.base.same_outputs or not name.startswith(last)}
        model.load_state_dict(kept, strict=False)
    targets = rows.y if plan.classifies else rows.y[:, None]
    x, y, weights = (torch.from_numpy(one).to(device) for one in (rows.x, targets, rows.weights))
    trained, held_out = (torch.from_numpy(np.flatnonzero(one)).to(device) for one in (~rows.held_out, rows.held_out))
    optimiser = torch.optim.Adam(model.parameters(), plan.learning_rate_init)

    def loss_of(batch: torch.Tensor) -> torch.Tensor:
        answers = model.scores(_scaled(x[batch]))
        if plan.classifies:
            return (functional.cross_entropy(answers, y[batch], reduction="none") * weights[batch]).mean()
        return functional.mse_loss(answers, (y[batch] - model.offset) / model.factor)

    def epoch() -> float:
        total = 0.0
        for batch in trained[torch.randperm(len(trained), device=device)].split(plan.batch_size):
            loss = loss_of(batch)
            optimiser.zero_grad()
            loss.backward()
            optimiser.step()
            total += loss.item() * len(batch)
        return total / len(trained)

    def measure() -> float:
        with torch.no_grad():
            return sum(loss_of(batch).item() * len(batch) for batch in held_out.split(_BATCH)) / len(held_out)

    def weights_now() -> dict[str, torch.Tensor]:
        return {name: value.clone() for name, value in model.state_dict().items()}

    model.load_state_dict(network.epochs(plan, epoch, measure if len(held_out) else None, weights_now))
    model.cpu().eval()
    save_file(model.state_dict(), data.ROOT / "model" / "model.safetensors")
    shutil.copy(mlp.__file__, data.ROOT / "model" / "model.py")
    description = {
        "framework": "pytorch",
        "framework_version": torch.__version__,
        "model": "model.safetensors",
        "source": "model.py",
        "class": type(model).__name__,
        "arguments": arguments,
    }
    return lambda x: _answers(model, x), description


def _device() -> str:
    """Raises Refused if the training has a GPU that PyTorch can't use."""
    if not int(os.environ.get("SM_NUM_GPUS", "0")):
        return "cpu"
    try:
        torch.cuda.init()
    except (RuntimeError, AssertionError) as error:  # the latter from a build without CUDA
        advice = "check the machine with polyshare doctor --gpu, or train without --gpus"
        raise data.Refused(f"PyTorch can't use the GPU: {advice}. It says: {error}") from error
    return "cuda"


def _answers(model: mlp.MLP, x: np.ndarray) -> np.ndarray:
    with torch.no_grad():
        return torch.cat([model(_scaled(batch)) for batch in torch.from_numpy(x).split(_BATCH)]).numpy()


def _scaled(x: torch.Tensor) -> torch.Tensor:
    return x / 255 if x.ndim == 4 else x


def main() -> None:
    data.main(lambda: network.train(fit, images=True))
