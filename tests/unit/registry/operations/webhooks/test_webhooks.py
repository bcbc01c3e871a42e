"""Which events a receiver gets, and what happens if it fails."""

import json
from dataclasses import replace
from email.utils import formatdate

import pytest
import sqlalchemy as sa

from harness.servers.receiver import receiving
from harness.worlds.catalogue_copies import note_as_compared
from harness.worlds.http_world import ISSUER, HttpWorld
from harness.worlds.world import ADMIN, ALICE, BOB, CAROL, READER
from polyshare.core.domain.assets import Caller, Role
from polyshare.registry.auth.tokens import AcceptedIssuer, TokenAuthenticator
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.catalogue.tables import audit, deliveries, webhooks
from polyshare.registry.operations.webhooks.delivery import RETRY_SECONDS

DAY = 86_400


@pytest.fixture
def http(tmp_path):
    http = HttpWorld(tmp_path)
    http.use(settings=replace(http.world.ports.settings, webhook_destinations="127.0.0.1"))
    return http


@pytest.fixture
def receiver():
    with receiving() as receiver:
        yield receiver


def add(http, receiver, caller=READER, token="", **more):
    reply = http.call("webhooks", "POST", "/", {"url": receiver.url, **more}, caller=caller, token=token)
    assert reply.status == 201, reply
    return reply.json


def shown(http, caller=READER):
    (found,) = http.call("webhooks", "GET", "/", caller=caller).json["webhooks"]
    return found


def later(world, seconds):
    world.clock.time += seconds
    world.sweep()
    world.settle()


def test_each_change_sends_one_event(http, receiver, database, request):
    world = http.world
    world.catalogue = SqlCatalogue(note_as_compared(database))
    request.addfinalizer(world.catalogue.close)
    http.use(catalogue=world.catalogue)
    add(http, receiver)
    digits = world.dataset(name="digits")
    world.settle()
    assert receiver.events[0]["data"]["address"] == digits.address
    assert receiver.take() == [("dataset.registered", "acme/digits@1")]
    world.imported(name="copy")
    world.settle()
    assert receiver.take() == [("model.imported", "acme/copy@1")]
    model = world.model(digits.id, name="forest", parameters={"framework": "scikit-learn"})
    world.settle(sweeps=1)
    translation = http.call("query_status", "GET", f"/{model.id}").json["translation"]
    assert receiver.events[1]["data"]["translation_of"] == "acme/forest@1"
    assert receiver.take() == [("model.trained", "acme/forest@1"), ("model.translated", translation)]
    for _ in range(2):
        world.govern("alias", model.id, {"alias": "live"})
    world.govern("unalias", "acme%2Fforest@live", {})
    world.settle()
    assert [(one["data"]["alias"], one["data"]["removed"]) for one in receiver.events] == [
        ("live", False),
        ("live", True),
    ]
    assert receiver.take() == [("alias.changed", "acme/forest@1")] * 2
    world.govern("revoke", model.id, {"reason": "backdoor"})
    world.settle()
    assert {one["data"]["reason"] for one in receiver.events} == {"backdoor"}
    assert receiver.take() == [("asset.revoked", "acme/forest@1"), ("asset.revoked", translation)]
    world.govern("cancel", world.model(digits.id, name="stopped").id, {})
    world.settle(sweeps=1)
    assert receiver.events[0]["data"]["reason"] == "cancelled by alice"
    assert receiver.take() == [("asset.failed", "acme/stopped@1")]


def test_a_subscription_selects_events_and_names(http, receiver):
    world = http.world
    add(http, receiver, on=["translated", "dataset"], only="acme/forest")
    digits = world.dataset(name="digits")
    wanted, _ = (
        world.model(digits.id, name=name, parameters={"framework": "scikit-learn"}) for name in ("forest", "x")
    )
    world.settle()
    translation = http.call("query_status", "GET", f"/{wanted.id}").json["translation"]
    assert receiver.take() == [("model.translated", translation)]


@pytest.mark.parametrize(
    ("caller", "names"), [(ALICE, "private organisation public"), (BOB, "organisation public"), (CAROL, "public")]
)
def test_events_are_only_about_readable_assets(http, receiver, caller, names):
    add(http, receiver, caller)
    for name in ("private", "organisation", "public"):
        http.world.dataset(name=name, visibility=name)
    http.world.settle()
    assert [one["data"]["name"] for one in receiver.events] == names.split()


