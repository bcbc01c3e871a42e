"""Webhooks of a real registry, read with the libraries that receivers use."""

from contextlib import ExitStack

import pytest
from cloudevents.http import from_http
from standardwebhooks import Webhook

from harness.machines.machine import Machine
from harness.paths import ROOT
from harness.servers.receiver import receiving
from harness.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    with Machine(tmp_path_factory.mktemp("webhooks"), POLYSHARE_WEBHOOK_DESTINATIONS="127.0.0.1").running() as machine:
        yield machine


def test_a_signed_event_arrives_after_a_crash(machine):
    with receiving() as receiver:
        added = machine.json("webhook", "add", receiver.url, "--on", "dataset,revoked", "--only", "local/rows")
        assert "delivered" in machine.polyshare("webhook", "test", added["id"]).stdout
        receiver.status = 503
        machine.polyshare("webhook", "test", added["id"], expect=1)
        receiver.take()
        machine.polyshare("dataset", "add", str(ROOT / "examples/digit.csv"), "--name", "rows")
        wait_until(lambda: receiver.requests and "pending events" in machine.polyshare("webhook", "list").stdout)
        machine.kill("functions")
        receiver.take()
        receiver.status = 204
        wait_until(lambda: receiver.requests)
    headers, body = receiver.requests[0]
    Webhook(added["secret"]).verify(body, headers)
    event = from_http(headers, body)
    assert (event["type"], event.data["ref"]) == ("polyshare.dataset.registered", "local/rows@1")
    assert machine.json("webhook", "remove", added["id"]) == {"webhooks": []}


def test_slow_receivers_delay_nobody_else(machine):
    with ExitStack() as stack, machine.client() as client:
        fast, slow = stack.enter_context(receiving()), stack.enter_context(receiving())
        slow.answering.clear()
        hooks = [client.add_webhook(fast.url, "dataset")]
        for number in range(1, 7):  # more than the threads that send the platform's events
            hooks.append(client.add_webhook(f"{slow.url}/{number}", "dataset"))
            client.add_dataset(ROOT / "examples/digit.csv", name="many")
            wait_until(lambda count=number: len(fast.requests) == len(slow.requests) == count)
        assert [hook.failure for hook in client.webhooks().webhooks] == [None] * 7  # no attempt has timed out yet
        for hook in hooks:
            client.remove_webhook(hook.id)
