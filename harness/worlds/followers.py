"""Followers of the model of served_model.py, which poll only when a test says so."""

from harness.worlds.served_model import REF
from polyshare.client.calls.connection import Connection
from polyshare.client.fetching.copies import CopiedRegistry, Policy
from polyshare.client.serving.copy_store import CopyStore
from polyshare.client.serving.follower import Follower
from polyshare.core.disk.progress import Silent
from polyshare.errors import Unavailable


def follower_of(
    late,
    profile=None,
    *,
    prepare=lambda copy: copy.version,
    policy=None,
    ref=REF,
    folder=None,
    cache=None,
    onnx=False,
    **options,
):
    registry = CopiedRegistry(Connection(profile or late.profile), policy or Policy(), onnx, Silent())
    store = CopyStore(folder or late.home / "copies", registry.describe(ref), cache or late.home)
    store._lock.release()  # as if each follower's process ended before the next one starts
    return Follower(registry, ref, store, prepare, **options)


def poll(follower):
    follower.check_recall()
    follower.follow()


def polled(follower):
    """The version after a poll, or the reason why there is none."""
    poll(follower)
    try:
        return follower.current()
    except Unavailable as error:
        return error.message
