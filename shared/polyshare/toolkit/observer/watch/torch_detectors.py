"""Helps the observer with torchvision's detectors, which take a list of images of any size, and answer with dicts."""

from __future__ import annotations

from typing import Any

import torch

TEMPLATE: Any = [...], {}  # a batch of images serves as their list
_LIBRARY = "torchvision.models.detection."
_CLASSES = ("GeneralizedRCNN", "SSD", "RetinaNet", "FCOS")
_ANSWERS = ("boxes", "labels", "scores")


def inside(module: torch.nn.Module) -> torch.nn.Module | None:
    """The detector that a module is, or that it wraps."""
    for part in module.modules():
        if any(kind.__module__.startswith(_LIBRARY) and kind.__name__ in _CLASSES for kind in type(part).__mro__):
            return part
    return None


def anchors_of(module: torch.nn.Module) -> list[torch.Tensor]:
    """The shapes of a generator's anchors. It computes them from its settings, and no state dict has them."""
    if not type(module).__module__.startswith(_LIBRARY):
        return []
    return [*getattr(module, "cell_anchors", ()), *getattr(module, "_wh_pairs", ())]


def images_in(args: tuple[Any, ...], kwargs: dict[str, Any]) -> list[torch.Tensor]:
    """The images of a call, each as a batch of one."""
    images = args[0] if args else kwargs.get("images", ())
    return [image.detach()[None] for image in images if isinstance(image, torch.Tensor) and image.ndim == 3]


def inputs(shape: tuple[int, ...]) -> list[dict[str, Any]]:
    """A detector's `inputs` for signature.json, with the image size at which it is traced."""
    _, channels, height, width = shape
    sizes = {"height": [height], "width": [width]}
    return [{"name": "image", "dtype": "float32", "shape": [1, channels, "height", "width"], "sizes": sizes}]


def answer(module: torch.nn.Module, image: torch.Tensor) -> list[torch.Tensor] | None:
    """The boxes, the labels and the scores, as a batch of one; None if a wrapper changes its detector's answers."""
    detector = inside(module)
    assert detector is not None
    own: dict[str, torch.Tensor] = {}
    with detector.register_forward_hook(lambda _, __, answers: own.update(answers[0])):
        found = module(image)
    has_form = isinstance(found, list) and isinstance(found[0], dict) and bool(own)
    if has_form and all(found[0].get(name) is own[name] for name in _ANSWERS):
        return [own[name][None] for name in _ANSWERS]
    return None
