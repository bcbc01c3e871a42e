"""Traces Keras's layers for texts and categories in a form that has an exact translation.

A FeatureSpace consists of these layers. Their own code uses ragged tensors, sparse tensors and hashes, which
tf2onnx 1.17.0 can't convert.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import numpy as np
import tensorflow as tf
from keras import layers

from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.networks import graph
from polyshare.toolkit.programs.translators.tensorflow import onnx_nodes, text_tokens

_MAX_CROSSED = 4_000_000  # combinations of categories in one table
_SCATTER_OPSET = 16  # the first in which ScatterElements adds
_KEEPS_VALUES = ("Identity", "Cast", "Reshape", "ExpandDims", "Squeeze")
_ABSENT = -1  # the index of a masked value, which no encoding counts


class Substitutes:
    """Replaces the layers' `call` during one trace.

    It also collects `hints` by the names of the traced inputs: facts for generating test values, such as a vocabulary.
    """

    def __init__(self, opset: int) -> None:
        self.hints: dict[str, dict[str, Any]] = {}
        self._opset = opset
        self._sizes: dict[Any, int] = {}  # for each tensor of indexes, the number of its possible values
        self._substitutes: dict[Any, Callable[..., Any]] = {
            layers.TextVectorization: self._vectorised,
            layers.StringLookup: self._looked_up,
            layers.IntegerLookup: self._looked_up,
            layers.Discretization: self._binned,
            layers.CategoryEncoding: self._category_encoded,
            layers.HashedCrossing: self._crossed,
            layers.Hashing: self._hashed,
        }
        self._originals = {kind: kind.call for kind in self._substitutes}
        self._refusal: Unsupported | None = None

    @contextmanager
    def installed(self) -> Iterator[None]:
        """Use the substitutes within this context. Raises Unsupported for a layer without a translation."""
        for kind, substitute in self._substitutes.items():
            kind.call = _as_method(substitute)
        try:
            yield
        except Exception as error:  # Keras and TensorFlow bury a refusal in errors of their own
            if self._refusal:
                raise self._refusal from error
            raise
        finally:
            for kind, original in self._originals.items():
                kind.call = original

    def _vectorised(self, layer: Any, inputs: Any) -> Any:
        config = layer.get_config()
        if config["split"] is None:
            raise self._refused(layer, "has split=None: use StringLookup for whole texts")
        if config["ragged"] or config["sparse"]:
            raise self._refused(layer, "returns a ragged or sparse tensor, which ONNX lacks: remove that option")
        if inputs.shape[1:].num_elements() != 1:
            raise self._refused(layer, "gets several texts in each row: give it an input of the shape (1,)")
        self._check_opset(layer)
        vocabulary = list(map(str, self._vocabulary(layer)))
        self._hint(inputs, text=_some(vocabulary))
        tokens = text_tokens.numbers(tf.reshape(inputs, [-1]), vocabulary, config)
        if config["output_mode"] != "int":  # these modes have no index for padding
            return self._lookup_encoded(layer._lookup_layer, tokens - 1)
        if length := config["output_sequence_length"]:
            return tf.reshape(text_tokens.padded(tokens, length)[:, :length], [-1, length])
        return tokens

    def _looked_up(self, layer: Any, inputs: Any) -> Any:
        if layer.invert:
            return self._original(layer, inputs)
        takes_texts = isinstance(layer, layers.StringLookup)
        values = inputs if takes_texts else tf.cast(inputs, tf.int64)
        known: list[Any] = list(map(str if takes_texts else int, self._vocabulary(layer)))
        size = _vocabulary_size(layer)
        numbers = {value: number for number, value in enumerate(known, size - len(known))}
        if layer.mask_token is not None:
            numbers[layer.mask_token] = 0 if layer.output_mode == "int" else _ABSENT
        examples = _some(list(numbers))
        if layer.num_oov_indices:
            examples.append("?" if takes_texts else max(known) + 1)
        self._hint(inputs, categories=examples)
        indexes = self._indexes(layer, values, numbers, size - len(known) - layer.num_oov_indices)
        return self._lookup_encoded(layer, indexes)

    def _indexes(self, layer: Any, values: Any, numbers: dict[Any, int], first_unknown: int) -> Any:
        if layer.num_oov_indices == 0:  # as in Keras, an unknown value is an error: its position is out of bounds
            positions = {value: position for position, value in enumerate(numbers)}
            found = onnx_nodes.looked_up(values, positions, len(positions))
            return tf.gather(tf.constant(list(numbers.values()), tf.int64), found)
        indexes = onnx_nodes.looked_up(values, numbers, first_unknown)
        if layer.num_oov_indices == 1:
            return indexes
        if values.dtype == tf.string or layer.oov_method == "farmhash":
            raise self._refused(layer, "hashes unknown values, which ONNX can't: train with num_oov_indices=1")
        count = tf.constant(layer.num_oov_indices, tf.int64)
        offsets = onnx_nodes.apply(onnx_nodes.operator("Mod"), [values, count], tf.int64, values.shape)
        return indexes + offsets * tf.cast(tf.equal(indexes, first_unknown), tf.int64)

    def _lookup_encoded(self, layer: Any, indexes: Any) -> Any:
        size = layer.max_tokens if layer.pad_to_max_tokens else _vocabulary_size(layer)
        if layer.output_mode == "tf_idf":
            weights = layer.idf_weights_const
            return self._encoded(layer, indexes, size, weights.dtype) * weights
        return self._encoded(layer, indexes, size, tf.int64)

    def _binned(self, layer: Any, inputs: Any) -> Any:
        """Replaces Discretization. TensorFlow keeps the boundaries in float32, and puts NaN into the last bin."""
        boundaries = np.array(layer.bin_boundaries, dtype=np.float32)
        if len(boundaries):
            margin = float(np.ptp(boundaries)) / 4 or 1.0
            self._hint(inputs, range=[float(boundaries[0]) - margin, float(boundaries[-1]) + margin])
        values = inputs if inputs.dtype == tf.float64 else tf.cast(inputs, tf.float32)
        is_below = tf.expand_dims(values, -1) < tf.cast(boundaries, values.dtype)
        indexes = len(boundaries) - tf.reduce_sum(tf.cast(is_below, tf.int64), axis=-1)
        return self._encoded(layer, indexes, len(boundaries) + 1, layer.output_dtype)

    def _category_encoded(self, layer: Any, inputs: Any, count_weights: Any = None) -> Any:
        if count_weights is not None:
            return self._original(layer, inputs, count_weights)
        self._hint(inputs, between=[0, layer.num_tokens - 1])
        return self._encoded(layer, tf.cast(inputs, tf.int64), layer.num_tokens, layer.dtype)

    def _crossed(self, layer: Any, inputs: Sequence[Any]) -> Any:
        indexes = self._tabulated(layer, inputs, self._original)
        return self._encoded(layer, indexes, layer.num_bins, layer.compute_dtype)

    def _hashed(self, layer: Any, inputs: Any) -> Any:
        indexes = self._tabulated(layer, [inputs], lambda copy, columns: self._original(copy, columns[0]))
        return self._encoded(layer, indexes, layer.num_bins, layer.dtype)

    def _tabulated(self, layer: Any, inputs: Sequence[Any], call: Callable[[Any, list[Any]], Any]) -> Any:
        """Look up the layer's own hashes of all combinations of its inputs, which must be indexes of other layers."""
        sizes = [self._sizes.get(_source(one).ref(), 0) for one in inputs]
        if not all(sizes):
            raise self._refused(
                layer,
                "hashes raw values, and ONNX has no hash function: pass them through StringLookup or IntegerLookup "
                "first; in a FeatureSpace, use string_categorical or integer_categorical",
            )
        if math.prod(sizes) > _MAX_CROSSED:
            raise self._refused(layer, f"hashes over {_MAX_CROSSED} combinations of categories: set their max_tokens")
        with tf.init_scope():
            copy = type(layer).from_config(layer.get_config() | {"output_mode": "int", "dtype": "int64"})
            combinations = np.indices(sizes).reshape(len(sizes), -1, 1)
            hashes = np.ravel(call(copy, list(map(tf.constant, combinations))))
        position = tf.cast(inputs[0], tf.int64)
        for one, size in zip(inputs[1:], sizes[1:], strict=True):
            position = position * size + tf.cast(one, tf.int64)
        return tf.gather(hashes, position)

    def _encoded(self, layer: Any, indexes: Any, size: int, dtype: Any) -> Any:
        """Encode indexes in the layer's output mode, such as one_hot. An index outside `range(size)` counts nowhere."""
        if layer.output_mode == "int":
            self._sizes[_source(indexes).ref()] = size
            return tf.cast(indexes, dtype)
        is_single = indexes.shape.rank > 1 and indexes.shape[-1] == 1
        choices = np.arange(size, dtype=np.int64)
        if layer.output_mode == "one_hot" or (is_single and indexes.shape.rank == 2):
            return tf.cast(tf.equal(indexes if is_single else tf.expand_dims(indexes, -1), choices), dtype)
        if indexes.shape.rank != 2:
            raise self._refused(layer, f"counts values of the shape {indexes.shape}: give it (rows, values)")
        self._check_opset(layer)
        is_counted = tf.cast(tf.logical_and(indexes > _ABSENT, indexes < size), tf.int64)
        counts = onnx_nodes.scattered(is_counted, indexes * is_counted, size)
        return tf.cast(counts > 0 if layer.output_mode == "multi_hot" else counts, dtype)

    def _vocabulary(self, layer: Any) -> list[Any]:
        with tf.init_scope():
            vocabulary = list(layer.get_vocabulary(include_special_tokens=False))
        if not vocabulary:
            raise self._refused(layer, "has no vocabulary: call its adapt(), and save the model as a .keras file")
        return vocabulary

    def _original(self, layer: Any, *arguments: Any) -> Any:
        call = next(call for kind, call in self._originals.items() if isinstance(layer, kind))
        return call(layer, *arguments)

    def _hint(self, tensor: Any, **hints: Any) -> None:
        if tf.is_symbolic_tensor(tensor):
            self.hints.setdefault(_source(tensor).op.name, hints)

    def _check_opset(self, layer: Any) -> None:
        if self._opset < _SCATTER_OPSET:
            raise self._refused(layer, f"needs opset {_SCATTER_OPSET} or newer")

    def _refused(self, layer: Any, cause: str) -> Unsupported:
        message = f"the layer {layer.name!r} ({type(layer).__name__}) {cause}"
        self._refusal = Unsupported(message)
        return Unsupported(message)


def _as_method(substitute: Callable[..., Any]) -> Any:
    @tf.autograph.experimental.do_not_convert
    def call(layer: Any, inputs: Any, *others: Any, **named: Any) -> Any:
        return substitute(layer, inputs, *others, **named)

    return call


def _vocabulary_size(layer: Any) -> int:
    with tf.init_scope():
        return int(layer.vocabulary_size())


def _source(tensor: Any) -> Any:
    """The tensor from which this one has its values."""
    while tf.is_symbolic_tensor(tensor) and tensor.op.type in _KEEPS_VALUES:
        tensor = tensor.op.inputs[0]
    return tensor


def _some(values: list[Any]) -> list[Any]:
    return values[:: math.ceil(len(values) / graph.MAX_WORDS)]
