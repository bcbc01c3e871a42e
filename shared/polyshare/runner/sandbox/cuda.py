"""The GPUs that are too old for the wheels of `uv:` environments: CUDA 13, and cuDNN since 9.11.

On such a GPU, a program fails with "no kernel image is available" or an error of cuDNN, after a download of several GB.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path

from polyshare.errors import NotFound
from polyshare.runner.sandbox import definitions, environment
from polyshare.runner.sandbox.gpus import GraphicsCard

# The folders of the environments that run these wheels on a GPU. translator-torch has them too, but uses the CPU.
ENVIRONMENTS = frozenset({"trainer-torch", "trainer-tensorflow-gpu", "gate-gpu"})
TRAINING_ADVICE = "train in your own oci: image with cuDNN 9.10 and CUDA 12.6 wheels, or on the CPU with --gpus 0"
INFERENCE_ADVICE = "run models on the CPU with --provider cpu, or in your own ONNX Runtime for CUDA 12"
OLD_GPU_ADVICE = f"{TRAINING_ADVICE}; {INFERENCE_ADVICE}"
TURING = (7, 5)  # the lowest compute capability that these wheels support


def needs_turing(reference: str) -> bool:
    """Whether an environment can't use older GPUs. False if that is unknown: for an image, or another release."""
    if not reference.startswith("uv:"):
        return False
    try:
        pinned = environment.resolve_environment(reference)
    except NotFound:
        return False
    name = pinned.removeprefix("uv:").partition("@")[0]
    return definitions.environment_folder(name).name in ENVIRONMENTS


def is_old_gpu(card: GraphicsCard) -> bool:
    return card.capability is not None and card.capability < TURING


def are_all_old(cards: Sequence[GraphicsCard]) -> bool:
    """Whether there are GPUs, and all are older than Turing."""
    return bool(cards) and all(map(is_old_gpu, cards))


def old_devices(cards: Sequence[GraphicsCard]) -> frozenset[Path]:
    """The device files with only old GPUs. In WSL, all GPUs share one file."""
    old = {card.device for card in cards if is_old_gpu(card)}
    usable = {card.device for card in cards if not is_old_gpu(card)}
    return frozenset(device for device in old - usable if device is not None)


def old_gpu_problem(cards: Iterable[GraphicsCard]) -> str:
    """A sentence that names the old GPUs among these."""
    models = ", ".join(sorted({card.model for card in cards if is_old_gpu(card)}))
    return f"polyshare's CUDA needs a Turing GPU or a newer one (compute capability 7.5), and does not support {models}"
