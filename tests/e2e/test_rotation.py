"""The steps of docs/keys.md for one machine."""

import subprocess

import httpx
import pytest

from harness.documentation.manual import blocks
from harness.machines.machine import Machine, s3
from harness.paths import ROOT
from harness.servers.receiver import receiving
from harness.servers.seaweedfs import s3_store
from harness.waiting import wait_until
from polyshare.errors import PolyshareError
from polyshare.registry.ports import Bucket
from polyshare.stack.folder.keyring import Keyring
from polyshare.stack.supervision.timer import post_sweep

pytestmark = pytest.mark.slow
ROWS = ROOT / "examples/digit.csv"


def credentials(machine):
    """For each key, a function that tells whether the registry accepts today's value."""
    keyring, url = Keyring(machine.layout), machine.state["url"]
    event_token = keyring.read("event_token")
    store_key = keyring.read("s3_access_key"), keyring.read("s3_secret_key")
    with machine.client() as client:
        login = {"authorization": f"Bearer {client.profile.token}"}
    urls = httpx.post(url.format(function="fetch_asset/local%2Frows/urls"), json={"paths": [ROWS.name]}, headers=login)
    signed = urls.json()["urls"][0]

    def store_answers():
        try:
            return bool(list(s3_store(machine.state["store"], *store_key).list(Bucket.JOURNAL)))
        except PolyshareError:
            return False

    return {
        "login": lambda: httpx.get(url.format(function="govern/tokens"), headers=login).is_success,
        "event token": lambda: post_sweep(url, event_token),
        "store key": store_answers,
        "signed URL": lambda: httpx.get(signed["url"], headers=signed["headers"]).is_success,
    }


def accepted(checks):
    return {name for name, check in checks.items() if check()}


def test_old_keys_are_refused_and_nothing_is_lost(tmp_path):
    with Machine(tmp_path, POLYSHARE_WEBHOOK_DESTINATIONS="127.0.0.1").running() as machine, receiving() as receiver:
        receiver.status = 503  # so that its events wait during the rotation
        with machine.client() as client:
            client.add_webhook(receiver.url, "dataset")
            client.add_dataset(ROWS, name="rows")
            machine_token = client.create_token("nightly").token
            inbox = client.inbox_credentials()
        old = credentials(machine)
        assert accepted(old) == old.keys()
        s3(inbox).put_object(Bucket=inbox.bucket, Key="local/before.csv", Body=b"a\n1\n")

        machine.polyshare("down")
        steps = blocks("docs/keys.md")[0][1].replace("/var/lib/polyshare", str(machine.layout.data))
        subprocess.run(["sh", "-euc", steps], check=True, timeout=30)
        receiver.take()
        receiver.status = 204
        machine.up()

        assert accepted(old) == set()
        assert accepted(credentials(machine)) == old.keys()
        s3(inbox).put_object(Bucket=inbox.bucket, Key="local/after.csv", Body=b"a\n2\n")
        expected = {"local/rows@1", "local/before@1", "local/after@1"}
        wait_until(lambda: {event["data"]["ref"] for event in receiver.events} == expected, 180)
        machine.polyshare("fetch", "local/rows", "-o", "rows", environ={"POLYSHARE_TOKEN": machine_token})
        assert (tmp_path / "rows" / ROWS.name).read_bytes() == ROWS.read_bytes()
