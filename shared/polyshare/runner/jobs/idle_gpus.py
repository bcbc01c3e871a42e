"""The warning for a training that reserves GPUs which it can't use. It is no refusal, because the training works."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from polyshare.core.domain.job_request import TrainingRequest

# By environment: the library that lacks CUDA there, and the alternative.
_WITHOUT_CUDA = {
    "sklearn": ("scikit-learn", "use --image uv:boosting-gpu"),
    "boosting": ("XGBoost", "use --image uv:boosting-gpu"),
    "tensorflow": ("TensorFlow", "use --image uv:tensorflow-gpu"),
    "jax": ("JAX", "use your own oci: image"),
}
_CUDA_PACKAGES = ("nvidia-", "cupy", "jax-cuda", "torch", "xgboost", "catboost")  # the beginnings of their names


def idle_gpu_warnings(training: TrainingRequest, own_packages: Collection[str]) -> list[str]:
    """One warning or none. `own_packages` are the names of the wheels that the training adds to its environment."""
    image = training["environment"].partition("@")[0]
    if not training["limits"].get("gpus") or not image.startswith("uv:"):
        return []
    name = image.removeprefix("uv:").removeprefix("trainer-")
    if training.get("program") is not None:
        may_bring_cuda = any(package.startswith(_CUDA_PACKAGES) for package in own_packages)
        return [] if may_bring_cuda else _of_environment(name)
    if name in ("boosting", "boosting-gpu"):
        return _of_boosting_trainer(name, training["parameters"])
    return _of_environment(name)


def _of_environment(name: str) -> list[str]:
    if name not in _WITHOUT_CUDA:
        return []
    library, alternative = _WITHOUT_CUDA[name]
    return [_warning(f"{library} in uv:{name}", alternative)]


def _of_boosting_trainer(name: str, parameters: Mapping[str, object]) -> list[str]:
    estimator = str(parameters.get("estimator", "xgboost"))
    if estimator.startswith("xgboost"):
        return _of_environment(name)
    if estimator.startswith("catboost") and parameters.get("task_type") == "GPU":  # its only wheel has CUDA
        return []
    return [_warning(f"the estimator {estimator[:50]!r}", "train xgboost in uv:boosting-gpu")]


def _warning(subject: str, alternative: str) -> str:
    return f"the training reserves a GPU, but {subject} runs on the CPU: {alternative}, or train with --gpus 0"
