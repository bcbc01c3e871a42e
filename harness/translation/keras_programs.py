"""Programs whose Keras models prepare texts and categories themselves, for the environment translator-tensorflow."""

from __future__ import annotations

import json
from pathlib import Path

import keras
import numpy as np
import tensorflow as tf
from keras import layers
from keras.utils import FeatureSpace

from harness.translation.own_answers import main, record

CORPUS = ["The kiln's hot, the clay is red.", "ÜBER größe: red clay", "a red-hot pot", "the pot is a pot", "陶器 3.14"]
ODD_TEXTS = ["", " ", "?!", "THE\tKILNS\n\x0bhot", "über Über", "re.d  cl-ay ! is", "red\xa0clay", "cla clayy [UNK] 陶"]


def save(model, rows):
    """Save a model, raw rows by input, and its answers. Its only output is that of the layer `answer`."""
    model.save("model.keras")
    Path("../rows.json").write_text(json.dumps({name: np.asarray(one).tolist() for name, one in rows.items()}))
    tensors = {name: tf.constant(one) for name, one in rows.items()}
    record({"answer": model(tensors if len(tensors) > 1 else next(iter(tensors.values())))})


def texts():
    random = np.random.default_rng(0)
    pieces = [*" ".join(CORPUS).split(), *ODD_TEXTS, *[" "] * 20]
    mixed = ["".join(random.choice(pieces, 12)) for _ in range(100)]
    return {"text": [*CORPUS, *ODD_TEXTS, *mixed]}


def vectoriser(**options):
    layer = layers.TextVectorization(**options)
    layer.adapt(CORPUS)
    return layer


def joined(parts):
    return layers.Concatenate(name="answer")([keras.ops.cast(one, "float32") for one in parts])


def text_options():
    text = keras.Input((), dtype="string", name="text")
    options = [
        {"output_sequence_length": 9, "ngrams": (3, 1)},
        {"output_mode": "multi_hot", "standardize": "lower", "max_tokens": 30, "pad_to_max_tokens": True},
        {"output_mode": "count", "split": "character", "standardize": "strip_punctuation", "ngrams": 2},
        {"output_mode": "tf_idf", "ngrams": 2, "max_tokens": 20},
    ]
    save(keras.Model(text, joined([vectoriser(**one)(text) for one in options])), texts())


def text_sequential():
    """Its texts have any length, and it has no Input."""
    after = [layers.Embedding(30, 4), layers.GlobalAveragePooling1D(), layers.Dense(2, name="answer")]
    model = keras.Sequential([vectoriser(), *after])
    model.compile(loss=lambda true, predicted: (true - predicted) ** 2)
    model(tf.constant(CORPUS))
    save(model, texts())


def table(seed, clays):
    random = np.random.default_rng(seed)
    return {
        "clay": random.choice(clays, (60, 1)),
        "shelf": random.choice([3, 5, 8], (60, 1)),
        "batch": random.integers(-9, 90, (60, 1)),
        "heat": random.integers(880, 920, (60, 1)).astype("float32"),
        "minutes": random.normal(40, 8, (60, 1)).astype("float32"),
    }


def _with_feature_space(clay):
    features = {
        "clay": clay,
        "shelf": FeatureSpace.integer_categorical(num_oov_indices=0),
        "batch": FeatureSpace.integer_categorical(num_oov_indices=3),
        "heat": FeatureSpace.float_discretized(num_bins=5),
        "minutes": "float_normalized",
    }
    space = FeatureSpace(features, crosses=[("clay", "heat"), ("shelf", "batch")], crossing_dim=8)
    space.adapt(tf.data.Dataset.from_tensors(table(0, ["red", "grün"])))
    model = keras.Model(space.get_inputs(), layers.Dense(3, name="answer")(space.get_encoded_features()))
    save(model, table(1, ["red", "grün", "black"]))


def feature_space():
    _with_feature_space("string_categorical")


def hashed_feature():
    _with_feature_space(FeatureSpace.string_hashed(4))


def lookups():
    inputs = {
        "tags": keras.Input((3,), dtype="string", name="tags"),
        "size": keras.Input((1,), dtype="int64", name="size"),
    }
    tags = ["a", "b"]
    parts = [
        layers.StringLookup(vocabulary=tags, mask_token="", output_mode="count")(inputs["tags"]),
        layers.Hashing(5)(layers.StringLookup(vocabulary=tags, mask_token="")(inputs["tags"])),
        layers.IntegerLookup(vocabulary=[2, 1], output_mode="one_hot")(inputs["size"]),
        layers.Discretization([1, 2.5], output_mode="one_hot")(inputs["size"]),
        layers.CategoryEncoding(4, output_mode="one_hot")(inputs["size"]),
    ]
    rows = {"tags": [["a", "a", ""], ["b", "c", "d"], ["", "", ""]], "size": [[1], [3], [0]]}
    save(keras.Model(inputs, joined(parts)), rows)


def shouted(text):
    return tf.strings.upper(text)


def custom_standardisation():
    text = keras.Input((1,), dtype="string")
    keras.Model(text, layers.TextVectorization(standardize=shouted, vocabulary=["A"])(text)).save("model.keras")


if __name__ == "__main__":
    keras.utils.set_random_seed(0)
    main([text_options, text_sequential, feature_space, hashed_feature, lookups, custom_standardisation])
