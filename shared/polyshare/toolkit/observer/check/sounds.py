"""Finds out whether a model's training inputs were the samples of the registered WAV files, and at which scale."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import numpy as np

from polyshare.toolkit.data import sounds
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.report import counted
from polyshare.toolkit.observer.check import target
from polyshare.toolkit.observer.check.outcome import CheckOutcome, pooled
from polyshare.toolkit.observer.notes import SavedModel
from polyshare.toolkit.observer.sample import Sample, positions, spread

_MAX_TRIED, _MAX_ROWS = 3000, 2000  # files, and sampled rows
_MAX_BYTES = 16 * 1024**2  # of a file
_MIN_FOUND = 3  # files
_OF_SCALE, _OF_VALUE = 1e-4, 1e-2  # absolute and relative tolerance: programs may divide by 32767, or use bfloat16
_MIN_LOUDNESS = 1e-3  # silence would fit any scale


@dataclass(frozen=True)
class _Found:
    """A file that the model has received."""

    file: Source
    rate: int
    scale: float
    length: int
    row: int  # of the sample


def check(model: SavedModel, files: list[Source]) -> CheckOutcome | None:
    """The outcome if the model has received the samples of these files; else None."""
    received = model.received
    for samples in (received.training, received.evaluation):  # the training's can be augmented
        if len(samples) != 1 or not sounds.can_take([{"dtype": "", "shape": [None, *samples[0].shape]}]):
            continue
        (sample,) = samples
        found = list(_search(sample, files[:: len(files) // _MAX_TRIED + 1]))
        readings = {(one.rate, one.scale) for one in found}
        if len(found) >= min(_MIN_FOUND, len(files)) and len(readings) == 1:
            return _described(model, sample, found)
    return None


def without_match(sample: Sample) -> CheckOutcome:
    reason = "the model received other values than the samples of the registered sounds"
    return CheckOutcome.of("unknown", reason, columns=pooled(sample), refuses_sounds=True)


def _described(model: SavedModel, sample: Sample, found: list[_Found]) -> CheckOutcome:
    outcome = CheckOutcome.of("raw", f"{counted(len(found), 'registered sound')} became inputs that the model received")
    sound: dict[str, Any] = {"rate": found[0].rate, "scale": found[0].scale}
    sound["pad"] = any(one.length < sample.width for one in found)
    sound["cut"] = any(one.length > sample.width for one in found)
    outcome.signature["sound"] = sound
    if (
        model.is_network
        and any(sample is one for one in model.received.training)
        and (classes := _classes(model, found))
    ):
        outcome.signature["classes"] = classes
    return outcome


def _search(sample: Sample, files: list[Source]) -> Iterator[_Found]:
    places = spread(np.arange(len(sample)), _MAX_ROWS)
    rows = np.column_stack(sample.columns)[places].astype(np.float32)
    for file in files:
        try:
            rate, samples, own_scale = _read(file)
        except ValueError:
            continue
        values = sounds.fitted(samples, sample.width)[positions(sample.width)]
        loudest = np.abs(values).argmax()
        if abs(values[loudest]) < _MIN_LOUDNESS:
            continue
        for scale in {1.0, own_scale}:
            likely = np.flatnonzero(np.isclose(rows[:, loudest], values[loudest] * scale, _OF_VALUE))
            equal = likely[np.isclose(rows[likely], values * scale, _OF_VALUE, _OF_SCALE * scale).all(1)]
            yield from (_Found(file, rate, scale, len(samples), places[row]) for row in equal[:1])


def _read(file: Source) -> tuple[int, np.ndarray, float]:
    """A WAV file's sampling rate, its samples as `sounds.read` returns them, and their scale in the file.

    It uses SciPy, because the environment of a training has no soundfile.
    """
    from scipy.io import wavfile

    if file.path.stat().st_size > _MAX_BYTES:
        raise ValueError("too large")
    rate, stored = wavfile.read(file.path)
    scale = 1.0 if stored.dtype.kind == "f" else 2.0 ** (8 * stored.itemsize - 1)
    centre = scale if stored.dtype.kind == "u" else 0
    return rate, (stored.reshape(len(stored), -1).mean(1) - centre) / scale, scale


def _classes(model: SavedModel, found: list[_Found]) -> list[str]:
    """The names of the folders, if each has the sounds of one class."""
    y = target.of(model)
    if y is None or not all(one.file.folders for one in found):
        return []
    pairs = sorted({(y[one.row], one.file.folders[-1]) for one in found})
    names = [name for _, name in pairs]
    has_all = [code for code, _ in pairs] == list(range(model.class_count or 0))
    return names if has_all and len(set(names)) == len(names) else []
