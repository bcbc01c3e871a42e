"""Makes a Keras model compute in float32 instead of float16 or bfloat16 (the half types).

Each layer gets the type in which it computes from its policy, such as mixed_float16. So this module patches the
policies.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from unittest import mock

import keras

from polyshare.toolkit.precision import HALF_TYPES


@contextmanager
def in_float32() -> Iterator[set[str]]:
    """Make all layers compute in float32 in this block. Yields a set that collects the replaced half types."""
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
