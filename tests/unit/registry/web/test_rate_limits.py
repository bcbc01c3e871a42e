"""Callers above a limit get 429 with Retry-After, and hinder nobody else."""

from dataclasses import replace

import pytest

from harness.worlds.http_world import HttpWorld
from harness.worlds.world import ALICE, BOB
from polyshare.core.events import SWEEP_DUE, Event
from polyshare.registry.auth.request_counter import RequestCounter


@pytest.fixture
def http(tmp_path):
    http = HttpWorld(tmp_path)
    http.use(count_request=RequestCounter().count)
    configure(http, request_limit=3, failed_sign_in_limit=2)
    return http


def configure(http, **settings):
    http.use(settings=replace(http.world.ports.settings, **settings))


def statuses(http, count, path="/", **more):
    return [http.call("catalogue", "GET", path, **more).status for _ in range(count)]


def anonymous(http, *forwarded):
    return [statuses(http, 1, caller=None, headers={"x-forwarded-for": one})[0] for one in forwarded]


def test_each_caller_has_a_limit_of_their_own(http):
    for caller in (ALICE, None, BOB):
        assert statuses(http, 4, caller=caller) == [200, 200, 200, 429]
    configure(http, request_limit=0)
    assert statuses(http, 1) == [200]


def test_each_door_refuses_in_its_own_format(http):
    statuses(http, 3)
    plain, hub = http.call("mlaas", "GET", "/model/x"), http.call("hf", "GET", "/api/whoami-v2")
    page = http.call("page", "GET", "/", headers={"accept": "text/html"})
    for reply in (plain, hub, page):
        assert reply.status == 429
        assert 1 <= int(reply.headers["retry-after"]) <= 10
        assert b"more than 3 requests from you in 10 seconds" in reply.body
    assert plain.problem == "too-many-requests/unavailable"
    assert hub.headers["x-error-message"] == hub.json["error"]
    assert page.headers["content-type"].startswith("text/html")


def test_downloads_of_the_hubs_clients_count_only_after_their_allowance(http):
    configure(http, request_limit=1)

    def download():
        return http.call("hf", "GET", "/acme/parcels/resolve/main/rows.csv").status

    assert {download() for _ in range(100)} == {404}
    assert statuses(http, 1) == [200]
    assert 429 in (download(), download(), download())  # even if a window ends between two of them


def test_forwarded_address_counts_only_if_the_proxy_wrote_it(http):
    assert anonymous(http, *(f"192.0.2.{n}" for n in range(4))) == [200, 200, 200, 429]
    configure(http, client_address_header="X-Forwarded-For")
    assert anonymous(http, *(f"192.0.2.{n}, 192.0.2.9" for n in range(4)), "192.0.2.8") == [200, 200, 200, 429, 200]
    assert anonymous(http, *(f"2001:db8::{n}" for n in range(4)), "2001:db8:0:1::") == [200, 200, 200, 429, 200]


def test_failed_sign_ins_lock_out_nobody_with_valid_credentials(http):
    assert statuses(http, 3, token="wrong") == [401, 401, 429]
    assert http.call("page", "POST", "/join", {"code": "wrong"}, caller=None).status == 429
    assert statuses(http, 1) == statuses(http, 1, caller=None) == [200]
    assert statuses(http, 1, "/usage", caller=None) == [401]  # the challenge, after which some clients sign in


def test_jobs_events_and_probes_are_not_limited(http):
    http.world.model(http.world.dataset().id)
    http.world.deliver()
    (job,) = http.world.runner.queue.values()
    for _ in range(5):
        assert http.call("complete_job", "POST", f"/{job.id}/start", {"attempt": 1}, token=job.token).status == 200
        assert http.call("complete_job", "POST", f"/{job.id}/start", {"attempt": 1}, token="replaced").status == 401
        assert http.event("sweep", Event(SWEEP_DUE, "1")).status == 204
        assert statuses(http, 1, "/healthz", caller=None) == [200]
