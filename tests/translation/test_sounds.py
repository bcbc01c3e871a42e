"""A network that computes its own spectrogram translates, and answers sound files as its program does."""

import wave

import numpy as np
import pytest

from harness.seed import SEED
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.toolkit.inference import Refused

pytestmark = pytest.mark.slow

RATE, LENGTH = 8000, 2000
WORDS = {"down": 300, "go": 900, "up": 2000}  # with their pitches
START = """
import glob, os, wave, numpy as np
out = os.environ["SM_MODEL_DIR"]
files = sorted(glob.glob(os.environ["SM_CHANNEL_TRAIN"] + "/*/*.wav"))
def read(path):
    samples = np.frombuffer(wave.open(path).readframes(2000), "int16").astype("float32")
    return np.pad(samples, (0, 2000 - len(samples)))
x = np.stack(list(map(read, files))) {scale}
y = np.unique([file.split("/")[-2] for file in files], return_inverse=True)[1]
"""
TORCH = """
import torch
from torch import nn
torch.manual_seed(0)
class Net(nn.Module):
    def __init__(self):
        super().__init__()
        self.register_buffer("window", torch.hann_window(200))
        pooled = nn.LazyConv1d(8, 3), nn.ReLU(), nn.AdaptiveAvgPool1d(1), nn.Flatten()
        self.head = nn.Sequential(*pooled, nn.Linear(8, 3))
    def forward(self, x):
        return self.head({spectrum})
net, x = Net(), torch.tensor(x)
net(x[:2]); optimizer = torch.optim.Adam(net.parameters(), 0.01)
for _ in range(8):
    optimizer.zero_grad(); nn.functional.cross_entropy(net(x), torch.tensor(y)).backward(); optimizer.step()
np.savez("own.npz", final=net.eval()(x).detach()); torch.save(net.state_dict(), out + "/net.pt")
"""
KERAS = """
import keras, tensorflow as tf
from keras import layers
keras.utils.set_random_seed(0)
class Spectrum(layers.Layer):
    def call(self, x):
        return {spectrum}
head = [layers.Conv1D(8, 3, activation="relu"), layers.GlobalAveragePooling1D(), layers.Dense(3, "softmax")]
net = keras.Sequential([keras.Input([2000]), Spectrum(), *head])
net.compile("adam", "sparse_categorical_crossentropy"); net.fit(x, y, epochs=2, verbose=0)
np.savez("own.npz", final=net.predict(x, verbose=0)); {save}
"""
MODULE = """
import tensorflow as tf
model = tf.Module(); model.weights = tf.Variable(tf.random.stateless_normal([129, 3], [0, 0]))
def score(x):
    return {{"score": tf.reduce_mean(tf.abs(tf.signal.stft(x, 255, 128)), 1) @ model.weights}}
model.score = tf.function(score, input_signature=[tf.TensorSpec([None, {length}])])
tf.saved_model.save(model, out, signatures=model.score); np.savez("own.npz", final=score(x)["score"])
"""
STFT = "torch.stft(x, 200, 80, window=self.window, return_complex=True)"
MAGNITUDE = "tf.abs(tf.signal.stft(x, 255, 128))"
LOG_MEL = f"tf.math.log({MAGNITUDE} @ tf.signal.linear_to_mel_weight_matrix(20, 129, 8000) + 1e-6)"
PARTS = "(lambda a, b: a * a + b * b)(*keras.ops.stft(x, 200, 80, 256))"


def in_torch(spectrum, scale="/ 32768"):
    return "torch", START.format(scale=scale) + TORCH.format(spectrum=spectrum)


def in_keras(spectrum, save="net.save(out + '/net.keras')"):
    return "tensorflow", START.format(scale="/ 32767") + KERAS.format(spectrum=spectrum, save=save)


def as_module(length):
    return "tensorflow", START.format(scale="/ 32768") + MODULE.format(length=length)


