"""Notes how a training program fits, calls and saves Keras models, and calls the saved ones when it has ended.

Keras's callbacks don't get the data, so `fit` is wrapped.
"""

from __future__ import annotations

import itertools
import sys
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from types import ModuleType
from typing import Any

import numpy as np

from polyshare.toolkit.observer import failures
from polyshare.toolkit.observer.notes import ImageSteps, InputSamples, LiveAnswers, SavedModel, SaveLocation
from polyshare.toolkit.observer.sample import MAX_ASKED_MODELS, Sample, few_rows, step_for
from polyshare.toolkit.observer.watch import hooks, rounding, saving, session
from polyshare.toolkit.precision import HALF_TYPES, arrays

_MAX_ROWS, _MAX_BATCHES = 512, 64  # that are read from a dataset
_FIRST_IMAGES = 16

_scope = hooks.Scope()


@dataclass
class _Use:
    """The data of a model. Reading a dataset would change its order, so that waits until the program has ended."""

    received: InputSamples = field(default_factory=InputSamples)
    datasets: dict[str, Any] = field(default_factory=dict)  # by the field of `received` that they will fill


_uses = saving.ByIdentity[_Use]()
_models = saving.SavedModels()
_datasets = saving.ByIdentity[dict[str, Any]]()  # the unread datasets of a saved model, by its `received`
_asked: dict[Path, tuple[SavedModel, Any, list[float]]] = {}  # with the network in memory, and its `_marks`


def watch_models(keras: ModuleType) -> None:
    def saved(part: Any, place_of: Callable[[], SaveLocation]) -> None:
        if isinstance(part, keras.Model):
            _saved(part, place_of())

    hooks.method(keras.Model, "fit", _fitting, _scope)
    for name in ("evaluate", "predict", "train_on_batch"):
        hooks.method(keras.Model, name, _using, _scope)
    hooks.after(keras.Model, "export", saving.saved)
    saving.listeners.append(saved)
    saving.inherited_by_copies.append(_uses)
    session.at_end.append(_complete)


def watch_saving(module: ModuleType) -> None:
    hooks.after(module, "save_model", saving.saved)


def watch_image_folders(module: ModuleType) -> None:
    hooks.after(module, "image_dataset_from_directory", _image_folder)


def watch_text_folders(module: ModuleType) -> None:
    hooks.after(module, "text_dataset_from_directory", _folder)


def _folder(result: Any, /, *_: object, **__: object) -> list[Any]:
    datasets = list(result) if isinstance(result, list | tuple) else [result]
    session.notes.classes += [list(one.class_names) for one in datasets if one.class_names]
    return datasets


def _image_folder(result: Any, /, *_: object, image_size: Any = (256, 256), **options: object) -> None:
    for dataset in _folder(result):
        session.notes.images += map(str, dataset.file_paths[:_FIRST_IMAGES])
    if not (options.get("crop_to_aspect_ratio") or options.get("pad_to_aspect_ratio")):
        _note_resizing(image_size, "linear")


def _note_resizing(size: Any, method: str) -> None:
    sides = [size, size] if isinstance(size, int) else list(size)
    resize = {"resize": sides, "filter": method}
    session.notes.image_steps += [ImageSteps([resize]), ImageSteps([resize, {"divide": 255}])]


def _use_of(model: object) -> _Use:
    use = _uses[model] = _uses.get(model) or _Use()
    return use


def _fitting(model: object, x: Any, y: Any = None, *_: object, validation_data: Any = None, **__: object) -> None:
    use = _uses[model] = _Use(InputSamples(origin=_use_of(model).received.origin))
    _keep(use, "training", x, y)
    if validation_data is not None:
        _using(model, validation_data[0] if isinstance(validation_data, list | tuple) else validation_data)


def _using(model: object, x: Any, *_: object, **__: object) -> None:
    use = _use_of(model)
    if not use.received.evaluation and "evaluation" not in use.datasets:
        _keep(use, "evaluation", x)


def _keep(use: _Use, purpose: str, x: Any, y: Any = None) -> None:
    if hasattr(x, "element_spec") or hasattr(x, "on_epoch_end"):
        use.datasets[purpose] = x
        return
    step = max(step_for(array) for _, array in _inputs(x))
    setattr(use.received, purpose, _samples(x, step))
    if hasattr(y, "shape"):
        use.received.target = Sample.of(y, step)


def _inputs(x: Any) -> list[tuple[str, Any]]:
    """The name, if any, and the rows of each input. Keras sorts the inputs of a dict."""
    if isinstance(x, dict):
        return [(name, x[name]) for name in sorted(x)]
    return [("", array) for array in (x if isinstance(x, list | tuple) else [x])]


