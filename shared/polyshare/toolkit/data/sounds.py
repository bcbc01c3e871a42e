"""Reads a sound file, and turns it into a network's input by the field `sound` of the model's description."""

from __future__ import annotations

import io
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from polyshare.toolkit.data.conversion import Input
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.report import Unreadable
from polyshare.toolkit.data.rules import SoundRules

SUFFIXES = (".wav", ".flac", ".mp3", ".ogg", ".oga", ".opus", ".aif", ".aiff")
MAX_SECONDS = 120  # attention needs memory by the square of a sound's length
_DESCRIBE = "translate the model with a --signature such as"


@dataclass(frozen=True)
class Recording:
    """A sound as samples from -1 to 1 in one channel.

    They end after MAX_SECONDS, but `seconds` is the file's length.
    """

    samples: np.ndarray
    rate: int
    seconds: float

    def at(self, rate: int) -> np.ndarray:
        import soxr  # late: only the models of sounds need it

        return self.samples if rate == self.rate else np.asarray(soxr.resample(self.samples, self.rate, rate))


def read(source: Source) -> Recording:
    """Decode a sound file, and mix its channels. Raises Unreadable."""
    import soundfile  # late: as soxr

    try:
        with soundfile.SoundFile(io.BytesIO(source.read())) as file:
            channels = file.read(MAX_SECONDS * file.samplerate, dtype="float32", always_2d=True)
            return Recording(channels.mean(axis=1), file.samplerate, file.frames / file.samplerate)
    except soundfile.LibsndfileError as error:
        raise Unreadable(f"{source.name} is not a WAV, FLAC, MP3, Ogg or AIFF file, or it is damaged") from error


def too_long(source: Source, sound: Recording) -> Unreadable:
    return Unreadable(f"{source.name} lasts {sound.seconds:.0f} s; the limit is {MAX_SECONDS} s: split it")


def can_take(inputs: Sequence[Input]) -> bool:
    """Whether a model has one input, whose rows are one series of numbers."""
    if len(inputs) != 1 or inputs[0]["dtype"] == "string":
        return False
    return len([size for size in inputs[0]["shape"][1:] if size != 1]) == 1


def as_input(source: Source, wanted: Input, rules: SoundRules | None) -> np.ndarray:
    """Returns the sound as a batch of one row, for an input that passes `can_take`. Raises Unreadable.

    A model without rules refuses every file: a fitting number of samples shows neither their rate nor their scale.
    """
    if rules is None:
        raise Unreadable(
            f"{source.name} is a sound, and the model doesn't state its sampling rate: "
            f'{_DESCRIBE} {{"sound": {{"rate": 16000, "scale": 1, "pad": true, "cut": true}}}}'
        )
    sizes = [size if isinstance(size, int) else -1 for size in wanted["shape"][1:]]
    length = next(size for size in sizes if size != 1)
    sound = read(source)
    if not len(sound.samples):
        raise Unreadable(f"{source.name} has no samples")
    samples = sound.at(rules["rate"]) * np.float32(rules.get("scale", 1))
    if length < 0 and sound.seconds > MAX_SECONDS:
        raise too_long(source, sound)
    if length > 0:
        _check_length(source, len(samples), length, rules)
        samples = fitted(samples, length)
    return samples.reshape(1, *sizes)


def fitted(samples: np.ndarray, length: int) -> np.ndarray:
    """The first samples, with silence after a short sound."""
    return np.pad(samples[:length], (0, max(0, length - len(samples))))


def _check_length(source: Source, count: int, length: int, rules: SoundRules) -> None:
    """Raises Unreadable if a sound needs padding or cutting that the rules don't allow.

    A difference of one sample is allowed, because resampling can cause it.
    """
    step = "pad" if count < length else "cut"
    if abs(count - length) > 1 and not rules.get(step):
        rate = rules["rate"]
        raise Unreadable(
            f"{source.name} lasts {count / rate:.4g} s, but the model takes {length / rate:.4g} s. {step.title()} the "
            f'file, or {_DESCRIBE} {{"sound": {{"rate": {rate}, "scale": {rules.get("scale", 1):g}, "{step}": true}}}}'
        )
