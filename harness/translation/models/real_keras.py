"""Keras and TensorFlow models as their users make them, on real data."""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import Any

from harness.paths import DATA
from harness.translation.declared import Models
from harness.translation.fresh import save
from harness.translation.models import real_arrays

MODELS = Models("real_keras", "uv:translator-tensorflow", {"real": {}})
add = MODELS.add


def _split(*arrays: Any) -> Any:
    """Known and fresh rows of each array."""
    os.environ["TF_CPP_MIN_LOG_LEVEL"] = "3"
    import keras

    keras.utils.set_random_seed(0)
    return real_arrays.split(*arrays)


def _digits() -> Any:
    x, y = real_arrays.digits()
    return _split(x[..., None], y)


def _weather() -> Any:
    """Windows of 24 days of temperatures, and the day after."""
    heat, _, after = real_arrays.weather(24)
    return _split(heat[..., None], after)


def _fit(model: Any, x: Any, y: Any, loss: str = "sparse_categorical_crossentropy", epochs: int = 5) -> Any:
    model.compile("adam", loss)
    model.fit(x, y, epochs=epochs, verbose=0)
    return model


@add("real")
def keras_sequential_wine(folder: Path) -> None:
    """Raw columns of very different sizes, with a Normalization in the model."""
    x, fresh, y, _ = _split(*real_arrays.table("wine"))
    from keras import Sequential, layers

    scaled = layers.Normalization()
    scaled.adapt(x)
    model = Sequential([scaled, layers.Dense(32, activation="relu"), layers.Dense(3, activation="softmax")])
    _fit(model, x, y, epochs=30).save(folder / "model" / "wine.keras")
    save(folder, fresh, model.predict(fresh, verbose=0))


@add("real")
def keras_sequential_digits_h5(folder: Path) -> None:
    x, fresh, y, _ = _digits()
    from keras import Sequential, layers

    model = Sequential([
        layers.Input((8, 8, 1)), layers.Rescaling(1 / 16), layers.Conv2D(16, 3, activation="relu"),
        layers.MaxPooling2D(), layers.Dropout(0.2), layers.Flatten(), layers.Dense(10, activation="softmax"),
    ])  # fmt: skip
    _fit(model, x, y).save(folder / "model" / "digits.h5")
    save(folder, fresh, model.predict(fresh, verbose=0))


@add("real")
def keras_unscaled_cars(folder: Path) -> None:
    """A regression on raw table values, as many beginners train it."""
    numbers, _, miles = real_arrays.cars()
    x, fresh, y, _ = _split(numbers, miles)
    from keras import Sequential, layers

    model = Sequential([layers.Dense(64, activation="relu"), layers.Dense(64, activation="relu"), layers.Dense(1)])
    _fit(model, x, y, "mse", 20).save(folder / "model" / "model.keras")
    save(folder, fresh, model.predict(fresh, verbose=0))


@add("real")
def keras_residual_digits(folder: Path) -> None:
    x, fresh, y, _ = _digits()
    import keras
    from keras import layers

    given = keras.Input((8, 8, 1))
    hidden = layers.Conv2D(16, 3, padding="same", activation="relu")(layers.Rescaling(1 / 16)(given))
    for stride in (1, 2):
        short = layers.Conv2D(16, 1, strides=stride)(hidden) if stride > 1 else hidden
        inner = layers.Conv2D(16, 3, strides=stride, padding="same", use_bias=False)(hidden)
        inner = layers.ReLU()(layers.BatchNormalization()(inner))
        inner = layers.BatchNormalization()(layers.Conv2D(16, 3, padding="same", use_bias=False)(inner))
        hidden = layers.ReLU()(layers.Add()([inner, short]))
    model = keras.Model(given, layers.Dense(10, activation="softmax")(layers.GlobalAveragePooling2D()(hidden)))
    _fit(model, x, y, epochs=8).save(folder / "model" / "resnet.keras")
    save(folder, fresh, model.predict(fresh, verbose=0))


