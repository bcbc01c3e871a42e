"""The signature of a converted model: its inputs and outputs, and facts about its conversion.

A translator writes it. Three parts use it: the native run (which runs the original model in its own framework), the
gate (which compares the answers of both models), and the certificate (the gate's report).
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, fields
from typing import Any, Self

HINTS = ("range", "between", "categories", "columns", "text", "order")  # about an input's values, for generating rows


@dataclass(kw_only=True)
class Signature:
    """What a model takes and answers."""

    inputs: list[dict[str, Any]]  # each with a name, a dtype, a shape with null for the batch, and any HINTS
    outputs: list[dict[str, Any]]  # each with a name, a role (label, scores or values), and its native method
    classes: Sequence[str | int | float] = field(default_factory=list)
    sizes: dict[str, list[int]] = field(default_factory=dict)  # the sizes to try for each free dimension, by name
    texts: dict[str, list[Any]] = field(default_factory=dict)  # by input, as certificate.TextRule
    processing: Any = None  # of a pretrained model, as certificate.Processing
    has_spectrum: bool = False  # whether the model computes a Fourier transform
    reads_cells: bool = False  # whether the native run can parse a table's raw cells itself, as its user would

    @classmethod
    def of(cls, document: Mapping[str, Any]) -> Self:
        """From a signature.json, which may have further fields."""
        return cls(**{one.name: document[one.name] for one in fields(cls) if one.name in document})


@dataclass(kw_only=True)
class ConvertedModel(Signature):
    """A signature with the facts about its conversion."""

    translator: str
    framework: str
    framework_version: str
    converter: str
    converter_version: str
    model: str  # its kind, such as a class's name
    loaded_by: str
    untrusted_types: list[str] = field(default_factory=list)  # those whose code ran when the model was loaded
    dtype: str  # of the floating-point inputs
    dtype_reason: str
    half_type: str = ""  # the model's 16-bit float type, if it was widened to float32 (polyshare.toolkit.precision)
    limits: list[str] = field(default_factory=list)  # sentences for the certificate about this model
    stages: bool = False  # whether the native run can return intermediate values
    native: dict[str, Any] = field(default_factory=dict)  # passed on to the native run
    answer_scale: dict[str, Any] | None = None  # as in the description
    features: list[str] = field(default_factory=list)  # the names of the columns that the model was fitted on
    imputed: list[int] = field(default_factory=list)  # the positions of the columns whose gaps the model fills
    allowed: dict[str, list[Any]] = field(default_factory=dict)  # by input, the only values that its columns take
    needed: list[str] = field(default_factory=list)  # the inputs that take no missing value, if other inputs do
    caveats: list[str] = field(default_factory=list)  # likely causes of a failure
    unused: list[str] = field(default_factory=list)  # fitted transformers in the loaded files that are left out
    other_models: list[str] = field(default_factory=list)  # further models in those files
    other_items: list[str] = field(default_factory=list)  # further objects in those files, such as a threshold
    numbers: dict[str, float] = field(default_factory=dict)  # the values of those items that are one number
    attributes: list[str] = field(default_factory=list)  # the attributes that a program has added to the model

    def leave_out(self, items: Mapping[str, Any]) -> None:
        """Record the objects that were saved beside the model and are not translated.

        The keys say where each was found.
        """
        self.other_items = list(items)
        scalars = {place: value for place, value in items.items() if getattr(value, "shape", ()) == ()}
        floats = {place: float(value) for place, value in scalars.items() if hasattr(value, "__float__")}
        self.numbers = {place: value for place, value in floats.items() if math.isfinite(value)}
