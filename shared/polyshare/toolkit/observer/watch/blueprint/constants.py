"""Checks that a blueprint (the published code and constants of a PyTorch module) contains no training data.

Only these constants are allowed (docs/reference/model-privacy.md):

1. Single numbers and short texts, up to a limit.
2. A few vectors with one number for each input or each unit of a layer, such as means, but no sampled row.
3. The weights of a library's layers, and the anchors of torchvision's detectors.
4. Arrays that the program's code computes without any data, such as positional encodings and masks.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from typing import Any

import numpy as np
import torch

from polyshare.toolkit.observer.sample import positions
from polyshare.toolkit.observer.watch import session, torch_detectors
from polyshare.toolkit.observer.watch.blueprint import python_code, rehearsal
from polyshare.toolkit.observer.watch.blueprint.draft import BlueprintDraft, reads_table
from polyshare.toolkit.observer.watch.torch_modules import Called

_MAX_NUMBERS, _MAX_TEXTS = 64, 16  # besides those in the source
_MAX_TEXT = 200  # characters
_MAX_VECTORS = 8
_MAX_COINCIDENCES = 4  # different fractions that a vector can share with a column by chance
_SHORT = 8  # numbers; a shorter vector need not fit an axis
_CAN_HOLD_ROWS = (torch.nn.Embedding, torch.nn.EmbeddingBag, torch.nn.ParameterList, torch.nn.ParameterDict)


def library_weights(modules: Iterable[torch.nn.Module]) -> set[int]:
    """The ids of the tensors that libraries have given their layers, such as those of a frozen base model."""
    found: set[int] = set()
    for module in modules:
        name = python_code.import_name(type(module))
        if not name or isinstance(module, _CAN_HOLD_ROWS):
            continue
        if name.startswith("torch.nn."):
            found.update(id(one) for key, one in module.state_dict(keep_vars=True).items() if "." not in key)
        else:
            found.update(map(id, module.parameters()), map(id, module.buffers(recurse=False)))
            found.update(map(id, torch_detectors.anchors_of(module)))
    return found


def check(draft: BlueprintDraft, called: Called) -> set[str]:
    """Raise Undescribed if the draft has a constant that isn't allowed.

    Returns the paths of the arrays that were shown to be computed by the program's code, without data.
    """
    modules = [value for value in draft.values if isinstance(value, torch.nn.Module)]
    weights = library_weights(modules)
    arrays = {path: one for path, one in draft.arrays.items() if id(one) not in weights}
    scalars = set(draft.scalars)
    for path, array in list(arrays.items()):
        if not _shape(array) or _are_sizes(array):
            scalars.update(torch.as_tensor(arrays.pop(path)).flatten().tolist())
    _check_scalars(scalars, called)

    statistics = {path for path, array in arrays.items() if _is_statistic(_shape(array), called)}
    statistics -= {path for path in statistics if _is_sampled(arrays[path], called)}
    if len(statistics) == len(arrays) <= _MAX_VECTORS:
        return set()
    origins = {path: _origin(path, draft) for path in arrays}
    computed = rehearsal.computed(dict(origins.values()), draft, called)
    others = [path for path in arrays if origins[path][0] not in computed]
    for count, path in enumerate(others, 1):
        if path not in statistics or count > _MAX_VECTORS:
            raise reads_table(path)
    return computed


def _check_scalars(scalars: set[object], called: Called) -> None:
    names = [*called.calls.names, *dict(called.module.named_modules()), *vars(called.module)]
    public = " ".join([session.source_text(), *names])
    new = [one for one in scalars if str(one) not in public]
    texts = [one for one in new if isinstance(one, str)]
    if len(texts) > _MAX_TEXTS or any(len(text) > _MAX_TEXT for text in texts):
        raise reads_table("many texts")
    if len(new) - len(texts) > _MAX_NUMBERS:
        raise reads_table("many numbers")


def _shape(array: Any) -> tuple[int, ...]:
    """An array's shape without the axes of size 1."""
    return _squeezed(np.shape(array))


def _squeezed(shape: Sequence[int]) -> tuple[int, ...]:
    return tuple(size for size in shape if size != 1)


def _are_sizes(array: Any) -> bool:
    return isinstance(array, list | tuple) and len(array) <= _SHORT and all(type(one) is int for one in array)


def _is_statistic(shape: tuple[int, ...], called: Called) -> bool:
    rows = [_squeezed(batch[1:]) for batch in called.calls.shapes[0]]
    if len(shape) > 1:
        return shape in rows  # such as a mean image
    (length,) = shape
    units = [len(weight) for weight in called.module.parameters() if weight.ndim]
    longest_axis = max([_SHORT, *(size for row in rows for size in row)])
    return length <= longest_axis or length in (*units, *map(math.prod, rows))


def _is_sampled(array: Any, called: Called) -> bool:
    """Whether a vector is one sampled row of the inputs, or a part of one column.

    A row doesn't count if it is also the minimum or the maximum of all columns.
    """
    numbers = torch.as_tensor(array).detach().cpu().float().flatten().numpy()
    for sample in (*called.notes.received.training, *called.notes.received.evaluation):
        rows = sample.values.astype(np.float32)
        if len(numbers) == sample.width:
            row = numbers[positions(sample.width)]
            is_bound = (row == rows.min(0)).all() or (row == rows.max(0)).all()
            if len(set(row)) > 1 and not is_bound and (rows == row).all(1).any():
                return True
        elif len(set(numbers % 1)) > _MAX_COINCIDENCES and any(np.isin(numbers, column).all() for column in rows.T):
            return True
    return False


def _origin(path: str, draft: BlueprintDraft) -> tuple[str, Any]:
    """The path and the value of the array that a constant comes from: `self.table` for `self.table[:16]`."""
    for start, value in zip(draft.paths, draft.values, strict=True):
        if isinstance(value, torch.Tensor | np.ndarray) and path.startswith((f"{start}.", f"{start}[")):
            return start, value
    return path, draft.arrays[path]