PROGRAMS = {
    "torch.stft": in_torch(f"{STFT}.abs()"),
    "logarithm": in_torch(f"({STFT}.abs() + 1e-6).log()"),
    "decibels": in_torch(f"10 * ({STFT}.abs() ** 2).clamp(min=1e-10).log10()"),
    "integers": in_torch(f"({STFT}.abs() / 32768).log1p()", scale=""),
    "window in forward": in_torch("torch.stft(x, 256, 64, 200, torch.hann_window(200), return_complex=True).abs()"),
    "torch.fft": in_torch("torch.fft.rfft(x.unfold(1, 200, 100)).abs().transpose(1, 2)"),
    "tf.signal.stft": in_keras(MAGNITUDE, save="net.export(out + '/net')"),
    "log-mel": in_keras(LOG_MEL, save="net.export(out + '/net')"),
    "keras.ops.stft": in_keras(PARTS, save="net.export(out + '/net')"),
    "long frames": in_keras("tf.abs(tf.signal.stft(x, 500, 250, 5000))[..., :64]", save="net.export(out + '/net')"),
}


def write_sound(path, samples, rate=RATE, channels=1):
    path.parent.mkdir(exist_ok=True)
    with wave.open(str(path), "wb") as file:
        file.setparams((channels, 2, rate, 0, "NONE", ""))
        file.writeframes((np.repeat(samples, channels) * 32767).astype("int16").tobytes())
    return path


def tone(pitch, length=LENGTH, rate=RATE):
    return 0.5 * np.sin(2 * np.pi * pitch * np.arange(length) / rate)


def write_words(folder):
    random = np.random.default_rng(SEED)
    for word, pitch in WORDS.items():
        for number in range(8):
            length = LENGTH - 300 * (number == 7)
            noise = random.normal(0, 0.01, length) * (number % 2)  # a pure tone leaves most frequencies almost empty
            write_sound(folder / word / f"{number}.wav", tone(pitch * random.uniform(0.9, 1.1), length) + noise)


def scores_of(answers):
    return next(iter(answers.outputs.values()))


@pytest.mark.in_ci("log-mel")
@pytest.mark.parametrize("name", PROGRAMS)
def test_sound_files_get_the_programs_answers(trainings, tmp_path, name):
    trained = trainings.train(*PROGRAMS[name], tmp_path, write=write_words)
    predictor, made = trainings.translate(trained)
    document = read_certificate(made.certificate)
    assert (document.verdict, predictor.preprocessing, predictor.takes) == ("agrees", "raw", "sounds")
    assert document.inputs.test_rows == 24
    assert document.answers.live
    answers = predictor.predict(trained.data)
    final = trained.own["final"]
    np.testing.assert_allclose(scores_of(answers), final, atol=0.01 * final.std())
    assert answers.outputs["label"].tolist() == np.take(list(WORDS), final.argmax(1)).tolist()


def test_other_rates_and_channels_are_converted_and_an_unseen_length_is_refused(trainings, tmp_path):
    predictor, _ = trainings.translate(trainings.train(*PROGRAMS["torch.stft"], tmp_path, write=write_words))
    usual = scores_of(predictor.predict(write_sound(tmp_path / "usual.wav", tone(900))))
    stereo = write_sound(tmp_path / "stereo.wav", tone(900, 11025, 44100), 44100, channels=2)
    np.testing.assert_allclose(scores_of(predictor.predict([stereo.read_bytes()])), usual, rtol=0.02)
    with pytest.raises(Refused, match=r'lasts 0.5 s, but the model takes 0.25 s.*"cut": true'):
        predictor.predict(write_sound(tmp_path / "long.wav", tone(900, 4000)))


@pytest.mark.exhaustive
def test_sounds_are_refused_if_the_program_has_changed_them(trainings, tmp_path):
    program = in_torch(f"{STFT}.abs()", scale="; x /= abs(x).max(1, keepdims=True)")
    trained = trainings.train(*program, tmp_path, write=write_words)
    with pytest.raises(Refused, match="turned its sounds into other values"):
        trainings.translate(trained)[0].predict(trained.data / "go/0.wav")


@pytest.mark.exhaustive
@pytest.mark.parametrize("length", [LENGTH, None])
def test_a_model_that_was_not_observed_needs_its_rate(trainings, tmp_path, length):
    trained = trainings.train(*as_module(length), tmp_path, write=write_words)
    final = trained.own["final"]
    predictor, _ = trainings.translate(trained)
    with pytest.raises(Refused, match=r'its sampling rate.*"sound"'):
        predictor.predict(trained.data / "down/0.wav")
    predictor, _ = trainings.translate(trained, signature={"sound": {"rate": RATE, "pad": True}})
    is_compared = np.arange(24) % 8 < (8 if length else 7)
    np.testing.assert_allclose(scores_of(predictor.predict(trained.data))[is_compared], final[is_compared], 1e-3, 1e-3)
