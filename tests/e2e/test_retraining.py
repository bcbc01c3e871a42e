"""A retraining rule on a real registry: from an upload to a server's answer, and through crashes."""

import random
import re
import shutil
import time

import pytest

from harness.documentation.retraining import follow_tutorial
from harness.machines.machine import Machine, s3
from harness.samples.parcels import changed, parcels, text, write
from harness.seed import SEED
from harness.servers.receiver import receiving
from harness.waiting import wait_until

pytestmark = pytest.mark.timeout(1800)


@pytest.mark.slow
@pytest.mark.skipif(shutil.which("aws") is None, reason="there is no aws command here")
def test_the_server_of_the_tutorial_gets_only_the_better_model(tmp_path):
    with Machine(tmp_path, POLYSHARE_SWEEP_SECONDS="1").running() as machine:
        shown = follow_tutorial(machine)
    assert re.search(r"@3  not good enough\n +accuracy on local/holdout@1: 0\.\d+; local/penguin@2 has", shown)


@pytest.mark.exhaustive
def test_each_of_ten_rounds_ends_once_although_the_registry_is_killed(tmp_path):
    dice = random.Random(SEED)
    good = parcels(seed=2)
    bad = changed(good, "late", {"yes": "no", "no": "yes"}.get)
    machine = Machine(tmp_path, POLYSHARE_SWEEP_SECONDS="1", POLYSHARE_WEBHOOK_DESTINATIONS="127.0.0.1")
    with machine.running(), machine.client() as client, receiving() as receiver:

        def rounds():
            return client.aliases("local/late").rules[0].rounds

        def kill():
            if "supervisor" in machine.kill(*dice.choice([["functions"], ["supervisor", "functions"]])):
                machine.wait_until_dead()
                machine.up()
            wait_until(lambda: machine.polyshare("list", expect=None).returncode == 0, 180)

        for name, rows in (("holdout", parcels(seed=1)), ("parcels", good)):
            client.add_dataset(write(tmp_path / name, {"rows.csv": text(rows)}), name=name)
        list(client.follow(client.add_model(dataset="local/parcels", image="uv:sklearn", name="late").id))
        client.require("local/late@production", "local/holdout", where=["accuracy>0.7"])
        client.retrain("local/late@production", "local/parcels")
        client.add_webhook(receiver.url, "retrained")
        key, expected = client.inbox_credentials(), []
        for number in range(1, 11):
            rows = bad if number % 3 == 0 else good
            expected.append((f"local/late@{number + 1}", "promoted" if rows is good else "not good enough"))
            s3(key).put_object(Bucket=key.bucket, Key="local/parcels.csv", Body=text(rows[number:]).encode())
            for _ in range(2):
                time.sleep(dice.uniform(0, 8))
                kill()
            wait_until(lambda: sum(one.outcome != "running" for one in rounds()) == len(expected), 600)
        assert [(one.model, one.outcome) for one in reversed(rounds())] == expected
        assert client.status("local/late").version == 11
        assert [move.version for move in client.aliases("local/late").moves] == [11, 9, 8, 6, 5, 3, 2]
        wait_until(lambda: not client.webhooks().webhooks[0].pending, 300)
    events = {event["id"]: event["data"]["round"] for event in receiver.events}  # a crash can repeat a delivery
    assert sorted((one["model"], one["outcome"]) for one in events.values()) == sorted(expected)
