"""Gives names to the classes of a classifier that was fitted on the codes 0, 1, …"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

import numpy as np

from polyshare.toolkit.programs.translators.common import harness
from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.sklearn.builder import Builder

_MAX_CODE = 10_000


@dataclass(frozen=True)
class NamedClasses:
    """A classifier's answers in the graph and its classes, after the codes got their names."""

    answers: dict[str, str]
    classes: list[Any]
    labels: list[Any]  # the name of each code; empty if the model keeps its own classes


def named(build: Builder, answers: dict[str, str], classes: list[Any], stated: dict[str, Any]) -> NamedClasses:
    """Apply "labels" or "classes" of the description to a model with these classes. Raises Unsupported."""
    labels = list(stated.get("labels") or ())
    if labels:
        labels = _by_code(classes, labels)
    else:
        labels = _stated_classes(build, classes, stated.get("classes"))
    if not labels:
        return NamedClasses(answers, classes, [])
    label = build.node("Gather", build.constant(labels), build.cast(answers["predict"], "int64"))
    return NamedClasses({**answers, "predict": label}, [labels[int(code)] for code in classes], labels)


def naming(answer: harness.Answer, labels: list[Any]) -> harness.Answer:
    """Wrap the original model's `answer` function so that it returns the names in `labels` instead of codes."""

    def with_names(arrays: harness.Arrays) -> dict[str, Any]:
        found = answer(arrays)
        return {**found, "label": np.array(labels)[np.asarray(found["label"]).astype(int)]}

    return with_names if labels else answer


def _by_code(classes: list[Any], labels: list[Any]) -> list[Any]:
    """A list with each label at the index of its code. A negative code counts from the end, in ONNX as in numpy."""
    if not classes:
        raise harness.Unsupported('signature.json has "labels", but the model is not a classifier of one target')
    if set(classes) <= set(range(len(labels))):
        return labels
    if len(classes) != len(labels) or not set(classes) <= set(range(-_MAX_CODE, _MAX_CODE)):
        raise harness.Unsupported(
            f'the "labels" of signature.json name the codes 0 to {len(labels) - 1}, but the model\'s classes are '
            f'{", ".join(map(str, classes))[:300]}: list a name for each code, or remove "labels"'
        )
    by_code = labels[:1] * (int(max(0, *classes) - min(0, *classes)) + 1)
    for code, label in zip(classes, labels, strict=True):
        by_code[int(code)] = label
    return by_code


def _stated_classes(build: Builder, classes: list[Any], stated: Any) -> list[Any]:
    """The stated classes, if they are new names for the model's codes."""
    has_codes = bool(classes) and classes == list(range(len(classes)))
    if not (has_codes and stated and isinstance(stated, list)):
        return []
    if stated == classes or set(map(str, stated)) == set(map(str, classes)):
        return []
    if len(stated) != len(classes):
        build.limits.append(
            f'The labels are codes: signature.json lists {len(stated)} "classes", but the model has {len(classes)}.'
        )
        return []
    if len(set(map(str, stated))) < len(stated) or len({isinstance(name, str) for name in stated}) > 1:
        raise Unsupported('in signature.json, "classes" must be different names of one type')
    return stated
