"""`polyshare serve` and `fetch --watch` as processes: under load, killed, and with the clients of Triton and KServe."""

import json
import os
import random
import subprocess
import sys
import threading
import time

import pytest

from harness.machines.packages import python
from harness.waiting import wait_until
from harness.worlds.served_model import LABELS, REF, ROWS, late_registry, served

pytestmark = pytest.mark.slow

CLIENTS = """
import asyncio, json, sys
import kserve, numpy as np, tritonclient.http as triton

url, rows = sys.argv[1], json.loads(sys.argv[2])
client = triton.InferenceServerClient(url.removeprefix("http://"))
assert client.is_server_live() and client.is_server_ready() and client.is_model_ready("late", "1")
assert client.get_server_metadata()["name"] == "polyshare"
described = client.get_model_metadata("late")["inputs"]

def inputs(kind, binary):
    for one in described:
        array = np.array([row[one["name"]] for row in rows], object if one["datatype"] == "BYTES" else float)
        tensor = kind(one["name"], [len(rows)], one["datatype"])
        tensor.set_data_from_numpy(array, binary_data=binary)
        yield tensor

async def with_kserve(binary):
    rest = kserve.InferenceRESTClient(kserve.RESTConfig(protocol="v2"))
    assert await rest.is_server_ready(url) and await rest.is_server_live(url) and await rest.is_model_ready(url, "late")
    request = kserve.InferRequest("late", list(inputs(kserve.InferInput, binary)))
    return (await rest.infer(url, request, model_name="late")).get_output_by_name("label").as_numpy()

found = []
for binary in (True, False):
    found.append(client.infer("late", list(inputs(triton.InferInput, binary))).as_numpy("label"))
    found.append(asyncio.run(with_kserve(binary)))
print(json.dumps([[label.decode() if isinstance(label, bytes) else label for label in one] for one in found]))
"""


@pytest.fixture
def late(tmp_path):
    with late_registry(tmp_path) as registry:
        yield registry


def test_no_request_fails_while_the_alias_moves_and_a_recall_stops_the_answers(late):
    with served(late.environ, REF, "--interval", "1s") as server:
        answers, done = [], threading.Event()

        def load():
            while not done.wait(0.01):
                answer = server.http.post("/predict", json=ROWS[:1])
                answers.append((answer.status_code, answer.headers.get("polyshare-model")))

        caller = threading.Thread(target=load)
        caller.start()
        try:
            for version in (2, 1, 2):
                late.move(version)
                wait_until(lambda version=version: answers[-1:] == [(200, f"acme/late@{version}")])
        finally:
            done.set()
            caller.join()
        assert {status for status, _ in answers} == {200}

        late.revoke(2)
        wait_until(lambda: server.http.get("/readyz").status_code == 503)
        assert "acme/late@2 is revoked: backdoor" in server.http.post("/predict", json=ROWS).json()["detail"]
    assert server.returncode == 0
    logged = next(line for line in server.lines if line["message"] == "POST /predict")
    assert (logged["function"], logged["status"], logged["model"][:-1]) == ("serve", 200, "acme/late@")


def test_clients_of_triton_and_kserve_get_the_answers(late):
    with served(late.environ, REF) as server:
        command = [python("inference"), "-c", CLIENTS, server.url, json.dumps(ROWS)]
        done = subprocess.run(command, env={"NO_PROXY": "*"}, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout.splitlines()[-1]) == [LABELS] * 4


# `polyshare fetch --watch`, killed before its Nth change in the folder.
KILLED = """
import itertools, os, sys
from polyshare.cli import main
last, changes = int(sys.argv[1]), itertools.count(1)
def count(event, arguments):
    is_change = event in ("os.rename", "os.remove", "os.symlink", "os.mkdir", "shutil.rmtree")
    if is_change and "link" in str(arguments[:2]) and next(changes) == last:
        os.kill(os.getpid(), 9)
sys.addaudithook(count)
main(["fetch", "acme/late@production", "--watch", "-o", "link", "--interval", "1s"])
"""


@pytest.mark.parametrize("rounds", [3, pytest.param(40, marks=pytest.mark.exhaustive)])
def test_link_always_leads_to_a_whole_version_whenever_the_watcher_is_killed(late, rounds):
    link, chance = late.home / "link", random.Random(rounds)

    def watch(version, change):
        """Until the kill, or until the link has the version."""
        command = [sys.executable, "-c", KILLED, str(change)]
        with subprocess.Popen(command, cwd=late.home, env=os.environ | late.environ) as process:
            while process.poll() is None and not (link.exists() and (link / "number").read_text() == str(version)):
                time.sleep(0.05)
            process.kill()
        assert process.returncode == -9
        assert {path.name for path in link.iterdir()} == {"model.onnx", "certificate.json", "number", "polyshare.json"}
        return int((link / "number").read_text())

    watch(1, 0)
    for version in range(2, rounds + 2):
        late.move(version)
        assert watch(version, chance.randrange(1, 20)) in (version - 1, version)
        assert watch(version, 0) == version
        late.add()