@pytest.mark.parametrize("action", ["unshare", "erase"])
def test_a_pending_event_is_dropped_with_the_access(http, receiver, action):
    world, receiver.status = http.world, 500
    add(http, receiver, CAROL)
    digits = world.dataset(name="digits")
    world.govern("share", digits.id, {"organisation": "other"})
    world.settle()
    assert receiver.take() == [("dataset.registered", "acme/digits@1")]
    world.govern(action, digits.id, {"organisation": "other"} if action == "unshare" else {"confirm": digits.id})
    later(world, 60)
    assert receiver.take() == []
    assert shown(http, CAROL)["pending"] == 0


@pytest.mark.parametrize("as_date", [False, True])
def test_an_event_is_repeated_with_its_id_until_it_is_accepted(http, receiver, as_date):
    pause = formatdate(http.clock.now() + 100, usegmt=True) if as_date else "100"
    world, receiver.status, receiver.headers = http.world, 429, {"retry-after": pause}
    add(http, receiver)
    world.dataset(name="digits")
    world.settle()
    assert (shown(http)["pending"], shown(http)["failure"]) == (1, "the receiver answered 429")
    receiver.status = 200
    later(world, 90)
    assert len(receiver.requests) == 1
    for _ in range(2):
        later(world, 90)
    first, second = receiver.events
    assert first == second
    assert {headers["webhook-id"] for headers, _ in receiver.requests} == {first["id"]}
    assert shown(http)["pending"] == 0


@pytest.mark.parametrize("pause", ["soon", "Sun, 06 Nov 1994 08:49:37 GMT", "Sun, 06 Nov 99999999999 08:49:37 GMT"])
def test_retries_are_spread_and_ignore_a_useless_pause(http, receiver, pause):
    receiver.status, receiver.headers = 503, {"retry-after": pause}
    add(http, receiver)
    for name in "abc":
        http.world.dataset(name=name)
    http.world.settle()
    delays = {row.due - http.clock.now() for row in http.world.rows(sa.select(deliveries))}
    assert len(delays) == 3
    assert all(4 <= delay <= 5 for delay in delays)


def test_sweep_sends_an_event_whose_trigger_was_lost(http, receiver):
    world = http.world
    digits = world.dataset(name="digits")
    world.settle()
    add(http, receiver)
    world.govern("alias", digits.id, {"alias": "live"})
    world.sweep()
    world.bus.queue.clear()
    later(world, 1)
    assert receiver.take() == [("alias.changed", "acme/digits@1")]


@pytest.mark.parametrize(("status", "attempts"), [(410, 1), (500, len(RETRY_SECONDS) + 1)])
def test_a_dead_receiver_is_disabled_until_it_is_added_again(http, receiver, status, attempts):
    world, receiver.status = http.world, status
    first = add(http, receiver)
    world.dataset(name="digits")
    for seconds in (0, *RETRY_SECONDS, 10**6):
        later(world, seconds + 1)
    assert len(receiver.take()) == attempts
    assert (bool(shown(http)["disabled"]), shown(http)["dropped"]) == (True, 1)
    again = add(http, receiver)
    assert (again["id"], again["secret"], again["disabled"]) == (first["id"], first["secret"], None)


def test_a_successful_test_sends_the_pending_events(http, receiver):
    world, receiver.status = http.world, 503
    path = f"/{add(http, receiver)['id']}/test"
    world.dataset(name="digits")
    world.settle()
    assert not http.call("webhooks", "POST", path, caller=READER).json["delivered"]
    receiver.take()
    receiver.status = 204
    assert http.call("webhooks", "POST", path, caller=READER).json["delivered"]
    world.settle()
    assert receiver.take() == [("webhook.test", None), ("dataset.registered", "acme/digits@1")]


@pytest.mark.parametrize("loss", ["token", "role"])
def test_a_webhook_ends_with_its_creators_access(http, receiver, loss):
    if loss == "token":
        add(http, receiver, token=http.call("govern", "POST", "/tokens", {"name": "ci"}).json["token"])
        assert http.call("govern", "POST", "/tokens/ci/revoke").status == 200
    else:
        add(http, receiver)
        http.clock.time += 10
        http.call("catalogue", "GET", "/", caller=Caller(READER.subject, {"other": Role.READER}))
    http.world.dataset(name="digits")
    http.world.settle()
    assert receiver.take() == []
    assert shown(http, ADMIN)["disabled"]


@pytest.fixture
def embedded(http):
    """Logins come from the embedded issuer, and last an hour unless a test says otherwise."""
    http.use(
        authenticator=TokenAuthenticator(AcceptedIssuer(ISSUER, http.world.ports.settings.jwks_file, is_embedded=True))
    )


