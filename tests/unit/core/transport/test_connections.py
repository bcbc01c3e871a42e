"""The client's connections leave the user's other HTTP clients alone."""

import httpcore

from polyshare.core.transport.connections import Connections


def test_read_size_of_httpcore_is_not_changed() -> None:
    Connections()
    assert httpcore.HTTP11Connection.READ_NUM_BYTES == 64 * 1024
