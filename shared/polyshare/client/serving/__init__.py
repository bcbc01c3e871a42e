"""Keeps a verified model on a user's machine, and predicts with it.

`model` loads a model, and `runtime` opens its files. A `follower` replaces the model when its alias moves, and stops
using it when it is recalled, which means that it or a source is revoked. `link` does the same for programs that read
the files themselves. `server` answers predictions over HTTP, and `knative` and `rollout` put that server on a cluster.
"""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.client.calls.connection import Connection
    from polyshare.client.fetching.copies import (
        CopiedRegistry,
        Copy,
        Policy,
        for_predictor,
        has_proofs,
        required,
        verified,
    )
    from polyshare.client.files.notebook import Logged
    from polyshare.client.serving.copy_store import CopyStore
    from polyshare.client.serving.driver import Listener, poll
    from polyshare.client.serving.follower import Follower
    from polyshare.client.serving.hook import Hook
    from polyshare.client.serving.knative import knative_objects
    from polyshare.client.serving.link import Link
    from polyshare.client.serving.model import Model, from_folder, is_folder, load
    from polyshare.client.serving.rollout import apply_rollout
    from polyshare.client.serving.runtime import RuntimeOptions
    from polyshare.client.serving.server.server import reserve_port, run_server
else:
    __getattr__, __dir__ = import_on_use(__file__)
