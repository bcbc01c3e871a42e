"""The follower keeps a verified version through failures and lies, and obeys a recall."""

import socket
import threading
import time
from contextlib import contextmanager
from dataclasses import replace

import pytest

from harness.attackers.lying_registry import lying_registry
from harness.worlds.followers import follower_of, poll, polled
from harness.worlds.served_model import REF
from polyshare.client.fetching.copies import Policy
from polyshare.client.serving.copy_store import CopyStore
from polyshare.client.serving.hook import Hook
from polyshare.client.serving.link import Link
from polyshare.core.waiting import polls
from polyshare.errors import Conflict, Invalid, NotFound, Unavailable

pytestmark = pytest.mark.slow


def watcher(late, command):
    link = Link(late.home / "late", Hook(command, retry_seconds=0.01))
    return link, follower_of(late, prepare=lambda copy: copy, folder=link.copies, changed=link.point_to)


def calls_of(late, count):
    """The lines that the command has written, once there are so many."""
    path = late.home / "calls"
    for _ in polls(60, 0.01):
        if path.exists() and len(lines := path.read_text().splitlines()) >= count:
            return lines
    pytest.fail("the command did not run")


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
    poll(follower)
    assert changes == [None, "acme/late@1", "acme/late@2", "acme/late@3", "acme/late@1"]
    assert {path.name for path in late.home.glob("copies/*/")} == {late.versions[1].id, late.versions[3].id}


def test_rollback_that_fails_after_a_recall_gives_both_reasons(late):
    def prepare(copy):
        if copy.version == "acme/late@2":
            raise Invalid("it does not load")
        return copy.version

    follower = follower_of(late, prepare=prepare)
    poll(follower)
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
    poll(follower)
    late.move(2)
    assert polled(follower) == polled(follower) == "acme/late@1"
    late.add()
    late.move(3)
    assert polled(follower) == "acme/late@3"
    assert tried == ["acme/late@1", "acme/late@2", "acme/late@3"]


@pytest.mark.slow
def test_recall_lasts_through_a_restart_without_network(late):
    follower = follower_of(late)
    poll(follower)
    late.move(2)
    poll(follower)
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
    poll(follower)
    late.move(2)
    poll(follower)
    late.revoke(2)
    assert polled(follower) == "acme/late@1"
    late.add()
    late.move(3)
    poll(follower)
    late.revoke(1)
    late.revoke(3)
    assert "is revoked" in polled(follower)


def test_copy_that_was_revoked_and_erased_meanwhile_is_never_used(late):
    poll(follower_of(late))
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
    poll(follower)
    late.move(2)
    download = threading.Thread(target=follower.follow)
    download.start()
    late.revoke(1)
    follower.check_recall()
    with pytest.raises(Unavailable, match="revoked"):
        follower.current()
    may_end.set()
    download.join()
    assert polled(follower) == "acme/late@2"


@pytest.mark.slow
def test_changed_bytes_are_never_used(late):
    follower = follower_of(late)
    poll(follower)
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
        poll(follower)
        late.move(2)
        assert polled(follower) == "acme/late@2"
        liar.edits["fetch_asset"] = lambda document: old[0]
        assert polled(follower) == "acme/late@2"

        late.revoke(2)
        assert "acme/late@2 is revoked" in polled(follower)


def test_frozen_ledger_stops_it_after_max_age(late, monkeypatch):
    with lying_registry(late.profile) as liar:
        follower = follower_of(late, liar.profile, policy=Policy(max_age=600))
        poll(follower)
        poll(follower)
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
    link, follower = watcher(late, f'echo "[$POLYSHARE_VERSION]" $(cat "$POLYSHARE_LINK/number") >> {late.home}/calls')
    poll(follower)
    calls_of(late, 1)
    (link.path / "notes.txt").write_text("mine")
    late.add()
    for version in (2, 3):
        late.move(version)
        poll(follower)
        calls_of(late, version)
    late.revoke(3)
    poll(follower)
    calls = ["[acme/late@1] 1", "[acme/late@2] 2", "[acme/late@3] 3", "[]"]
    assert calls_of(late, 4) == calls
    assert not link.path.is_symlink()
    assert [path.read_text() for path in link.copies.glob("*/notes.txt")] == ["mine"]
    with pytest.raises(Conflict, match="exists"):
        Link(late.home / "calls")


