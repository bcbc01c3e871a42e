"""Notes the torchvision transforms and datasets of a training program, and describes the transforms as image steps.

They run in the worker processes of a DataLoader, so only their construction is seen.
"""

from __future__ import annotations

import copy
import math
from collections import deque
from collections.abc import Iterator, Sequence
from types import ModuleType
from typing import Any

import numpy as np
import torch
from PIL import Image

from polyshare.toolkit.observer import failures
from polyshare.toolkit.observer.notes import ImageDataset, ImageSteps
from polyshare.toolkit.observer.watch import hooks, session

_MAX_KEPT = 8
_FIRST_IMAGES = 16
_MAX_IMAGES, _MAX_BYTES = 1000, 32 * 1024**2  # that are copied from a dataset
_WITHOUT_EFFECT = (
    "ToImage", "PILToTensor", "ToPILImage", "ToPureTensor", "RGB", "Identity", "SanitizeBoundingBoxes",
    "ClampBoundingBoxes", "ConvertBoundingBoxFormat",
)  # fmt: skip
_AUGMENTATIONS = (
    "Rand",
    "ColorJitter",
    "AutoAugment",
    "TrivialAugment",
    "AugMix",
    "Gaussian",
    "Elastic",
    "ScaleJitter",
)

_transforms: deque[Any] = deque(maxlen=_MAX_KEPT)
_datasets: deque[Any] = deque(maxlen=_MAX_KEPT)


def watch_torchvision(torchvision: ModuleType) -> None:
    def watch_transforms(module: ModuleType) -> None:
        hooks.after(module.Compose, "__init__", lambda _, compose, *__, **___: _transforms.append(compose))

    def loading(_: object, loader: Any, /, *__: object, **___: object) -> None:
        whole = _unwrapped(loader.dataset)[0]
        is_new = all(loader.dataset is not known for known in _datasets)
        if is_new and (hasattr(whole, "transform") or hasattr(whole, "classes")):
            _datasets.append(loader.dataset)

    watch_transforms(torchvision.transforms)
    hooks.on_import({"torchvision.transforms.v2": watch_transforms})
    hooks.after(torch.utils.data.DataLoader, "__init__", loading)
    session.at_end.append(_complete)


def _complete() -> None:
    transforms = []
    for dataset in _datasets:
        whole = _unwrapped(dataset)[0]
        transforms.append(getattr(whole, "transform", None))
        with failures.noted("reading a dataset"):
            _note_dataset(*_unwrapped(dataset))
    for transform in (*transforms, *_transforms):
        if transform is not None:
            with failures.noted("describing a transform"):
                session.notes.image_steps.append(_described(transform))


def _unwrapped(dataset: Any) -> tuple[Any, Sequence[int]]:
    """The dataset inside any subsets and concatenations, and the positions of its items there."""
    places: Sequence[int] = range(len(dataset))
    while isinstance(dataset, torch.utils.data.Subset | torch.utils.data.ConcatDataset):
        if isinstance(dataset, torch.utils.data.Subset):
            places = [int(dataset.indices[at]) for at in places]
            dataset = dataset.dataset
        else:
            dataset = dataset.datasets[0]
            places = [at for at in places if at < len(dataset)]
    return dataset, places


def _note_dataset(dataset: Any, places: Sequence[int]) -> None:
    if not getattr(dataset, "target_transform", None) and (codes := getattr(dataset, "class_to_idx", None)):
        names = [str(name) for name in sorted(codes, key=codes.get)]
        are_digits = not hasattr(dataset, "imgs") and names[0] == "0 - zero"  # as MNIST spells them
        session.notes.classes.append(list(range(len(names))) if are_digits else names)
    if hasattr(dataset, "imgs"):
        session.notes.images += [str(dataset.imgs[at][0]) for at in places[:_FIRST_IMAGES]]
    elif type(dataset).__module__.startswith("torchvision."):  # such as MNIST, whose files we can't read
        plain = copy.copy(dataset)
        plain.transform = None
        count = min(_MAX_IMAGES, _MAX_BYTES // np.asarray(plain[places[0]][0]).nbytes + 1)
        images = [np.asarray(plain[at][0]) for at in places[:: math.ceil(len(places) / count)]]
        session.notes.image_datasets.append(ImageDataset(len(places), images))


def _described(transform: Any) -> ImageSteps:
    found = ImageSteps([])
    for part in _parts(transform):
        name = type(part).__name__
        is_known = type(part).__module__.startswith(("torch.", "torchvision.", "timm."))
        is_augmentation = is_known and name.startswith(_AUGMENTATIONS)
        steps = _steps(part) if is_known else None
        found.steps += steps or []
        found.is_random |= is_augmentation
        if steps is None and not is_augmentation:
            found.unsupported.append(name)
    return found


def _parts(transform: Any) -> Iterator[Any]:
    if type(transform).__name__ in ("Compose", "Sequential"):
        for inner in getattr(transform, "transforms", transform):
            yield from _parts(inner)
    else:
        yield transform


def _steps(part: Any) -> list[dict[str, Any]] | None:
    """The steps that do the same as a transform; None if there are none. A random crop becomes a central one."""
    match type(part).__name__:
        case "Resize" if part.max_size is None:
            return [_resize(part.size, part)]
        case "RandomResizedCrop":
            return [_resize(max(part.size), part), {"crop": list(part.size)}]
        case "CenterCrop" | "RandomCrop":
            return [{"crop": list(part.size)}]
        case "Pad" if part.padding_mode == "constant" and part.fill == 0:
            return [{"pad": np.resize(part.padding, 4).tolist()}]
        case "Grayscale":
            return [{"grey": part.num_output_channels}]
        case "ToTensor" | "MaybeToTensor" | "ConvertImageDtype":
            return [{"divide": 255}]
        case "ToDtype":
            return [{"divide": 255 if part.scale else 1}]
        case "Normalize":
            return [_normalize(part)]
        case "ImageClassification":  # of pretrained weights
            return [_resize(part.resize_size, part), {"crop": part.crop_size * 2}, {"divide": 255}, _normalize(part)]
        case name:
            return [] if name in _WITHOUT_EFFECT else None


def _resize(size: Any, part: Any) -> dict[str, Any]:
    method = getattr(part.interpolation, "value", part.interpolation)
    name = Image.Resampling(method).name.lower() if isinstance(method, int) else method.removesuffix("-exact")
    return {"resize": np.ravel(size).tolist(), "filter": name}


def _normalize(part: Any) -> dict[str, Any]:
    return {"mean": np.ravel(part.mean).tolist(), "std": np.ravel(part.std).tolist()}
