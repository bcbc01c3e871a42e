"""The notes that the observer takes inside a user's training program, and that its check reads afterwards.

They record the saved models, samples of their inputs, and the program's preprocessing. A *live model* is the model
object in the program's memory. A *half type* is float16 or bfloat16.
"""

from __future__ import annotations

import hashlib
import os
import time
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from polyshare.toolkit.observer.sample import Sample

RESTORED_SINCE = "POLYSHARE_RESTORED_SINCE"  # an environment variable: see polyshare.runner.jobs.launcher.restored
_STAMPED_BYTES = 1024 * 1024  # at each end of a file

Key = tuple[str | int, ...]  # leads to an object inside nested dicts and lists


@dataclass(frozen=True)
class SaveLocation:
    """Where an object was saved. The `stamp` finds a file again after it was moved or copied."""

    path: Path
    stamp: bytes
    key: Key = ()


@dataclass
class InputSamples:
    """A sample of each input of a model."""

    training: list[Sample] = field(default_factory=list)
    evaluation: list[Sample] = field(default_factory=list)  # usually without augmentation
    target: Sample | None = None  # of the rows of `training`
    is_target_of_outputs: bool = True  # False if the program may compute with the outputs before their loss
    origin: int = field(default_factory=time.monotonic_ns)  # equal for the checkpoints and copies of one model
    tokens: list[tuple[int, ...]] = field(default_factory=list)  # some rows of input_ids, without padding
    categories: dict[int, Counter[str]] = field(default_factory=dict)  # row counts by column; only for CatBoost
    is_sparse: bool | None = None  # only for XGBoost, which takes the zeros of a sparse matrix for missing values
    row_arguments: set[str] = field(default_factory=set)  # arguments with a value for each row, such as base_margin
    has_loss_of_inputs: bool = False  # whether the loss compares the outputs with the inputs
    has_loss_of_mask: bool = False  # whether it compares them with a class for each pixel
    frames: list[Sample] = field(default_factory=list)  # of a detector: one for each image, in its own size
    half_type: str = ""  # to which the program has rounded the inputs or the targets, if any


@dataclass
class LiveAnswers:
    """The answers of a live model, with its saved weights, to a few rows."""

    inputs: list[Sample]
    outputs: list[Any]  # arrays
    call: str  # the method and the names of its arguments, without any value
    is_of_training: bool  # whether the rows are those of its training, and not of a prediction
    half_type: str = ""  # in which the model computed, if any
    roundings: list[float] = field(default_factory=list)  # for each output, the largest error that this type caused


@dataclass
class SavedModel:
    """A saved model."""

    place: SaveLocation
    order: int  # time.monotonic_ns() of its saving, which all processes share
    received: InputSamples
    is_network: bool = False
    is_best: bool = False  # according to the program's own record
    class_count: int | None = None  # of a classifier; of a network, the width of its only output
    signature: dict[str, Any] = field(default_factory=dict)  # the fields of signature.json that need no check
    blueprint: bytes = b""  # see polyshare.toolkit.observer.watch.blueprint
    problem: str = ""  # why it has no description
    answered: list[LiveAnswers] = field(default_factory=list)

    @property
    def is_named_best(self) -> bool:
        return "best" in f"{self.place.path} {self.place.key}".lower()


@dataclass
class Transformer:
    """One fit of a transformer of scikit-learn."""

    kind: str  # the name of its class
    received: Sample
    scale: dict[str, list[float]] | None = None  # the `mean` and `std` of a scaler
    classes: list[Any] | None = None  # of a label encoder
    place: SaveLocation | None = None


@dataclass
class ImageSteps:
    """A way in which the program prepares images."""

    steps: list[dict[str, Any]]  # see polyshare.toolkit.data.image_steps
    is_random: bool = False  # whether augmentations were left out
    unsupported: list[str] = field(default_factory=list)  # other transforms that were left out


@dataclass
class ImageDataset:
    """A dataset such as MNIST, whose files polyshare can't read."""

    size: int
    images: list[Any]  # the pixels of some, from all over it


@dataclass
class Notes:
    models: list[SavedModel] = field(default_factory=list)
    transformers: list[Transformer] = field(default_factory=list)  # in the order of their fits
    image_steps: list[ImageSteps] = field(default_factory=list)
    images: list[str] = field(default_factory=list)  # the paths of each dataset's first images
    image_datasets: list[ImageDataset] = field(default_factory=list)
    classes: list[list[Any]] = field(default_factory=list)  # the class names of each dataset that has any
    charsets: list[str] = field(default_factory=list)  # with which tables were read
    warnings: list[str] = field(default_factory=list)  # for the model's metadata, so they name no file
    live_errors: list[str] = field(default_factory=list)  # summaries of errors in calls of live models
    failures: list[tuple[str, str]] = field(default_factory=list)  # see polyshare.toolkit.observer.failures

    def uses(self) -> dict[str, list[Any]]:
        """The files that the program saved, and a warning, as the fields of the launcher's class `Uses`.

        With these, polyshare.runner.jobs.launcher.observation chooses the model's files.
        """
        return {
            "models": _unchanged(model.place for model in self.models),
            "transformers": _unchanged(transformer.place for transformer in self.transformers),
            "warnings": self.warnings[:1],
        }


def _unchanged(places: Iterable[SaveLocation | None]) -> list[str]:
    """The paths of the files that still have their saved content."""
    return [str(place.path) for place in places if place and place.stamp == stamp(place.path)]


def stamp(path: Path) -> bytes:
    """A quick digest of a file; empty for a folder."""
    if not path.is_file():
        return b""
    with path.open("rb") as file:
        start = file.read(_STAMPED_BYTES)
        size = file.seek(0, os.SEEK_END)
        file.seek(max(len(start), size - _STAMPED_BYTES))
        return hashlib.sha256(b"%d %b%b" % (size, start, file.read())).digest()
