"""The follower keeps a verified version through failures and lies, and obeys a recall."""

import socket
import threading
import time
from contextlib import contextmanager
from dataclasses import replace

import pytest

from polyshare.client.connection import Connection
from polyshare.client.copies import CopiedRegistry, Policy
from polyshare.disk.progress import Silent
from polyshare.errors import Conflict, Invalid, NotFound, Unavailable
from polyshare.serving.copy_store import CopyStore
from polyshare.serving.follower import Follower
from polyshare.serving.link import Link
from tests.support.lying_registry import lying_registry
from tests.support.served_model import REF


def follower_of(late, profile=None, *, prepare=lambda copy: copy.version, policy=None, ref=REF, folder=None, **options):
    registry = CopiedRegistry(Connection(profile or late.profile), policy or Policy(), False, Silent())
    store = CopyStore(folder or late.home / "copies", registry.describe(ref))
    store._lock.release()  # as if each follower's process ended before the next one starts
    return Follower(registry, ref, store, prepare, **options)


def polled(follower):
    """The version after a poll, or the reason why there is none."""
    follower.poll()
    try:
        return follower.current()
    except Unavailable as error:
        return error.message


@contextmanager
def offline(late):
    """A profile whose registry refuses connections. Each request is retried for two seconds."""
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        yield replace(late.profile, url=f"http://127.0.0.1:{closed.getsockname()[1]}")


def test_it_follows_moves_and_rollbacks_and_keeps_two_copies(late):
    late.add()
    changes = []
    follower = follower_of(late, changed=changes.append)
    for version in (1, 2, 3, 1):
        late.move(version)
        assert polled(follower) == f"acme/late@{version}"
    follower.poll()
    assert changes == [None, "acme/late@1", "acme/late@2", "acme/late@3", "acme/late@1"]
    assert {path.name for path in late.home.glob("copies/*/")} == {late.versions[1].id, late.versions[3].id}


def test_rollback_that_fails_after_a_recall_gives_both_reasons(late):
    def prepare(copy):
        if copy.version == "acme/late@2":
            raise Invalid("it does not load")
        return copy.version

    follower = follower_of(late, prepare=prepare)
    follower.poll()
    late.revoke(1)
    late.move(2)
    assert polled(follower).endswith("is revoked: backdoor; can't get the current version: it does not load")


def test_version_that_fails_to_load_is_skipped(late):
    tried = []

    def prepare(copy):
        tried.append(copy.version)
        if copy.version == "acme/late@2":
            raise Invalid("it does not load")
        return copy.version

    follower = follower_of(late, prepare=prepare)
    follower.poll()
    late.move(2)
    assert polled(follower) == polled(follower) == "acme/late@1"
    late.add()
    late.move(3)
    assert polled(follower) == "acme/late@3"
    assert tried == ["acme/late@1", "acme/late@2", "acme/late@3"]


@pytest.mark.slow
def test_recall_lasts_through_a_restart_without_network(late):
    follower = follower_of(late)
    follower.poll()
    late.move(2)
    follower.poll()
    with offline(late) as profile:
        assert polled(follower_of(late, profile)) == "acme/late@2"
    late.revoke(2)
    assert "acme/late@2 is revoked: backdoor" in polled(follower)
    with offline(late) as profile:
        assert "not available" in polled(follower_of(late, profile))
    late.move(1)
    assert polled(follower) == "acme/late@1"


def test_it_falls_back_only_to_a_version_that_is_not_revoked(late):
    follower = follower_of(late, fall_back=True)
    follower.poll()
    late.move(2)
    follower.poll()
    late.revoke(2)
    assert polled(follower) == "acme/late@1"
    late.add()
    late.move(3)
    follower.poll()
    late.revoke(1)
    late.revoke(3)
    assert "is revoked" in polled(follower)


def test_copy_that_was_revoked_and_erased_meanwhile_is_never_used(late):
    follower_of(late).poll()
    late.revoke(1)
    late.govern("erase", late.versions[1].id, {"confirm": late.versions[1].id})
    used = []
    assert "acme/late@1 is revoked" in polled(follower_of(late, prepare=used.append))
    assert used == []


def test_long_download_delays_no_recall(late):
    may_end = threading.Event()

    def prepare(copy):
        assert copy.version == "acme/late@1" or may_end.wait(60)
        return copy.version

    follower = follower_of(late, prepare=prepare)
    follower.poll()
    late.move(2)
    follower.poll(0)
    late.revoke(1)
    follower.poll(0)
    with pytest.raises(Unavailable, match="revoked"):
        follower.current()
    may_end.set()
    assert polled(follower) == "acme/late@2"


