"""The nightly recipe of docs/buckets.md, for a month, while devices keep uploading."""

import itertools
import os
import random
import re
import shutil
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from harness.machines.machine import Machine, s3
from harness.paths import ROOT
from harness.waiting import wait_until
from polyshare.client import Client

NIGHTS, BAD_NIGHT, ERASED_NIGHT = 30, 10, 20
COST_OF_A_SUBFOLDER = 256 * 1024  # bytes in each version: its last pack is stored again
RECIPE = (ROOT / "docs/buckets.md").read_text("utf-8").partition("## A folder that grows")[2]
RULE, NIGHTLY = re.findall(r"```shell\n(.*?)```", RECIPE, re.DOTALL)[:2]

pytestmark = [pytest.mark.exhaustive, pytest.mark.skipif(not shutil.which("aws"), reason="needs the AWS CLI")]


def readings(seed, count=200):
    dice = random.Random(seed)
    rows = [(dice.uniform(-5, 30), dice.uniform(0, 1)) for _ in range(count)]
    lines = (f"{warmth:.4f},{wind:.4f},{40 - warmth + 5 * wind + dice.gauss(0, 1):.4f}\n" for warmth, wind in rows)
    return ("temperature,wind,load\n" + "".join(lines)).encode()


def test_a_month_of_nights(tmp_path):
    with Machine(tmp_path).running() as machine, machine.client() as client:
        key, numbers = client.inbox_credentials(), itertools.count()
        bucket, is_over = s3(key), threading.Event()
        machine.environ |= {
            "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}",
            "AWS_ENDPOINT_URL": key.endpoint,
            "AWS_DEFAULT_REGION": key.region,
            "AWS_ACCESS_KEY_ID": key.access_key,
            "AWS_SECRET_ACCESS_KEY": key.secret_key,
            "AWS_EC2_METADATA_DISABLED": "true",
        }

        def put(path, body):
            bucket.put_object(Bucket=key.bucket, Key=f"local/meters/{path}", Body=body)

        def device_key(name):
            token = client.create_token(name, inbox=f"meters/{name}").token
            with Client(url=client.profile.url, token=token) as device:
                return device.inbox_credentials()

        halls = [(s3(own), own.prefix) for own in map(device_key, ("north", "south", "east", "west"))]

        def upload_next():
            number = next(numbers)
            hall, prefix = halls[number % len(halls)]
            hall.put_object(Bucket=key.bucket, Key=f"{prefix}{number:05}-12:00-aa.csv", Body=readings(number))

        def devices():
            while not is_over.wait(1.0):
                upload_next()

        def outcomes():
            return [one.outcome for one in client.aliases("local/load").rules[0].rounds]

        def run(script):
            return subprocess.run(["bash", "-ec", script], env=machine.environ, capture_output=True, text=True)

        (tmp_path / "holdout.csv").write_bytes(readings("holdout"))
        client.add_dataset(tmp_path / "holdout.csv", name="holdout")
        for _ in range(100):
            upload_next()
        threading.Thread(target=devices, daemon=True).start()
        for night in range(1, NIGHTS + 1):
            if night == BAD_NIGHT:
                put("north/00000-12:00-AA.csv", b"the name of another file, in capitals")
            if night == ERASED_NIGHT:
                put("personal.csv", readings("personal"))
            assert run(NIGHTLY).returncode == 0
            if night == 1:
                wait_until(lambda: [one for one in client.list(name="meters").assets if one.state == "registered"])
                training = ("--dataset", "local/meters", "--image", "uv:sklearn", "--param", "estimator=ridge")
                machine.polyshare("model", "add", *training, "--name", "load", "--follow")
                assert run(RULE).returncode == 0
            elif night == BAD_NIGHT:
                wait_until(lambda: client.status("local/meters").inbox_failure)
            else:
                promoted = ["promoted"] * (night - 1 - (night > BAD_NIGHT))
                wait_until(lambda expected=promoted: outcomes() == expected, 300)
            if night == BAD_NIGHT:
                assert "ignore case" in client.status("local/meters").inbox_failure
                bucket.delete_object(Bucket=key.bucket, Key="local/meters/north/00000-12:00-AA.csv")
            if night == ERASED_NIGHT:
                erased = client.status("local/meters").id
                assert "local/meters/personal.csv" in client.impact(erased).inbox.keys
                client.erase(erased, confirm=erased)
                kept = {file.path for file in client.files("local/meters")}
        is_over.set()

        newest = list(client.files("local/meters"))
        assert {file.path for file in newest} > kept
        assert not any("personal" in file.path for file in newest)
        assert client.status("local/load@production").version == NIGHTS - 1
        stored = next(
            one["bytes"] for one in machine.json("usage")["organisations"][0]["names"] if one["name"] == "meters"
        )
        data = sum(file.size for file in newest)
        print(f"{len(newest):,} files with {data:,} bytes; stored: {stored:,}")
        assert stored < 2 * data + NIGHTS * len(halls) * COST_OF_A_SUBFOLDER
