"""Trains a network with Keras on TensorFlow: the default trainer of uv:tensorflow.

network.py describes data and parameters. Writes model.h5 (reproducible byte for byte, unlike .keras and SavedModel),
signature.json and metrics.json.
"""

from __future__ import annotations

import os
from typing import Any

# Thread count and oneDNN change the order of sums, and so the weights.
os.environ.update(TF_ENABLE_ONEDNN_OPTS="0", TF_CPP_MIN_LOG_LEVEL="3", KERAS_BACKEND="tensorflow")

import keras
import numpy as np
import tensorflow as tf
from keras import layers

from polyshare.toolkit.programs.trainers.common import data, network

ACTIVATIONS = {"relu": "relu", "tanh": "tanh", "logistic": "sigmoid", "identity": "linear"}


def fit(plan: network.NetworkPlan, rows: network.NetworkRows) -> tuple[network.Predict, dict[str, Any]]:
    """Train the network and save it."""
    tf.config.threading.set_intra_op_parallelism_threads(1)
    tf.config.threading.set_inter_op_parallelism_threads(1)
    tf.config.experimental.enable_op_determinism()
    keras.utils.set_random_seed(plan.seed)
    model = _network(plan, rows) if rows.base is None else keras.models.load_model(rows.base.file, compile=False)
    if rows.base is not None and not rows.base.same_outputs:
        answer = layers.Dense(rows.outputs, "softmax", name="probabilities")(model.layers[-2].output)
        model = keras.Model(model.inputs, answer)
    loss = "sparse_categorical_crossentropy" if plan.classifies else _scaled_error(rows.factor)
    model.compile(keras.optimizers.Adam(plan.learning_rate_init), loss)
    train, test = ~rows.held_out, rows.held_out

    def epoch() -> float:
        given = {"sample_weight": rows.weights[train], "batch_size": plan.batch_size, "verbose": 0}
        return float(model.fit(rows.x[train], rows.y[train], **given).history["loss"][0])

    def measure() -> float:
        return float(model.evaluate(rows.x[test], rows.y[test], sample_weight=rows.weights[test], verbose=0))

    model.set_weights(network.epochs(plan, epoch, measure if test.any() else None, model.get_weights))
    model.compiled = False  # the optimiser's state is not part of the model
    model.save(data.ROOT / "model" / "model.h5", include_optimizer=False)
    description = {"framework": "tensorflow", "framework_version": tf.__version__, "model": "model.h5"}
    return lambda x: np.asarray(model(x, training=False)), description


def _network(plan: network.NetworkPlan, rows: network.NetworkRows) -> Any:
    inputs = keras.Input((rows.x.shape[1],), name="X")
    hidden = layers.Normalization(mean=rows.mean.tolist(), variance=(rows.deviation**2).tolist())(inputs)
    for size in plan.hidden_layer_sizes:
        hidden = layers.Dense(size, ACTIVATIONS[plan.activation])(hidden)
    if plan.classifies:
        return keras.Model(inputs, layers.Dense(rows.outputs, "softmax", name="probabilities")(hidden))
    answer = layers.Rescaling(rows.factor, rows.offset, name="prediction")(layers.Dense(1)(hidden))
    return keras.Model(inputs, answer)


def _scaled_error(factor: float) -> Any:
    """The mean squared error of answers in units of the target's deviation, so that one rate fits all targets."""
    return lambda y, answer: keras.ops.mean(keras.ops.square((answer - y) / factor))


def main() -> None:
    data.main(lambda: network.train(fit))