@pytest.mark.slow
def test_changed_bytes_are_never_used(late):
    follower = follower_of(late)
    follower.poll()
    late.add(weights=b"honest weights")
    late.server.damage(b"honest weights")
    late.move(3)
    assert polled(follower) == "acme/late@1"

    (late.home / "copies" / late.versions[1].id / "number").write_text("7")
    with offline(late) as profile:
        assert "not available" in polled(follower_of(late, profile))
    late.move(1)
    assert polled(follower_of(late)) == "acme/late@1"


def test_older_version_and_withheld_revocation_are_noticed(late):
    with lying_registry(late.profile) as liar:
        follower, old = follower_of(late, liar.profile), []
        liar.edits["fetch_asset"] = lambda document: old.append(document) or document
        follower.poll()
        late.move(2)
        assert polled(follower) == "acme/late@2"
        liar.edits["fetch_asset"] = lambda document: old[0]
        assert polled(follower) == "acme/late@2"

        late.revoke(2)
        assert "acme/late@2 is revoked" in polled(follower)


def test_frozen_ledger_stops_it_after_max_age(late, monkeypatch):
    with lying_registry(late.profile) as liar:
        follower = follower_of(late, liar.profile, policy=Policy(max_age=600))
        follower.poll()
        follower.poll()
        liar.frozen = {"fetch_asset", "prove"}
        late.revoke(1)
        assert polled(follower) == "acme/late@1"
        later = time.time() + 700
        monkeypatch.setattr(time, "time", lambda: later)
        assert "too old" in polled(follower)


@pytest.mark.slow
def test_start_fails_only_if_waiting_will_not_help(late):
    with pytest.raises(NotFound):
        follower_of(late, ref="acme/lte@production").start(1)
    with offline(late) as profile:
        follower = follower_of(late, profile)
        follower.start(1)
        with pytest.raises(Unavailable, match="refuses connections"):
            follower.current()


def test_link_is_switched_and_removed_and_users_files_stay(late):
    link = Link(late.home / "late", f'echo "[$POLYSHARE_VERSION]" $(cat "$POLYSHARE_LINK/number") >> {late.home}/calls')
    follower = follower_of(late, prepare=lambda copy: copy, folder=link.copies, changed=link.point_to)
    follower.poll()
    (link.path / "notes.txt").write_text("mine")
    late.add()
    for version in (2, 3):
        late.move(version)
        follower.poll()
    late.revoke(3)
    follower.poll()
    calls = ["[acme/late@1] 1", "[acme/late@2] 2", "[acme/late@3] 3", "[]"]
    assert (late.home / "calls").read_text().splitlines() == calls
    assert not link.path.is_symlink()
    assert [path.read_text() for path in link.copies.glob("*/notes.txt")] == ["mine"]
    with pytest.raises(Conflict, match="exists"):
        Link(late.home / "calls")


def test_recall_removes_the_link_even_if_the_command_fails(late):
    link = Link(late.home / "late", 'test -z "$POLYSHARE_VERSION"')
    follower = follower_of(late, prepare=lambda copy: copy, folder=link.copies, changed=link.point_to)
    follower.poll()
    assert link.path.is_dir()
    late.revoke(1)
    follower.poll()
    assert not link.path.is_symlink()


def test_copy_with_a_further_file_is_set_aside_and_downloaded_again(late):
    follower_of(late).poll()
    (late.home / "copies" / late.versions[1].id / "notes.txt").write_text("mine")
    assert polled(follower_of(late)) == "acme/late@1"
    assert [path.read_text() for path in late.home.glob("copies/*/notes.txt")] == ["mine"]


def test_servers_that_share_a_folder_get_their_own_shelves(tmp_path):
    stores = [CopyStore.below(tmp_path, subject) for subject in ("production", "production", "staging")]
    assert len({store.folder_of("a") for store in stores}) == 3


def test_recall_is_obeyed_while_the_ledger_sends_no_proof(late):
    with lying_registry(late.profile) as liar:
        follower = follower_of(late, liar.profile)
        follower.poll()
        liar.edits["prove"] = lambda proof: {}
        late.revoke(1)
        assert "acme/late@1 is revoked: backdoor" in polled(follower)
