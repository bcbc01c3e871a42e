"""The trainer of uv:tensorflow, on the training's GPU: the default trainer of uv:tensorflow-gpu.

TensorFlow itself takes the first GPU, and falls back to the CPU if it can't use one. This trainer fails instead.
"""

from __future__ import annotations

import os

from polyshare.toolkit.programs.trainers.common import data, network
from polyshare.toolkit.programs.trainers.tensorflow.train import fit


def train() -> None:
    if int(os.environ.get("SM_NUM_GPUS", "0")):
        _check_gpu()
        print("TensorFlow uses the GPU")
    network.train(fit)


def _check_gpu() -> None:
    """Raises Refused if TensorFlow sees no GPU."""
    import tensorflow as tf  # late: the module of `fit` must first set TensorFlow's variables

    if not tf.test.is_built_with_cuda():
        raise data.Refused("TensorFlow has no CUDA on this processor: train with --gpus 0, or in your own oci: image")
    if not tf.config.list_physical_devices("GPU"):
        raise data.Refused("TensorFlow finds no GPU: check NVIDIA's driver with nvidia-smi, or train with --gpus 0")


def main() -> None:
    data.main(train)