@add("real")
def keras_unet_digits(folder: Path) -> None:
    """Marks the bright pixels of noisy images."""
    x, fresh, _, _ = _digits()
    import keras
    from keras import layers

    given = keras.Input((8, 8, 1))
    top = layers.Conv2D(8, 3, padding="same", activation="relu")(given)
    low = layers.Conv2D(16, 3, padding="same", activation="relu")(layers.MaxPooling2D()(top))
    back = layers.Conv2DTranspose(8, 2, strides=2)(low)
    model = keras.Model(given, layers.Conv2D(1, 1, activation="sigmoid")(layers.Concatenate()([top, back])))
    _fit(model, x, (x > 8).astype("float32"), "binary_crossentropy").export(folder / "model", verbose=False)
    save(folder, fresh, model.predict(fresh, verbose=0))


@add("real")
def keras_lstm_weather(folder: Path) -> None:
    x, fresh, y, _ = _weather()
    from keras import Sequential, layers

    model = Sequential([layers.Input((24, 1)), layers.LSTM(16, return_sequences=True), layers.LSTM(8), layers.Dense(1)])
    _fit(model, x, y, "mse", 3).save(folder / "model" / "weather.keras")
    save(folder, fresh, model.predict(fresh, verbose=0))


@add("real")
def keras_causal_convolutions_weather(folder: Path) -> None:
    x, fresh, y, _ = _weather()
    from keras import Sequential, layers

    model = Sequential([layers.Input((24, 1))])
    for dilation in (1, 2, 4):
        model.add(layers.Conv1D(12, 3, padding="causal", dilation_rate=dilation, activation="relu"))
    model.add(layers.GlobalAveragePooling1D())
    model.add(layers.Dense(1))
    _fit(model, x, y, "mse", 3).save(folder / "model" / "weather.h5")
    save(folder, fresh, model.predict(fresh, verbose=0))


@add("real")
def keras_cars_with_categories(folder: Path) -> None:
    """Numbers, and the origin of a car as a number that is embedded: two inputs."""
    numbers, fresh, codes, fresh_codes, y, _ = _split(*real_arrays.cars())
    import keras
    from keras import layers

    first, second = keras.Input((3,), name="numbers"), keras.Input((1,), dtype="int32", name="origin")
    scaled = layers.Normalization()
    scaled.adapt(numbers)
    both = layers.Concatenate()([scaled(first), layers.Flatten()(layers.Embedding(3, 2)(second))])
    model = keras.Model([first, second], layers.Dense(1)(layers.Dense(16, activation="relu")(both)))
    _fit(model, [numbers, codes[:, :1]], y, "mse", 20).save(folder / "model" / "cars.keras")
    shown = {"numbers": fresh, "origin": fresh_codes[:, :1]}
    save(folder, shown, model.predict(list(shown.values()), verbose=0))


@add("real")
def keras_padded_tokens(folder: Path) -> None:
    """Messages as characters, padded with zeros that the LSTM skips (mask_zero)."""
    texts, languages = real_arrays.messages("de", "fr", "pl")
    x, fresh, y, _ = _split(real_arrays.characters(texts, 20).astype("int32"), languages)
    from keras import Sequential, layers

    model = Sequential([
        layers.Input((20,), dtype="int32"), layers.Embedding(128, 8, mask_zero=True), layers.LSTM(12),
        layers.Dense(3, activation="softmax"),
    ])  # fmt: skip
    _fit(model, x, y, epochs=2).save(folder / "model" / "messages.keras")
    save(folder, fresh, model.predict(fresh, verbose=0))


@add("real")
def keras_autoencoder_digits(folder: Path) -> None:
    x, fresh, _, _ = _digits()
    x, fresh = x.reshape(-1, 64) / 16, fresh.reshape(-1, 64) / 16
    from keras import Sequential, layers

    encoder = Sequential([layers.Input((64,)), layers.Dense(16, activation="relu"), layers.Dense(4)], name="encoder")
    decoder = Sequential([layers.Input((4,)), layers.Dense(16, activation="relu"), layers.Dense(64)], name="decoder")
    model = _fit(Sequential([encoder, decoder]), x, x, "mse")
    model.save(folder / "model" / "autoencoder.keras")
    save(folder, fresh, model.predict(fresh, verbose=0))


