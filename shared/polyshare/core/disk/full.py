"""Reports a full disk as a temporary failure, which clients retry."""

from __future__ import annotations

import errno
from collections.abc import Iterator
from contextlib import contextmanager

from polyshare.errors import Unavailable

NO_SPACE = (errno.ENOSPC, errno.EDQUOT)


def full_disk(owner: str) -> Unavailable:
    """Returns the error for a full disk of `owner`.

    Jobs retry until there is room. A person's client sees the field `disk_full`, and soon reports the error.
    """
    return Unavailable(f"the disk of {owner} is full: free some space on it (see polyshare doctor)", disk_full=True)


@contextmanager
def unavailable_if_full(owner: str) -> Iterator[None]:
    """Raises Unavailable instead of an OSError that means a full disk. `owner` is the part that writes there."""
    try:
        yield
    except OSError as error:
        if error.errno not in NO_SPACE:
            raise
        raise full_disk(owner) from error
