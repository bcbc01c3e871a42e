"""Widens a model of Keras. Each layer asks its policy, such as mixed_float16, for the type in which it computes."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from unittest import mock

import keras

from polyshare.toolkit.precision import HALF_TYPES


@contextmanager
def in_float32() -> Iterator[set[str]]:
    """Yields the half types that layers would have used in the block."""
    original = keras.DTypePolicy.compute_dtype.fget
    replaced = set()

    def compute_dtype(policy: keras.DTypePolicy) -> str:
        own = str(original(policy))
        if own not in HALF_TYPES:
            return own
        replaced.add(own)
        return "float32"

    with mock.patch.object(keras.DTypePolicy, "compute_dtype", property(compute_dtype)):
        yield replaced