def test_recall_removes_the_link_and_ends_a_command_that_hangs(late):
    link, follower = watcher(
        late, f'echo "[$POLYSHARE_VERSION]" >> {late.home}/calls; test -z "$POLYSHARE_VERSION" || sleep 600'
    )
    poll(follower)
    calls_of(late, 1)
    late.revoke(1)
    follower.check_recall()
    assert not link.path.is_symlink()
    assert calls_of(late, 2) == ["[acme/late@1]", "[]"]


def test_command_that_fails_runs_again(late):
    _, follower = watcher(late, f"echo run >> {late.home}/calls; test $(wc -l < {late.home}/calls) = 3")
    poll(follower)
    assert calls_of(late, 3) == ["run"] * 3


def test_copy_with_a_further_file_is_set_aside_and_downloaded_again(late):
    poll(follower_of(late))
    (late.home / "copies" / late.versions[1].id / "notes.txt").write_text("mine")
    assert polled(follower_of(late)) == "acme/late@1"
    assert [path.read_text() for path in late.home.glob("copies/*/notes.txt")] == ["mine"]


def test_servers_that_share_a_folder_get_their_own_shelves(tmp_path):
    stores = [CopyStore.below(tmp_path, subject) for subject in ("production", "production", "staging")]
    assert len({store.folder_of("a") for store in stores}) == 3


def test_recall_is_obeyed_while_the_ledger_sends_no_proof(late):
    with lying_registry(late.profile) as liar:
        follower = follower_of(late, liar.profile)
        poll(follower)
        liar.edits["prove"] = lambda proof: {}
        late.revoke(1)
        assert "acme/late@1 is revoked: backdoor" in polled(follower)


def test_followers_that_share_a_cache_share_its_recalls(late):
    first, second = (follower_of(late, folder=late.home / name) for name in "ab")
    assert polled(first) == polled(second) == "acme/late@1"
    stopped = follower_of(late, folder=late.home / "c")
    poll(stopped)
    late.revoke(1)
    first.check_recall()
    second.tick()
    with pytest.raises(Unavailable, match="revoked: backdoor"):
        second.current()
    with offline(late) as profile:
        restarted = follower_of(late, profile, folder=late.home / "c")
        restarted.start(1)
    with pytest.raises(Unavailable, match="revoked: backdoor"):
        restarted.current()


def test_followers_of_one_user_share_their_recalls(late):
    first, second = (follower_of(late, folder=late.home / name, cache=late.home / name) for name in "ab")
    assert polled(first) == polled(second) == "acme/late@1"
    late.revoke(1)
    first.check_recall()
    second.tick()
    with pytest.raises(Unavailable, match="revoked: backdoor"):
        second.current()


def test_revoked_translation_is_named_as_such(late):
    follower = follower_of(late, onnx=True)
    assert polled(follower) == "acme/late@1"
    translation = late.server.call("query_status", "GET", "/acme%2Flate@1").json["translation"]
    recalled = late.world.govern("revoke", translation, {"reason": "wrong opset"})
    assert recalled.aliases == [REF]
    late.world.settle()
    assert polled(follower) == f"{REF} is not available: the translation of acme/late@1 is revoked: wrong opset"


@pytest.mark.parametrize("revoked", ["model", "dataset"])
def test_recall_reaches_a_follower_whose_token_is_refused(late, revoked):
    poll(follower_of(late))
    follower = follower_of(late, replace(late.profile, token=late.server.token(exp=1)))
    assert polled(follower) == "acme/late@1"
    late.govern("revoke", late.dataset.id if revoked == "dataset" else late.versions[1].id, {"reason": "poisoned"})
    assert "revoked" in polled(follower)


def test_it_changes_over_to_a_replaced_translation(late):
    follower = follower_of(late, prepare=lambda copy: copy.document.id, onnx=True)
    before = polled(follower)
    with late.server.lock:
        replacement = late.world.post("translate", "/", {"model": late.versions[1].id, "opset": 15})
        late.world.settle()
    assert before != polled(follower) == replacement.id


def test_link_follows_the_clock_while_the_registry_hangs(late, monkeypatch):
    link = Link(late.home / "late")
    options = {"prepare": lambda copy: copy, "folder": link.copies, "changed": link.point_to, "policy": Policy(600)}
    poll(follower_of(late, **options))
    with late.server.lock:
        follower = follower_of(late, **options)
        follower.start(0.05)
        assert link.path.is_dir()
        later = time.time() + 700
        monkeypatch.setattr(time, "time", lambda: later)
        follower.tick()
        assert not link.path.is_symlink()