def _samples(x: Any, step: int) -> list[Sample]:
    samples = []
    for name, array in _inputs(x):
        sample = Sample.of(array, step)
        sample.key = name
        if name and sample.width == 1:
            sample.names = [name]
        samples.append(sample)
    return samples


def _saved(network: Any, place: SaveLocation) -> None:
    use = _use_of(network)
    model = SavedModel(place, time.monotonic_ns(), use.received, is_network=True)
    with suppress(AttributeError, ValueError):  # a subclass doesn't know its outputs
        ((_, model.class_count),) = [output.shape for output in network.outputs]
    _datasets[use.received] = use.datasets
    _models.add(model)
    _asked[place.path] = model, network, _marks(network)
    if len(_asked) > MAX_ASKED_MODELS:
        del _asked[min(_asked, key=lambda path: (_asked[path][0].is_named_best, _asked[path][0].order))]


def _marks(network: Any) -> list[float]:
    """The sums of the last two weight tensors, which tell the weights of different epochs apart."""
    return [float(np.sum(one.numpy(), dtype=np.float64)) for one in network.trainable_weights[-2:]]


def _complete() -> None:
    for model in _models.values():
        while datasets := _datasets.get(model.received):
            purpose, dataset = datasets.popitem()
            with failures.noted("reading a dataset"):
                inputs, target = _read(dataset)
                setattr(model.received, purpose, inputs)
                if purpose == "training":
                    model.received.target = target
                _note_generator(dataset)
        session.notes.models.append(model)
    if "tensorflow" in sys.modules:  # a GPU would round the answers
        sys.modules["tensorflow"].config.experimental.enable_tensor_float_32_execution(False)
    for model, network, marks in _asked.values():
        with session.asking_live_model():
            if _marks(network) != marks:
                network.load_weights(model.place.path)
            for samples in filter(None, (model.received.evaluation, model.received.training)):
                model.answered.append(_ask(network, samples, is_of_training=samples is model.received.training))


def _ask(network: Any, samples: list[Sample], *, is_of_training: bool) -> LiveAnswers:
    from polyshare.toolkit.precision import keras_policies  # late: the program has imported Keras by now

    inputs = few_rows(samples, network.count_params())
    rows = [sample.as_array() for sample in inputs]
    with keras_policies.in_float32() as replaced:
        wide = _predict(network, samples, rows)
    if not replaced:
        return LiveAnswers(inputs, wide, "predict", is_of_training)
    half_type = min(replaced)
    with keras_policies.in_float32():  # a layer such as Normalization has rounded its constants, as it does its inputs
        of_moved = _predict(network, samples, [arrays.moved(one, half_type) for one in rows])
    own = LiveAnswers(inputs, _predict(network, samples, rows), "predict", is_of_training)
    return rounding.measured(own, half_type, [wide, of_moved])


def _predict(network: Any, samples: list[Sample], rows: list[np.ndarray]) -> list[np.ndarray]:
    import keras

    x: Any = list(map(keras.ops.convert_to_tensor, rows))
    if all(sample.key for sample in samples):
        x = {sample.key: tensor for sample, tensor in zip(samples, x, strict=True)}
    elif len(x) == 1:
        (x,) = x
    outputs = map(keras.ops.convert_to_numpy, keras.tree.flatten(network.predict_step((x,))))
    return [one.astype(np.float32) if one.dtype.name in HALF_TYPES else one for one in outputs]


def _read(dataset: Any) -> tuple[list[Sample], Sample | None]:
    """The first rows of a tf.data.Dataset or a PyDataset, and their targets."""
    source: Iterable[Any]
    if hasattr(dataset, "element_spec"):
        source = dataset.as_numpy_iterator()
    else:
        source = (dataset[at] for at in range(len(dataset)))
    batches: list[list[Sample]] = []
    targets = []
    for batch in itertools.islice(source, _MAX_BATCHES):
        batches.append(_samples(batch[0] if isinstance(batch, tuple) else batch, 1))
        if isinstance(batch, tuple) and len(batch) > 1 and hasattr(batch[1], "shape"):
            targets.append(Sample.of(batch[1], 1))
        if sum(len(samples[0]) for samples in batches) >= _MAX_ROWS:
            break
    inputs = [Sample.joined(samples) for samples in zip(*batches, strict=True)]
    target = Sample.joined(targets) if targets else None
    return inputs, target if target and len(target) == len(inputs[0]) else None


def _note_generator(dataset: Any) -> None:
    """Note the files, the resizing and the classes of a dataset that is an iterator of ImageDataGenerator."""
    if hasattr(dataset, "filepaths"):
        session.notes.images += [str(dataset.filepaths[at]) for at in dataset.index_array[:_FIRST_IMAGES]]
        _note_resizing(dataset.target_size, dataset.interpolation)
        session.notes.classes.append(sorted(dataset.class_indices, key=dataset.class_indices.get))