@add("real")
def keras_augmented_digits(folder: Path) -> None:
    """Layers that change images at random while training, and do nothing later."""
    x, fresh, y, _ = _digits()
    from keras import Sequential, layers

    model = Sequential([
        layers.Input((8, 8, 1)), layers.RandomTranslation(0.1, 0.1), layers.RandomRotation(0.05),
        layers.GaussianNoise(1), layers.Resizing(16, 16), layers.Conv2D(8, 3, strides=2, activation="gelu"),
        layers.SpatialDropout2D(0.1), layers.GlobalMaxPooling2D(), layers.Dense(10, activation="softmax"),
    ])  # fmt: skip
    _fit(model, x, y, epochs=2).save(folder / "model" / "digits.keras")
    save(folder, fresh, model.predict(fresh, verbose=0))


@add("real")
def tensorflow_module_iris(folder: Path) -> None:
    """A SavedModel of one's own function, without Keras."""
    x, fresh, y, _ = _split(*real_arrays.table("iris"))
    import numpy as np
    import tensorflow as tf

    class Nearest(tf.Module):
        """The class with the nearest centre."""

        def __init__(self) -> None:
            super().__init__()
            self.centres = tf.Variable(np.stack([x[y == one].mean(0) for one in range(3)]), dtype=tf.float32)

        @tf.function(input_signature=[tf.TensorSpec([None, 4], tf.float32, name="flowers")])
        def __call__(self, flowers: Any) -> Any:
            distances = tf.reduce_sum((flowers[:, None] - self.centres) ** 2, -1)
            return {"species": tf.argmin(distances, -1), "distances": tf.sqrt(distances)}

    model = Nearest()
    tf.saved_model.save(model, str(folder / "model"))
    save(folder, fresh, {name: one.numpy() for name, one in model(tf.constant(fresh, tf.float32)).items()})


@add("real")
def keras_origins_as_words(folder: Path) -> None:
    """A SavedModel whose input are words, which StringLookup finds in its list."""
    import numpy as np

    numbers, fresh, codes, fresh_codes, y, _ = _split(*real_arrays.cars())
    names = np.array(["Europe", "Japan", "USA"])
    import keras
    import tensorflow as tf
    from keras import layers

    first, second = keras.Input((3,), name="numbers"), keras.Input((1,), dtype="string", name="origin")
    scaled = layers.Normalization()
    scaled.adapt(numbers)
    word = layers.Embedding(4, 2)(layers.StringLookup(vocabulary=list(names))(second))
    both = layers.Concatenate()([scaled(first), layers.Flatten()(word)])
    model = keras.Model([first, second], layers.Dense(1)(layers.Dense(16, activation="relu")(both)))
    _fit(model, [numbers, tf.constant(names[codes[:, :1]])], y, "mse", 20).export(folder / "model", verbose=False)
    shown = {"numbers": fresh, "origin": names[fresh_codes[:, :1]]}
    save(folder, shown, model.predict([fresh, tf.constant(shown["origin"])], verbose=0))


@add("real", refused="earlier calls")
def tensorflow_running_mean(folder: Path) -> None:
    """A SavedModel that updates its mean during prediction."""
    import tensorflow as tf

    class Running(tf.Module):
        def __init__(self) -> None:
            super().__init__()
            self.mean = tf.Variable(tf.zeros(4))

        @tf.function(input_signature=[tf.TensorSpec([None, 4], tf.float32, name="flowers")])
        def __call__(self, flowers: Any) -> Any:
            self.mean.assign(0.9 * self.mean + 0.1 * tf.reduce_mean(flowers, 0))
            return {"centred": flowers - self.mean}

    tf.saved_model.save(Running(), str(folder / "model"))


@add("real", refused="TextVectorization|after the text")
def keras_text_vectorization(folder: Path) -> None:
    import numpy as np

    texts, languages = real_arrays.messages("de", "fr", "pl")
    x, _, y, _ = _split(np.array(texts), languages)
    import tensorflow as tf
    from keras import Sequential, layers

    words = layers.TextVectorization(500, output_sequence_length=8)
    words.adapt(x)
    model = Sequential([layers.Input((1,), dtype="string"), words, layers.Embedding(500, 8),
                        layers.GlobalAveragePooling1D(), layers.Dense(3, activation="softmax")])  # fmt: skip
    _fit(model, tf.constant(x[:, None]), y, epochs=1).export(folder / "model", verbose=False)


