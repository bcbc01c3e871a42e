"""Lets a detector of torchvision take one image, and answer with three tensors, as a trace needs."""

from __future__ import annotations

from typing import Any

import torch

from polyshare.toolkit.programs.translators.common.harness import Unsupported

OUTPUTS = ["boxes", "labels", "scores"]


class Detector(torch.nn.Module):
    def __init__(self, module: torch.nn.Module) -> None:
        super().__init__()
        self.module = module

    def forward(self, image: torch.Tensor) -> list[torch.Tensor]:
        answers = self.module([image[0]])
        if not isinstance(answers, list) or not isinstance(answers[0], dict):
            raise Unsupported('the model doesn\'t answer as a detector of torchvision: correct the "layout" of "boxes"')
        if others := sorted(answers[0].keys() - {*OUTPUTS}):
            raise Unsupported(f"the detector also answers with {', '.join(others)}; only boxes can be translated")
        return [answers[0][name] for name in OUTPUTS]


def check_classes(module: torch.nn.Module, classes: list[Any] | None) -> None:
    """Raises Unsupported unless `classes` names every class of the detector, including the background.

    Without a name for the background, each box would get the name of the next class.
    """
    for name, part in module.named_modules():
        count = None
        if name.endswith("classification_head"):
            count = getattr(part, "num_classes", None) or getattr(part, "num_columns", None)
        elif name.endswith("box_predictor.cls_score"):
            count = part.out_features
        if classes and count and len(classes) != count:
            raise Unsupported(
                f'the detector has {count} classes, and its description {len(classes)}: name each in "classes", in '
                'the order of their numbers from 0, which is usually "background"'
            )
