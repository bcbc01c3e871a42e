"""Records whose code a training runs, which is called the training's origin.

A machine without Linux namespaces can't isolate a job, so only the code of the machine's user may run there.

A training's request records the origin, so the journal and the ledger keep it, whatever happens to other assets. All
readers of the model get that request. So the origin names no asset, and has only a digest of the author's name.
"""

from __future__ import annotations

from hashlib import sha256
from typing import TypedDict


class Origin(TypedDict):
    author: str  # the `author_digest` of the user who first registered the source; without one, of the registrant
    foreign_inputs: bool  # whether its packages or its input models have code of others than its registrant


def author_digest(user: str) -> str:
    return sha256(f"polyshare/author/1 {user}".encode()).hexdigest()


def is_own_source(user: str, origin: Origin) -> bool:
    return origin["author"] == author_digest(user)


def is_own_code(user: str, registrant: str, origin: Origin | None) -> bool:
    """Whether an asset has only the user's code. Only trainings have an origin.

    A model's files and its work files can contain any code that its training ran.
    """
    if registrant != user:
        return False
    return origin is None or (is_own_source(user, origin) and not origin["foreign_inputs"])