def is_notified(http, receiver):
    http.world.dataset()
    http.world.settle()
    return bool(receiver.take())


@pytest.mark.usefixtures("embedded")
def test_a_guests_webhook_and_its_queue_end_with_the_login(http, receiver):
    receiver.status = 500
    assert add(http, receiver)["expires"] == int(http.clock.now()) + 3600
    assert is_notified(http, receiver)
    later(http.world, 3600)
    assert not is_notified(http, receiver)
    assert (shown(http, ADMIN)["disabled"], shown(http, ADMIN)["dropped"]) == ("its creator's login has expired", 1)
    assert shown(http)["disabled"], "the next guest with this name doesn't enable it"
    add(http, receiver)
    assert is_notified(http, receiver)


@pytest.mark.usefixtures("embedded")
def test_only_a_longer_login_in_its_organisation_changes_the_end(http, receiver):
    first = add(http, receiver)["expires"]
    elsewhere = Caller(READER.subject, {"other": Role.READER})
    for caller, expires in ((READER, first + DAY), (READER, first), (elsewhere, first + 2 * DAY)):
        http.call("catalogue", "GET", "/", token=http.token(caller, exp=expires))
    assert add(http, receiver)["expires"] == first + DAY


def test_a_member_of_an_external_issuer_keeps_a_webhook_for_a_week_after_each_login(http, receiver):
    add(http, receiver, token=http.token(READER, exp=http.clock.now() + 300))
    later(http.world, 6 * DAY)
    assert is_notified(http, receiver)
    later(http.world, DAY)
    assert not is_notified(http, receiver)
    http.call("catalogue", "GET", "/", caller=READER)
    assert is_notified(http, receiver)


def test_a_machines_webhook_ends_with_its_token(http, receiver):
    made = http.call("govern", "POST", "/tokens", {"name": "ci", "seconds": 30 * DAY}).json
    assert add(http, receiver, token=made["token"])["expires"] == made["expires"]
    later(http.world, 29 * DAY)
    assert is_notified(http, receiver)
    later(http.world, DAY)
    assert not is_notified(http, receiver)


def test_events_of_a_webhook_without_an_end_wait_for_its_creator(http, receiver, database, request):
    http.world.catalogue = SqlCatalogue(note_as_compared(database))
    request.addfinalizer(http.world.catalogue.close)
    http.use(catalogue=http.world.catalogue)
    add(http, receiver)
    with http.world.catalogue.transaction() as connection:  # as format 3 stored it
        connection.execute(webhooks.update().values(expires=None))
    assert not is_notified(http, receiver)
    assert (shown(http, ADMIN)["expires"], shown(http, ADMIN)["pending"]) == (None, 1)
    assert shown(http)["expires"]
    later(http.world, 0)
    assert len(receiver.take()) == 1


def test_only_the_creator_and_admins_manage_a_webhook_and_secrets_stay_hidden(http, receiver):
    added = add(http, receiver, url=f"{receiver.url}/s3cret?key=k3y")
    assert shown(http)["url"] == f"{receiver.url}/s3cret"
    seen = json.dumps(shown(http, ADMIN)) + repr(http.world.rows(sa.select(audit)))
    assert not any(secret in seen for secret in ("s3cret", "k3y", added["secret"]))
    for caller in (BOB, CAROL):
        assert http.call("webhooks", "GET", "/", caller=caller).json == {"webhooks": []}
        for action in ("test", "remove"):
            assert http.call("webhooks", "POST", f"/{added['id']}/{action}", caller=caller).status == 404
    assert http.call("webhooks", "POST", f"/{added['id']}/remove", caller=ADMIN).json == {"webhooks": []}
    http.world.dataset()
    http.world.settle()
    assert receiver.requests == []


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ({"url": "example.org/hook"}, "https://example.org/hook"),
        ({"url": "file:///hook"}, "not valid"),
        ({"url": "http://a:b@127.0.0.1/"}, "password"),
        ({"url": "http://127.0.0.1:99999/"}, "not valid"),
        ({"url": "http://127.0.0.1/\ud800"}, ""),
        ({"url": "http://127.0.0.1/\0"}, ""),
        ({"on": ["traned"]}, "choose from: dataset"),
        ({"on": []}, "empty"),
        ({"only": "acme/digits@1"}, "without a version"),
    ],
)
def test_a_wrong_subscription_is_refused_with_the_cause(http, body, message):
    reply = http.call("webhooks", "POST", "/", {"url": "http://127.0.0.1:1", **body})
    assert (reply.status, message in reply.detail) == (400, True)