@add("real")
def keras_transformer_digits(folder: Path) -> None:
    """A transformer over the rows of images."""
    x, fresh, y, _ = _digits()
    x, fresh = x[..., 0] / 16, fresh[..., 0] / 16
    import keras
    from keras import layers

    given = keras.Input((8, 8))
    hidden = layers.Dense(16)(given)
    hidden = layers.LayerNormalization()(hidden + layers.MultiHeadAttention(2, 8)(hidden, hidden))
    hidden = layers.LayerNormalization()(hidden + layers.Dense(16)(layers.Dense(32, activation="gelu")(hidden)))
    model = keras.Model(given, layers.Dense(10, activation="softmax")(layers.Flatten()(hidden)))
    _fit(model, x, y).save(folder / "model" / "model.keras")
    save(folder, fresh, model.predict(fresh, verbose=0))


@add("real")
def keras_siamese_digits(folder: Path) -> None:
    """The distance of two images, by one network for both."""
    x, fresh, y, _ = _digits()
    import keras
    import numpy as np
    from keras import layers

    embed = keras.Sequential(
        [layers.Input((8, 8, 1)), layers.Conv2D(8, 3, activation="relu"), layers.Flatten(), layers.Dense(8)]
    )
    left, right = keras.Input((8, 8, 1), name="left"), keras.Input((8, 8, 1), name="right")
    apart = layers.Subtract()([embed(left), embed(right)])
    model = keras.Model({"left": left, "right": right}, layers.Dense(1, activation="sigmoid")(apart))
    pairs = {"left": x, "right": np.roll(x, 1, 0)}
    _fit(model, pairs, (y == np.roll(y, 1)).astype("float32"), "binary_crossentropy", 2)
    model.save(folder / "model" / "siamese.keras")
    shown = {"left": fresh, "right": np.roll(fresh, 1, 0)}
    save(folder, shown, model.predict(shown, verbose=0))


@add("real")
def keras_two_outputs_by_name(folder: Path) -> None:
    """Two outputs by name: a class and a number."""
    x, fresh, y, _ = _split(*real_arrays.table("cancer"))
    import keras
    from keras import layers

    given = keras.Input((30,), name="measures")
    hidden = layers.Dense(32, activation="selu")(layers.BatchNormalization()(given))
    outputs = {
        "benign": layers.Dense(1, activation="sigmoid", name="benign")(hidden),
        "radius": layers.Dense(1, name="radius")(hidden),
    }
    model = keras.Model(given, outputs)
    model.compile("adam", {"benign": "binary_crossentropy", "radius": "mse"})
    model.fit(x, {"benign": y, "radius": x[:, 0]}, epochs=10, verbose=0)
    model.save(folder / "model" / "model.keras")
    save(folder, fresh, model.predict(fresh, verbose=0))


def _legacy(folder: Path, name: str) -> None:
    """A file as Keras 2 writes it (tf_keras)."""
    os.environ["TF_USE_LEGACY_KERAS"] = "1"
    x, fresh, y, _ = _digits()
    sys.path.append(str(DATA))
    import tf_keras
    from tf_keras import layers

    given = tf_keras.Input((8, 8, 1))
    hidden = layers.BatchNormalization()(layers.Conv2D(8, 3, padding="same", activation="relu")(given))
    hidden = layers.Add()([hidden, layers.Conv2D(8, 3, padding="same", name="again")(hidden)])
    hidden = layers.Flatten()(layers.MaxPooling2D()(hidden))
    model = tf_keras.Model(given, layers.Dense(10, activation="softmax")(hidden))
    _fit(model, x, y).save(folder / "model" / name)
    save(folder, fresh, model.predict(fresh, verbose=0))


@add("real")
def keras_2_file(folder: Path) -> None:
    _legacy(folder, "model.keras")


@add("real")
def keras_2_h5(folder: Path) -> None:
    _legacy(folder, "model.h5")


if __name__ == "__main__":
    MODELS.main()
