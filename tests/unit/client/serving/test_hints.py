"""A hint makes a follower ask for a proof, and never replaces one."""

import threading
import time
from contextlib import suppress

import pytest

from harness.worlds.followers import follower_of, polled
from harness.worlds.served_model import REF, served
from polyshare.client.calls import queries
from polyshare.client.calls.connection import Connection
from polyshare.client.fetching.copies import Policy
from polyshare.client.serving.schedule import Schedule
from polyshare.core.api import Hint, RevokedDocument
from polyshare.core.waiting import wait_until


def hint_for(late, follower):
    return queries.hint(Connection(late.profile), REF, follower.in_use().document.address, None, 0)


def test_recall_that_the_proof_lacks_is_checked_again(late):
    follower = follower_of(late)
    polled(follower)
    contract = follower.in_use().contract
    assert not follower.check_recall(Hint(cursor="1", contract=contract, revoked_contracts=[contract]))
    assert follower.current() == "acme/late@1"
    assert follower.check_recall(hint_for(late, follower))


def test_hint_about_another_copy_recalls_nothing(late):
    follower = follower_of(late)
    polled(follower)
    stale = Hint(cursor="1", contract=late.versions[2].address, revoked=RevokedDocument("backdoor", 1, False))
    assert follower.check_recall(stale)
    assert follower.current() == "acme/late@1"


@pytest.mark.parametrize("allow_revoked", [False, True])
def test_revoked_source_is_a_recall_unless_it_is_allowed(late, allow_revoked):
    follower = follower_of(late, policy=Policy(allow_revoked=allow_revoked), onnx=True)
    polled(follower)
    late.govern("revoke", late.dataset.id, {"reason": "poisoned"})
    assert follower.check_recall(hint_for(late, follower))
    assert (follower.in_use() is not None) == allow_revoked


@pytest.mark.slow
def test_server_renews_its_proof_for_max_age_while_it_waits(late):
    def is_refusing():
        late.server.clock.time = time.time()
        return server.http.get("/readyz").status_code != 200

    late.server.clock.time = time.time()
    with served(late.environ, REF, "--max-age", "15s") as server:
        assert wait_until(lambda: not is_refusing(), 30, pause=0.2)
        assert not wait_until(is_refusing, 16, pause=0.2)
        late.revoke(1)
        assert wait_until(lambda: "revoked: backdoor" in server.http.get("/").text, 30, pause=0.1)


def test_schedule_retries_until_a_success_and_then_rests_until_it_is_asked():
    schedule, outcomes = Schedule(3600, 0.01, 0.02), [False, False, True, True]

    def repeat():
        with suppress(IndexError):
            schedule.repeat(lambda: outcomes.pop(0))

    thread = threading.Thread(target=repeat, daemon=True)
    thread.start()
    for left in (1, 0):
        schedule.run_within(0)
        assert wait_until(lambda left=left: len(outcomes) == left, 30, pause=0.01)
        time.sleep(0.1)
        assert len(outcomes) == left
    schedule.run_within(0)
    thread.join()
