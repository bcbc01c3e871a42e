"""Webhooks reach the operator's network only with permission. Names come from a fake resolver, and only the tests'
own servers get connections."""

import asyncio
from dataclasses import replace

import pytest

from harness.servers.receiver import receiving
from harness.worlds.http_world import HttpWorld
from polyshare.core.events import Event
from polyshare.core.transport.destinations import Destinations
from polyshare.errors import Misconfigured
from polyshare.registry.operations.webhooks.sender import send

INTERNAL = """127.0.0.1 0.0.0.0 10.1.2.3 172.16.0.1 192.168.1.1 169.254.0.1 100.64.0.1 224.0.0.1 255.255.255.255
:: ::1 fe80::1 fd00::1 ff0e::1 ::ffff:10.0.0.1 64:ff9b::a00:1 2002:a00:1::1 ::10.0.0.1"""


def attempt(setting, url, addresses=("127.0.0.1",), **options):
    destinations = Destinations(setting, lambda host: addresses)
    return asyncio.run(send(destinations, url, "whsec_c2VjcmV0", Event("type", "1"), 0, **options))


@pytest.fixture
def receiver():
    with receiving() as receiver:
        receiver.named = receiver.url.replace("127.0.0.1", "hook.test")
        receiver.port = receiver.url.rpartition(":")[2]
        yield receiver


def test_only_public_addresses_are_permitted_by_default():
    public = Destinations("public", list)
    assert [address for address in INTERNAL.split() if public.permits(address)] == []
    assert all(map(public.permits, ("93.184.215.14", "2606:4700::1")))


@pytest.mark.parametrize("setting", ["public", "none", "", "hook.test:1", "other.test", "10.0.0.0/8"])
def test_a_destination_without_permission_gets_no_request(receiver, setting):
    assert "POLYSHARE_WEBHOOK_DESTINATIONS" in attempt(setting, receiver.named).detail
    assert receiver.requests == []


@pytest.mark.parametrize("setting", ["hook.test", "public, HOOK.test:{port}", "127.0.0.0/8", "127.0.0.1"])
def test_a_permitted_destination_gets_the_request_under_its_name(receiver, setting):
    assert attempt(setting.format(port=receiver.port), receiver.named).delivered
    assert receiver.requests[0][0]["host"] == f"hook.test:{receiver.port}"


def test_a_name_is_checked_when_it_is_added_and_at_each_attempt(tmp_path, receiver):
    http = HttpWorld(tmp_path)
    added = http.call("webhooks", "POST", "/", {"url": receiver.named})  # the name doesn't exist yet
    http.world.hosts["hook.test"] = ["127.0.0.1"]
    http.world.dataset()
    http.world.settle()
    assert "operator must permit" in http.call("webhooks", "GET", "/").json["webhooks"][0]["failure"]
    assert not http.call("webhooks", "POST", f"/{added.json['id']}/test").json["delivered"]
    assert http.call("webhooks", "POST", "/", {"url": receiver.named}).status == 403
    assert receiver.requests == []
    http.use(settings=replace(http.world.ports.settings, webhook_destinations="hook.test"))
    assert http.call("webhooks", "POST", f"/{added.json['id']}/test").json["delivered"]


def test_redirects_are_not_followed(receiver):
    with receiving() as other:
        receiver.status, receiver.headers = 307, {"location": other.url}
        assert "redirects are not followed" in attempt("hook.test", receiver.named).detail
        assert other.requests == []


def test_an_attempt_has_a_time_limit(receiver):
    receiver.answering.clear()
    assert "did not answer within" in attempt("hook.test", receiver.named, seconds=0.2).detail


def test_a_wrong_setting_is_named():
    with pytest.raises(Misconfigured, match="https://hook"):
        Destinations("public,https://hook.test", list)
