"""A sound reaches a network at the sampling rate of its training, or is refused."""

import io

import numpy as np
import pytest
import soundfile

from polyshare.toolkit.data import sounds
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.report import Unreadable

WAVEFORM = {"name": "x", "dtype": "float32", "shape": [None, 8000]}


def tone(rate, samples=8000):
    return 0.5 * np.sin(2 * np.pi * 440 * np.arange(samples) / rate)


def recorded(rate):
    file = io.BytesIO()
    soundfile.write(file, tone(rate), rate, format="WAV")
    return Source.in_memory("a.wav", file.getvalue())


def test_fitting_number_of_samples_does_not_show_the_rate():
    with pytest.raises(Unreadable, match=r'doesn\'t state its sampling rate.*"sound"'):
        sounds.as_input(recorded(4000), WAVEFORM, None)


@pytest.mark.parametrize("rate", [8000, 4000])
def test_stated_rate_gives_the_same_pitch(rate):
    (row,) = sounds.as_input(recorded(rate), WAVEFORM, {"rate": 8000, "cut": True})
    np.testing.assert_allclose(row[200:], tone(8000)[200:], atol=1e-3)
