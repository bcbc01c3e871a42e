"""Observes a user's training program, and writes the description of its model that the user could have written.

The package runs inside the training's sandbox, in two phases:

1. `watch` runs in the program's own processes. It notes which models were saved, and samples of their inputs.
2. `check` runs afterwards, as the program `__main__`. It compares the samples with the registered data.

The notes contain rows of the dataset, so they never leave the sandbox. polyshare.runner.translation.observed reads the
result.
"""

import atexit
import importlib
import os
import weakref
from functools import partial
from pathlib import Path
from types import ModuleType

from polyshare.toolkit.observer.watch import hooks, session

# For each module of a library, the function in `watch` that is called after its import.
_WATCHERS = {
    "pickle": "saving.watch_dump",
    "joblib": "saving.watch_dump",
    "cloudpickle": "saving.watch_dump",
    "dill": "saving.watch_dump",
    "skops.io": "saving.watch_dump",
    "copy": "saving.watch_copies",
    "pandas": "session.watch_pandas",
    "sklearn.utils.validation": "estimators.watch_predictions",
    "sklearn.base": "estimators.watch_sklearn",
    "xgboost": "estimators.watch_xgboost",
    "lightgbm": "estimators.watch_lightgbm",
    "catboost": "estimators.watch_catboost",
    "keras": "keras_models.watch_models",
    "keras.src.saving.saving_api": "keras_models.watch_saving",
    "keras.src.utils.image_dataset_utils": "keras_models.watch_image_folders",
    "keras.src.utils.text_dataset_utils": "keras_models.watch_text_folders",
    "torch": "torch_files.watch_torch",
    "torch.onnx": "torch_files.watch_onnx",
    "torchvision": "vision.watch_torchvision",
}


def start(folder: str) -> None:
    """Watch this process, and leave its notes in `folder` when it ends. No library is imported early for this."""
    finish = partial(_finish, Path(folder), os.getpid())

    def finish_earlier(_: ModuleType) -> None:
        """Keras can't run after optree's own function for the exit."""
        atexit.unregister(finish)
        atexit.register(finish)

    watchers = {module: partial(_watch, watcher) for module, watcher in _WATCHERS.items()}
    hooks.on_import({**watchers, "optree": finish_earlier})
    weakref.finalize(start, int).detach()  # all finalizers then run after ours; PyTorch's remove its operators
    atexit.register(finish)  # the first to be registered runs last


def _finish(folder: Path, process: int) -> None:
    if os.getpid() == process:  # a framework's threads don't survive a fork
        session.finish(folder)


def _watch(watcher: str, library: ModuleType) -> None:
    module, function = watcher.split(".")
    getattr(importlib.import_module(f"polyshare.toolkit.observer.watch.{module}"), function)(library)
