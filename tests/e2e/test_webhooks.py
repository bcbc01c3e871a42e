"""Webhooks of a real registry, read with the libraries that receivers use."""

import re
import socket
import subprocess
import sys
from contextlib import ExitStack

import pytest
from cloudevents.http import from_http
from standardwebhooks import Webhook

from tests.support.http_server import free_port
from tests.support.machine import Machine, wait_until
from tests.support.paths import ROOT
from tests.support.receiver import receiving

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


def test_the_example_retrains_on_a_new_version(machine):
    digits, port = ROOT / "examples/digits", free_port()
    command = [sys.executable, ROOT / "examples/retrain.py", "local/digits", "local/forest", str(port)]
    with machine.client() as client:
        first = client.add_dataset(digits, name="digits")
        list(client.follow(client.add_model(dataset=first.id, image="uv:sklearn", name="forest", translate=False).id))
        with subprocess.Popen(command, env=machine.environ, stdout=subprocess.PIPE, text=True) as example:
            try:
                wait_until(lambda: is_listening(port))
                second = client.add_dataset(digits / "train", name="digits")
                model = re.fullmatch(r"training (\S+) on local/digits@2\n", example.stdout.readline())[1]
            finally:
                example.kill()
        assert [*client.follow(model)][-1].state == "trained"
        assert client.document("local/forest@2").id == model
        assert second.id in {relative.id for relative in client.document(model).lineage}


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0
